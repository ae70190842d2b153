import MillraceLimiterCore

/// The counter of an `INCREX` key after a request, as Redis would show it.
struct WindowCounter {
    let value: Int64
    /// What the request has added to it.
    let added: Int64

    /// Most decisions have no details, since they would cost an allocation. Then the counter is within the
    /// limit, and an admission has taken all of `cost`.
    @inline(__always)
    init(_ decision: borrowing Decision, cost: Int64) {
        if let details = decision.account, let window = details.limits.first, !decision.hasNoRoom {
            // Only plain commands can take a counter below 0.
            (value, added) = (window.used &+ min(0, window.previousUsed), details.tokens)
        } else {
            (value, added) = (decision.limit &- decision.remaining, decision.isAllowed ? cost : 0)
        }
    }
}

extension CallerWindow {
    /// The numbers for a request that only looks at a key's window, or resets it. They never open one.
    static let look = try! CallerWindow(
        tokens: Quota.maximumTokens, end: .after(1_000_000_000), options: .isBounded)
}
