import Synchronization

/// The number of retries that a process may make, as a fraction of its first attempts: so retries cannot multiply an
/// overload.
///
/// Each first attempt adds `ratio` retries to the budget, and each retry takes one. The budget starts with `reserve`
/// retries and never holds more. Share one budget among all callers of a service. All methods may be called from any
/// thread.
///
/// ```swift
/// let budget = RetryBudget(ratio: 0.1)  // one retry for every ten first attempts
/// ```
public final class RetryBudget: Sendable {
    private let ratio: Int
    private let maximum: Int
    /// In thousandths of a retry.
    private let saved: Mutex<Int>

    /// Makes a budget of `ratio` retries for each first attempt (from 0 to 10), which starts with `reserve` retries.
    public init(ratio: Double = 0.1, reserve: Int = 10) {
        precondition(ratio >= 0 && ratio <= 10, "a ratio of \(ratio) is not from 0 to 10")
        precondition(reserve >= 0 && reserve <= 1_000_000, "a reserve of \(reserve) retries")
        self.ratio = Int(ratio * 1_000)
        maximum = max(1, reserve) * 1_000
        saved = Mutex(reserve * 1_000)
    }

    /// Notes a first attempt.
    public func deposit() { saved.withLock { $0 = min(maximum, $0 + ratio) } }

    /// Takes one retry from the budget; false if there is none left.
    public func withdraw() -> Bool {
        saved.withLock { saved in
            guard saved >= 1_000 else { return false }
            saved -= 1_000
            return true
        }
    }

    /// The number of whole retries left.
    public var left: Int { saved.withLock { $0 / 1_000 } }
}
