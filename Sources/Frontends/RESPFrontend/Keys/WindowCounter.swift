import MillraceLimiterCore

/// The counter of an `INCREX` key after a request, as Redis would show it.
struct WindowCounter {
    let value: Int64
    /// What the request has added to it.
    let added: Int64
    /// The milliseconds until the window ends, rounded up; nil if none is open.
    let millisecondsLeft: Int64?

    /// Most decisions have no details, since they would cost an allocation. Then the counter is within the
    /// limit, and an admission has taken all of `cost`.
    @inline(__always)
    init(_ decision: borrowing Decision, cost: Int64) {
        let isOpen: Bool
        if let details = decision.account, let window = details.limits.first, !decision.hasNoRoom {
            // Only plain commands can take a counter below 0.
            (value, added, isOpen) = (window.used &+ min(0, window.previousUsed), details.tokens, window.endsAt != nil)
        } else {
            (value, added, isOpen) = (decision.limit &- decision.remaining, decision.isAllowed ? cost : 0, true)
        }
        millisecondsLeft = isOpen && decision.resetAfter > 0 ? (decision.resetAfter - 1) / 1_000_000 + 1 : nil
    }
}

extension CallerWindow {
    /// The numbers for a request that only looks at a key's window, or resets it. They never open one.
    static let look = try! CallerWindow(
        tokens: Quota.maximumTokens, end: .after(1_000_000_000), options: .isBounded)
}
