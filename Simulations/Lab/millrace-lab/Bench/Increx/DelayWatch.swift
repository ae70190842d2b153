import Foundation
import MillraceServer
import MillraceSystemCalls
import Synchronization

/// Repeats something on a thread of its own, and notes the longest time that it took.
final class DelayWatch: Sendable {
    private struct State {
        /// In milliseconds. It is infinite once a step has failed.
        var longest: Double = 0
        var isStopped: Bool = false
    }

    private let state: Mutex<State> = Mutex(State())

    /// `prepare` returns the step, which gets its number.
    private init(pauseMicroseconds: UInt32, prepare: @escaping @Sendable () throws -> (Int) throws -> Void) {
        Thread.detachNewThread { [self] in
            do {
                let step: (Int) throws -> Void = try prepare()
                for number in 0... {
                    let delay: Double = try ContinuousClock().measure { try step(number) } / .milliseconds(1)
                    state.withLock { $0.longest = max($0.longest, delay) }
                    if state.withLock({ $0.isStopped }) { return }
                    usleep(pauseMicroseconds)
                }
            } catch {
                state.withLock { $0.longest = .infinity }
            }
        }
    }

    /// Asks a node for new keys whose limit needs the log. So each request waits for all that a node can wait for.
    static func ofKeys(port: Int) -> DelayWatch {
        DelayWatch(pauseMicroseconds: 5_000) {
            let probe = try LatencyProbe(port: port)
            return { number in
                let command: [UInt8] = respCommand(["CL.THROTTLE", "watch:\(port):\(number)", "0", "1", "10"])
                _ = try probe.median(of: [command], lines: 6)
            }
        }
    }

    /// Makes billed calls under a rule with a quota. Each has a new id, so it needs the log.
    static func ofCalls(under rule: String, port: Int) -> DelayWatch {
        DelayWatch(pauseMicroseconds: 5_000) {
            let probe = try LatencyProbe(port: port)
            return { number in
                try probe.write(respCommand(["MR.ACQUIRE", rule, "\(port)", "ID", "\(number)"]))
                guard try probe.readDecisions(1) == 1 else { throw StartFailure(.failed, "the call has not passed") }
            }
        }
    }

    /// Writes and syncs one byte of a file in `folder`. No request that needs the log can be faster than the disk.
    static func ofSyncs(in folder: URL) -> DelayWatch {
        DelayWatch(pauseMicroseconds: 20_000) {
            let path: URL = folder.appending(path: UUID().uuidString)
            try Data([0]).write(to: path)
            let file = try FileHandle(forWritingTo: path)
            return { _ in
                guard pwrite(file.fileDescriptor, "x", 1, 0) == 1, DiskCalls.syncData(file.fileDescriptor) == 0 else {
                    throw StartFailure(.disk, "cannot write '\(path.path)'")
                }
            }
        }
    }

    /// Ends the steps, and returns the longest time in milliseconds.
    func stop() -> Double {
        state.withLock { state in
            state.isStopped = true
            return state.longest
        }
    }
}
