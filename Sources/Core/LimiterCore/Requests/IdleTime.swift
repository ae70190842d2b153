/// How much longer a bucket takes to fill than its rate says, in nanoseconds.
///
/// For a call that was refused before its rate, the usage may drain at the rate of another plan. If that is faster,
/// the times are below 0.
package struct IdleTime: Hashable, Sendable, BitwiseCopyable {
    package var total: Int64
    /// The part of that before the bucket has one more token.
    package var beforeNextToken: Int64

    package static let none = IdleTime(total: 0, beforeNextToken: 0)

    /// Clamps both times, so that sums with them cannot overflow.
    package init(total: Int64, beforeNextToken: Int64) {
        func clamped(_ time: Int64) -> Int64 { min(max(-Limit.maximumTolerance, time), Limit.maximumTolerance) }
        (self.total, self.beforeNextToken) = (clamped(total), clamped(beforeNextToken))
    }

    /// What is left of it after a call has waited so long for its turn.
    package func after(_ wait: Int64) -> IdleTime {
        let passed: Int64 = max(0, min(wait, beforeNextToken))
        return IdleTime(total: total - passed, beforeNextToken: beforeNextToken - passed)
    }
}
