/// How long a refused request must wait until it could pass. Longer waits compare as greater.
public enum Wait: Comparable, Hashable, Sendable, BitwiseCopyable {
    case nanoseconds(Int64)
    /// The key has a quota of 0 and too few credits. Time does not help it.
    case untilCredits
    case forever

    /// Nil if time does not help.
    public var time: Int64? { if case .nanoseconds(let time) = self { time } else { nil } }
}
