import Foundation

/// Callers that each wait for their answers before they call again.
struct CallerLoad: Sendable {
    /// One connection of the native load.
    protocol Caller {
        /// Sends new calls, and returns when all of them are admitted.
        func call() throws
    }

    /// The customers' names end with five digits.
    static let customers: Int = 100_000

    let callers: Int
    /// The calls that a caller sends together.
    let depth: Int

    /// Runs each caller on a thread of its own. `connect` gets the caller's number.
    func run(seconds: Double, connect: @escaping @Sendable (Int) throws -> any Caller) throws -> Entrant.Round {
        let (start, startTicks): (ContinuousClock.Instant, Int) = (.now, Int(clock()))
        let end: ContinuousClock.Instant = start + .seconds(seconds)
        let counts: [Int] = try inParallel(callers) { number in
            let caller: any Caller = try connect(number)
            var calls: Int = 0
            repeat {
                try caller.call()
                calls += depth
            } while ContinuousClock.now < end
            return [calls]
        }
        return Entrant.Round(calls: counts.reduce(0, +), since: start, ticks: startTicks)
    }
}

extension Entrant.Round {
    /// Calls that this process has made since `start`, when `clock()` was at `ticks`. A tick is a microsecond.
    init(calls: Int, since start: ContinuousClock.Instant, ticks: Int) {
        self.init(
            calls: calls, perSecond: Double(calls) / (start.duration(to: .now) / .seconds(1)),
            callerTime: Double(Int(clock()) - ticks) / Double(calls))
    }
}
