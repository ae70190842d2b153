public import MillraceLimiterCore
import Synchronization

/// Collects the decisions from all threads of a process while a recording is active.
public final class TrafficRecorder: Sendable {
    private let path: SharedAllowances
    private let isClient: Bool
    private let recorder = Mutex<Recorder?>(nil)

    public init(path: SharedAllowances, isClient: Bool) {
        self.path = path
        self.isClient = isClient
    }

    public var isRecording: Bool { recorder.withLock { $0 != nil } }

    /// Starts again with the keys whose sample number is at most `sampled`. `process` is a random number.
    public func begin(sampled: UInt32, process: UInt64) {
        recorder.withLock { $0 = Recorder(process: process, isClient: isClient, sampled: sampled) }
        path.record { [weak self] request, directory in
            self?.recorder.withLock { $0?.note(request, by: directory) }
        }
    }

    public func end() {
        path.record(to: nil)
        recorder.withLock { $0 = nil }
    }

    /// What was decided since the last batch; nil if no recording is active.
    public func takeBatch(now: ClockTime) -> RecordedBatch? { recorder.withLock { $0?.takeBatch(now: now) } }
}
