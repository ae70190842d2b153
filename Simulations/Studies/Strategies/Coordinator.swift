package import MillraceLimiterCore

/// The answer to a caller.
package enum Reply: Equatable, Sendable {
    case allowed
    case limited
    /// No machine that could decide was reached in time.
    case unavailable
}

/// The actions that a machine requests after an event.
package struct Orders<Message: Sendable>: Sendable {
    /// Messages to send. `bytes` is the size of the message without the network's headers.
    package var sends: [(to: Int, message: Message, bytes: Int)] = []
    /// Answers to requests that were made at this machine.
    package var answers: [(request: Int, answer: Reply)] = []
    /// Tokens spent at the current time. The limit is judged by them, whatever the caller hears.
    package var spent: [Int64] = []
    /// Numbers of writes to the machine's disk, done one after the other.
    package var writes: [UInt64] = []
}

/// One machine of a strategy. All strategies of the study have this interface.
///
/// All machines share one bucket. A request costs one token. The machine that gets a request answers it exactly once,
/// now or later. Machines are numbered from 0: first those that take requests, then servers. `now` is the machine's own
/// clock.
package protocol Coordinator: AnyObject {
    associatedtype Message: Sendable

    func request(_ request: Int, now: ClockTime, _ orders: inout Orders<Message>)
    func receive(_ message: Message, from: Int, now: ClockTime, _ orders: inout Orders<Message>)
    /// Ten milliseconds have passed.
    func tick(now: ClockTime, _ orders: inout Orders<Message>)
    func written(_ number: UInt64, now: ClockTime, _ orders: inout Orders<Message>)

    /// The machine whose loss hurts most.
    static func essential(of machines: [Self]) -> Int
}

extension Coordinator {
    package func tick(now: ClockTime, _ orders: inout Orders<Message>) {}
    package func written(_ number: UInt64, now: ClockTime, _ orders: inout Orders<Message>) {}
    package static func essential(of machines: [Self]) -> Int { 0 }
}

/// A token bucket in one machine's memory, by its own clock: GCRA's one number (docs/internals/proof.md).
struct LocalBucket {
    let limit: Limit
    private(set) var tat: Int64 = .min

    init(_ limit: Limit) { self.limit = limit }

    /// Spends the tokens if they are there.
    mutating func spend(_ tokens: Int64, now: ClockTime) -> Bool {
        guard let time = limit.time(of: tokens) else { return false }
        let start = max(tat, now.ns)
        guard start + time <= now.ns + limit.tolerance else { return false }
        tat = start + time
        return true
    }

    /// Subtracts tokens that others have spent, even if the bucket goes negative.
    mutating func charge(_ tokens: Int64, now: ClockTime) { tat = max(tat, now.ns) + tokens * limit.emissionInterval }

    /// The used part of the bucket, in nanoseconds of virtual time. A machine with another clock can continue from it.
    func used(now: ClockTime) -> Int64 { max(0, tat == .min ? 0 : tat - now.ns) }

    mutating func setUsed(_ used: Int64, now: ClockTime) { tat = now.ns + used }
}
