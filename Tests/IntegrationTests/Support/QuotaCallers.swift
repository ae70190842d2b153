import Foundation
import Synchronization

/// Asks each node for one key, round after round, until it is stopped.
final class QuotaCallers: Sendable {
    /// A round of requests, with the wall-clock times at which it began and ended.
    struct Round {
        var began: Double
        var ended: Double
        var admitted: Int
    }

    private let state = Mutex((rounds: [Round](), isStopped: false, running: 0))

    init(_ command: [String], ports: [Int], each count: Int) {
        state.withLock { $0.running = ports.count }
        for port in ports {
            Thread { [self] in run(Array(repeating: command, count: count), port: port) }.start()
        }
    }

    private func run(_ commands: [[String]], port: Int) {
        var client: RESPClient?
        while !state.withLock({ $0.isStopped }) {
            let began = Date().timeIntervalSince1970
            client = client ?? (try? RESPClient(host: "127.0.0.1", port: port, timeout: 10))
            let replies = try? client?.ask(all: commands)
            if replies == nil { client = nil }
            let admitted = replies?.count { $0.integers?.first == 0 } ?? 0
            let round = Round(began: began, ended: Date().timeIntervalSince1970, admitted: admitted)
            state.withLock { $0.rounds.append(round) }
            pause(seconds: 0.01)
        }
        state.withLock { $0.running -= 1 }
    }

    func stop() -> [Round] {
        state.withLock { $0.isStopped = true }
        _ = eventually(within: 20) { state.withLock { $0.running == 0 } }
        return state.withLock { $0.rounds }
    }
}
