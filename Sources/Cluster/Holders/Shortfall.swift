import MillraceLimiterCore

/// Who gets less of a key at a node than it asks for. The node competes for the bucket with their weight.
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

    /// Whether somebody keeps asking in vain.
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
