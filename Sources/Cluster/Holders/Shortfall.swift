import LimiterCore

/// Who gets less of a key at a node than it asks for. The node competes for the bucket with their weight.
struct Shortfall {
    /// The total weight of the unsatisfied clients, and until when that counts.
    private var clients: UInt32 = 0
    private var clientsUntil = ClockTime(ns: .min)
    private var callersUntil = ClockTime(ns: .min)
    private var wasRefusedBefore: Bool = false

    /// Records that a request of this process's own callers was refused.
    mutating func noteRefusal(now: ClockTime) {
        (wasRefusedBefore, callersUntil) = (now < callersUntil, now + Report.presenceLasts)
    }

    /// Whether somebody keeps asking in vain.
    func persists(now: ClockTime) -> Bool {
        wasRefusedBefore && now < callersUntil || clients > 0 && now < clientsUntil
    }

    /// Records the total weight of the unsatisfied clients.
    mutating func weigh(clients weight: UInt32, now: ClockTime) {
        (clients, clientsUntil) = (weight, now + Report.presenceLasts)
    }

    /// The total weight, at least 1. Each client adds its weight, and all local callers together add 1.
    func weight(now: ClockTime) -> UInt32 {
        UInt32(clamping: max(1, (now < clientsUntil ? Int64(clients) : 0) + (now < callersUntil ? 1 : 0)))
    }
}
