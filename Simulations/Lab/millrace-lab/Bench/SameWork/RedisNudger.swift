import Foundation
import Synchronization

/// Makes a primary ask its replicas for their progress every 2 ms. ``RedisWait`` says why.
final class RedisNudger: Sendable {
    private let isStopping = Atomic<Bool>(false)
    private let failure: Mutex<(any Error)?> = Mutex(nil)

    /// Runs `body` beside a nudger. Throws if that has failed, since Redis would then look slower than it is.
    static func beside(port: Int, _ body: () throws -> Entrant.Round) throws -> Entrant.Round {
        let nudger = RedisNudger()
        Thread.detachNewThread {
            do { try nudger.run(port: port) } catch { nudger.failure.withLock { $0 = error } }
        }
        defer { nudger.isStopping.store(true, ordering: .relaxed) }
        let round: Entrant.Round = try body()
        if let error = nudger.failure.withLock({ $0 }) { throw error }
        return round
    }

    private func run(port: Int) throws {
        let connection = try LatencyProbe(port: port)
        // There is no third replica, so the primary always asks. The answers are a few bytes, and stay unread.
        let question: [UInt8] = respCommand(["WAIT", "3", "1"])
        while !isStopping.load(ordering: .relaxed) {
            try connection.write(question)
            usleep(2_000)
        }
    }
}
