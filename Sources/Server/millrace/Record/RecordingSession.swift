import Foundation
import MillraceObservations
import MillraceServer
import Synchronization
import UnixSignals

/// Reads what the nodes record, until time runs out, the recording is full, or somebody interrupts it.
final class RecordingSession: Sendable {
    private let client: HTTPClient
    private let seconds: Int
    private let part: Double
    private let isInterrupted = Atomic(false)

    /// How long to wait for the last batches, in nanoseconds.
    private static let afterwards: Int64 = 500_000_000

    init(_ client: HTTPClient, seconds: Int, part: Double) {
        self.client = client
        self.seconds = seconds
        self.part = part
    }

    /// The result of a session. Times are nanoseconds since its start.
    struct Result {
        var recording: Recording
        var length: Int64
        /// When the node was last heard.
        var lastHeard: Int64 = 0
        /// Whether the node stopped sending before the end.
        var isCutOff: Bool { lastHeard < length }
    }

    /// Throws only if nothing was recorded, or if the node's answer cannot be read.
    func run() async throws -> Result {
        let signals = Task {
            for await _ in await UnixSignalsSequence(trapping: .sigint, .sigterm) {
                isInterrupted.store(true, ordering: .relaxed)
            }
        }
        defer { signals.cancel() }
        var result = Result(
            recording: Recording(sampled: RecordingRequest.sampled(part: part)), length: Int64(seconds) * 1_000_000_000)
        var stream = RecordingStream()
        var start: ContinuousClock.Instant?
        var isUnreadable = false
        do {
            try await client.read("/v1/record?part=\(part)", silentSeconds: HTTPClient.maximumSilentSeconds) { bytes in
                let now = ContinuousClock.now
                if start == nil {
                    start = now
                    FileHandle.standardError.write(Data("recording for \(seconds) s\n".utf8))
                }
                let (whole, attoseconds) = (now - (start ?? now)).components
                let time = whole * 1_000_000_000 + attoseconds / 1_000_000_000
                do {
                    for (node, batch) in try stream.read(bytes) { result.recording.add(batch, of: node, at: time) }
                } catch {
                    isUnreadable = true
                    throw StartFailure(.failed, "the node's answer cannot be read: is it a different version? \(error)")
                }
                result.lastHeard = time
                let isFull = result.recording.isFull
                if time < result.length, isInterrupted.load(ordering: .relaxed) || isFull { result.length = time }
                return time < result.length + (isFull ? 0 : RecordingSession.afterwards)
            }
        } catch {
            // The traffic up to a node's death is worth keeping.
            if isUnreadable || result.recording.nodes.isEmpty { throw error }
        }
        return result
    }
}
