import HTTPTypes
import HummingbirdCore
import NIOCore
import Synchronization

/// Answers `GET /v1/backup`.
///
/// A backup takes the memory of a snapshot, so the node has at most one. All requests that wait when it is begun share
/// it, and each gets it piece by piece. A later request needs a newer state, and waits until this one is sent.
actor BackupRoute {
    /// How long a request waits for the readers of an earlier backup.
    private static let maximumWait: Duration = .seconds(60)
    private static let pause: Duration = .milliseconds(50)

    private let control: any NodeControl
    /// The number of backups that were begun.
    private var begun: Int = 0
    private var isMaking: Bool = false
    /// Its readers keep it.
    private weak var current: SharedBackup?

    init(control: any NodeControl) { self.control = control }

    nonisolated func respond(to channel: any Channel) async throws(Problem) -> Response {
        let backup: SharedBackup = try await next(for: channel)
        // The length lets any client notice a backup that is cut short. The body does not state it, or the server would
        // count all of it as this connection's memory.
        let fields: HTTPFields = [
            .contentType: "application/octet-stream", .contentLength: String(backup.bytes), .cacheControl: "no-store",
        ]
        return Response(status: .ok, headers: fields, body: ResponseBody { try await backup.send(&$0, to: channel) })
    }

    /// A backup that was begun after this call.
    private func next(for channel: any Channel) async throws(Problem) -> SharedBackup {
        let (earlier, deadline): (Int, ContinuousClock.Instant) = (begun, .now + Self.maximumWait)
        while isMaking || current != nil {
            if begun > earlier, let current { return current.joined(by: channel) }
            current?.dismissIdleReaders()
            guard isMaking || .now < deadline, (try? await Task.sleep(for: Self.pause)) != nil else {
                throw .unavailable(
                    "this node is still sending another backup", remedy: "try again later, or at another node")
            }
        }
        (begun, isMaking) = (begun + 1, true)
        defer { isMaking = false }
        let backup: SharedBackup
        do { backup = SharedBackup(try await control.backup()) } catch { throw AdminRoutes.problem(error) }
        current = backup
        return backup.joined(by: channel)
    }
}

/// A backup, and the connections to which it is being sent.
private final class SharedBackup: Sendable {
    private struct Reader {
        let channel: any Channel
        var lastRead: ContinuousClock.Instant = .now
    }

    private static let pieceBytes: Int = 64 << 10
    /// How long a reader may take no piece while others wait.
    private static let patience: Duration = .seconds(5)

    private let parts: [[UInt8]]
    private let readers: Mutex<[ObjectIdentifier: Reader]> = Mutex([:])

    init(_ parts: [[UInt8]]) { self.parts = parts }

    var bytes: Int { parts.reduce(0) { $0 + $1.count } }

    func joined(by channel: any Channel) -> SharedBackup {
        noteProgress(of: channel)
        return self
    }

    private func noteProgress(of channel: any Channel) {
        readers.withLock { $0[ObjectIdentifier(channel)] = Reader(channel: channel) }
    }

    @concurrent
    func send(_ writer: inout any ResponseBodyWriter, to channel: any Channel) async throws {
        defer { readers.withLock { $0[ObjectIdentifier(channel)] = nil } }
        for part in parts {
            for start in stride(from: 0, to: part.count, by: Self.pieceBytes) {
                try await writer.write(ByteBuffer(bytes: part[start...].prefix(Self.pieceBytes)))
                // Only the event loop finds out that the client does not read. While it is busy, pieces would pile up.
                try await channel.eventLoop.submit {}.get()
                noteProgress(of: channel)
            }
        }
        try await writer.finish(nil)
    }

    func dismissIdleReaders() {
        let idle: [Reader] = readers.withLock { $0.values.filter { .now - $0.lastRead > Self.patience } }
        for reader in idle { reader.channel.close(promise: nil) }
    }
}
