/// What has become of a call, or of one of its permits. The judge, the holders and the front ends all use it.
public enum CallResult: Hashable, Sendable, BitwiseCopyable {
    /// The kinds of limits that can refuse a call.
    public enum Limit: Hashable, Sendable, BitwiseCopyable {
        case rate, quota, block
        /// The key is new, and its limit has used up its part of the memory for keys.
        case room
    }

    case admitted
    case refused(by: Limit)
    /// An earlier call with the same idempotency key has passed, so this one has counted nothing.
    case replayed
    /// The call can never pass, because its idempotency key was used for another call or cost.
    case conflict
    /// Nobody has asked the limits. After a timeout, the call may have counted all the same.
    case undecided(Decision.Cause)
    /// The rule is moving to the log, or allowances of the last window may still be in use. The holder asks again, so
    /// no caller gets this.
    case postponed
    /// Another part of the same call has not passed, or must wait. No caller gets this either.
    case withheld

    /// Whether the limits were asked.
    package var isDecision: Bool {
        switch self {
        case .admitted, .refused: true
        case .replayed, .conflict, .undecided, .postponed, .withheld: false
        }
    }

    /// Whether the log knew the call's idempotency key.
    package var isRepeat: Bool { self == .replayed || self == .conflict }

    /// Why nobody could decide; nil for any other result.
    package var failure: Decision.Cause? { if case .undecided(let cause) = self { cause } else { nil } }
}
