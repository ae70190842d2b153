import Foundation
import Synchronization

/// Asks a node for one key after the other on a thread of its own, and notes the longest wait.
final class DelayWatch: Sendable {
    private struct State {
        /// In microseconds. It is infinite once a request has failed.
        var longest: Double = 0
        var isStopped: Bool = false
    }

    private let state: Mutex<State> = Mutex(State())

    /// The keys are new, and their limit needs the log. So each request waits for all that a node can wait for.
    init(port: Int) {
        Thread.detachNewThread { [self] in
            do {
                let probe: LatencyProbe = try LatencyProbe(port: port)
                for number in 0... {
                    let command: [UInt8] = respCommand(["CL.THROTTLE", "watch:\(port):\(number)", "0", "1", "10"])
                    let delay: Double = try probe.median(of: [command], lines: 6)
                    state.withLock { $0.longest = max($0.longest, delay) }
                    if state.withLock({ $0.isStopped }) { return }
                    usleep(5_000)
                }
            } catch {
                state.withLock { $0.longest = .infinity }
            }
        }
    }

    /// Ends the requests, and returns the longest wait in milliseconds.
    func stop() -> Double {
        state.withLock { state in
            state.isStopped = true
            return state.longest / 1e3
        }
    }
}
