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
        let times: [Duration] = try inParallel(callers) { (number: Int) throws -> [Duration] in
            let caller: any Caller = try connect(number)
            var times: [Duration] = []
            repeat {
                let sent: ContinuousClock.Instant = .now
                try caller.call()
                times.append(sent.duration(to: .now))
            } while ContinuousClock.now < end
            return times
        }
        return Entrant.Round(times: times, depth: depth, since: start, ticks: startTicks)
    }
}

extension Entrant.Round {
    /// Requests with `depth` calls each, which this process has made since `start`, when `clock()` was at `ticks`. A
    /// tick is a microsecond.
    init(times: [Duration], depth: Int, since start: ContinuousClock.Instant, ticks: Int) {
        let calls: Int = times.count * depth
        let perSecond: Double = Double(calls) / (start.duration(to: .now) / .seconds(1))
        let processorTime: Double = Double(Int(clock()) - ticks) / Double(calls)
        let figures = ResultTable.Round(perSecond: perSecond, latency: Latency(of: times), processorTime: processorTime)
        self.init(calls: calls, figures: figures)
    }
}
