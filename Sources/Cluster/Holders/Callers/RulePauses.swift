import MillraceBasics
import MillraceLimiterCore

/// Makes an embedded client back off from the rules that its node has called overloaded.
///
/// For a short, random time, the client refuses such a rule's calls itself. The node has a longer line of them, so it
/// does not run out of work meanwhile. The next refusal from the node begins the next pause.
struct RulePauses {
    private var generator: SplitMix64
    /// By the hash of the rule.
    private var ends: [UInt64: ClockTime] = [:]

    /// In nanoseconds.
    static let lengths: Range<Int64> = 10_000_000..<100_000_000

    init(seed: UInt64) { generator = SplitMix64(seed: seed) }

    /// Lets a rule pause, unless it does already.
    mutating func begin(for rule: UInt64, now: ClockTime) {
        guard ends[rule] ?? now <= now else { return }
        let spread = UInt64(Self.lengths.upperBound - Self.lengths.lowerBound)
        ends[rule] = now + Self.lengths.lowerBound + Int64(generator.next() % spread)
    }

    /// Whether the client must refuse a request.
    func holds(_ request: PendingRequest, now: ClockTime) -> Bool {
        !ends.isEmpty && request.mayBeShed && !request.isShadow && ends[request.bucket.ruleHash] ?? now > now
    }

    mutating func tick(now: ClockTime) { if !ends.isEmpty { ends = ends.filter { $0.value > now } } }
}
