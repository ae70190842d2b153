/// The little work that each rule may bring through a full ``Door`` without waiting.
///
/// It spares a quiet rule the wait for its turn. That could be long if the stage is full of another rule's calls that
/// wait for something else, such as the end of their key's allowances.
struct Overdrafts: Sendable {
    /// The limits in one period, for a rule and for all rules.
    let each: Int
    private let total: Int
    /// In nanoseconds.
    private let period: Int64
    private var taken: [UInt64: Int] = [:]
    private var sum: Int = 0
    private var endsAt: ClockTime = .distantPast

    init(each: Int, total: Int, period: Int64) { (self.each, self.total, self.period) = (each, total, period) }

    /// Returns false if the rule has too little left.
    mutating func take(_ weight: Int, for rule: UInt64, now: ClockTime) -> Bool {
        if now > endsAt { (taken, sum, endsAt) = ([:], 0, now + period) }
        guard sum + weight <= total, taken[rule, default: 0] + weight <= each else { return false }
        taken[rule, default: 0] += weight
        sum += weight
        return true
    }
}
