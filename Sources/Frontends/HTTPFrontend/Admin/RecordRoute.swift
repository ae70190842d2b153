import HTTPTypes
import HummingbirdCore
import MillraceBasics
import MillraceObservations
import NIOCore
import ServiceLifecycle
import Synchronization

/// Answers `GET /v1/record`: all requests of the cluster as they come, in batches for `millrace record`.
final class RecordRoute: Sendable {
    /// The time between two batches.
    private static let pause = Duration.milliseconds(100)
    /// After this many pauses without a batch, a heartbeat shows whether the client is still there.
    private static let maximumSilence = 5

    private let control: any NodeControl
    private let isRecording = Atomic(false)

    init(control: any NodeControl) { self.control = control }

    func record(_ query: [(name: String, value: String)]) async throws(Problem) -> Response {
        let sampled = try RecordRoute.sampled(query)
        // The client of the last recording may be gone already. Only the next writes show that.
        for _ in 0..<2 * RecordRoute.maximumSilence where isRecording.load(ordering: .relaxed) {
            try? await Task.sleep(for: RecordRoute.pause)
        }
        guard !isRecording.load(ordering: .relaxed) else { throw RecordRoute.busy }
        var fields = HTTPFields()
        fields[.contentType] = "application/octet-stream"
        fields[.cacheControl] = "no-store"
        return Response(
            status: .ok, headers: fields,
            body: ResponseBody { [self] writer in
                // Another client may have connected since the check above.
                if !isRecording.exchange(true, ordering: .relaxed) {
                    defer { isRecording.store(false, ordering: .relaxed) }
                    try await write(to: &writer, sampled: sampled)
                }
                try await writer.finish(nil)
            })
    }

    /// Writes until the node stops or the client disconnects, which makes the write throw.
    @concurrent
    private func write(to writer: inout any ResponseBodyWriter, sampled: UInt32) async throws {
        let request = RecordingRequest(id: .random(in: 0 ... .max), sampled: sampled)
        var silence = RecordRoute.maximumSilence
        while !Task.isShuttingDownGracefully, !Task.isCancelled {
            let parts = await control.record(request)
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

    /// The highest sample number of the keys that are recorded. The parameter `part` gives the fraction of keys to
    /// record.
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
        return RecordingRequest.sampled(part: part)
    }

    private static var busy: Problem {
        .unavailable(
            "somebody is already recording at this node",
            remedy: "use another node: each of them records the whole cluster")
    }
}
