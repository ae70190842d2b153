import MillraceLimiterCore

/// The recent refusals of one key at a node, for its own callers and its clients. The node competes for the bucket with
/// the total weight of those who were refused.
struct Shortfall {
    /// The total weight of the unsatisfied clients, and until when that counts.
    private var clients: UInt32 = 0
    private var clientsUntil = ClockTime(ns: .min)
    private var callersUntil = ClockTime(ns: .min)
    private var persistsUntil = ClockTime(ns: .min)

    /// Records that a request was refused. A client learns only from this node's table that it need not ask again.
    mutating func noteRefusal(isOfClient: Bool = false, now: ClockTime) {
        if isOfClient || now < callersUntil { persistsUntil = now + Report.presenceLasts }
        if !isOfClient { callersUntil = now + Report.presenceLasts }
    }

    /// Whether the key's requests keep being refused.
    func persists(now: ClockTime) -> Bool { now < persistsUntil || clients > 0 && now < clientsUntil }

    /// Records the total weight of the unsatisfied clients.
    mutating func weigh(clients weight: UInt32, now: ClockTime) {
        (clients, clientsUntil) = (weight, now + Report.presenceLasts)
    }

    /// The total weight, at least 1. Each client adds its weight, and all local callers together add 1.
    func weight(now: ClockTime) -> UInt32 {
        UInt32(clamping: max(1, (now < clientsUntil ? Int64(clients) : 0) + (now < callersUntil ? 1 : 0)))
    }
}
