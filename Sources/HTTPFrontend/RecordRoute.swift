import Basics
import HTTPTypes
import HummingbirdCore
import NIOCore
import Observations
import ServiceLifecycle
import Synchronization

/// Answers `GET /v1/record`: all requests of the cluster as they come, in batches for `millrace record`.
final class RecordRoute: Sendable {
    /// The time between two batches.
    private static let pause = Duration.milliseconds(100)
    /// After this many pauses without a batch, a sign of life shows whether the client is still there.
    private static let maximumSilence = 5

    private let control: any NodeControl
    private let isRecording = Atomic(false)

    init(control: any NodeControl) { self.control = control }

    func record(_ query: [(name: String, value: String)]) throws(Problem) -> Response {
        let sampled = try RecordRoute.sampled(query)
        guard !isRecording.load(ordering: .relaxed) else { throw RecordRoute.busy }
        var fields = HTTPFields()
        fields[.contentType] = "application/octet-stream"
        fields[.cacheControl] = "no-store"
        return Response(
            status: .ok, headers: fields,
            body: ResponseBody { [self] writer in
                // Somebody else may have come since the check above.
                if !isRecording.exchange(true, ordering: .relaxed) {
                    defer { isRecording.store(false, ordering: .relaxed) }
                    try await write(to: &writer, sampled: sampled)
                }
                try await writer.finish(nil)
            })
    }

    /// Writes until the node stops or the client has gone: then writing throws.
    @concurrent
    private func write(to writer: inout any ResponseBodyWriter, sampled: UInt32) async throws {
        var silence = RecordRoute.maximumSilence
        while !Task.isShuttingDownGracefully, !Task.isCancelled {
            let parts = await control.record(sampled: sampled)
            for part in parts {
                try await writer.write(RecordRoute.frame(part.node.rawValue, part.batch))
            }
            silence = parts.isEmpty ? silence + 1 : 0
            if silence > RecordRoute.maximumSilence {
                silence = 0
                try await writer.write(RecordRoute.frame(0, []))
            }
            try await Task.sleep(for: RecordRoute.pause)
        }
    }

    private static func frame(_ node: UInt32, _ batch: [UInt8]) -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeInteger(node, endianness: .little)
        buffer.writeInteger(UInt32(batch.count), endianness: .little)
        buffer.writeBytes(batch)
        return buffer
    }

    /// The highest sample number of the keys that are recorded. The parameter `part` says which part of them that is.
    private static func sampled(_ query: [(name: String, value: String)]) throws(Problem) -> UInt32 {
        var part = 1.0
        for (name, value) in query {
            guard name == "part" else { throw AdminRoutes.unknownParameter(name, possible: "'part'") }
            guard let number = Double(value), number > 0, number <= 1 else {
                throw .malformed(
                    "the parameter 'part' is '\(String(value.prefix(40)))'", remedy: "use a number above 0 and up to 1")
            }
            part = number
        }
        return UInt32(max(1, part * 4_294_967_295))
    }

    private static var busy: Problem {
        .unavailable(
            "somebody is already recording at this node",
            remedy: "use another node: each of them records the whole cluster")
    }
}
