public import MillraceLimiterCore

/// Turns monotonic counters into figures for the last second.
public struct TrafficMeter: Sendable {
    /// The counters of a node at one moment.
    public struct Reading: Sendable {
        /// What the node decided locally, by rule.
        public var inPlace: [(rule: String, decisions: RuleDecisions)]
        /// What it decided after asking an owner, and for its clients.
        public var asked: [(rule: String, decisions: RuleDecisions)]
        public var delays: DurationHistogram

        public init(
            inPlace: [(rule: String, decisions: RuleDecisions)], asked: [(rule: String, decisions: RuleDecisions)],
            delays: DurationHistogram
        ) {
            self.inPlace = inPlace
            self.asked = asked
            self.delays = delays
        }
    }

    /// An older reading says nothing about the last seconds.
    private static let maximumAge: Int64 = 3 * Watch.period

    private var last: (inPlace: [String: RuleDecisions], asked: [String: RuleDecisions], delays: DurationHistogram)?
    private var lastAt = ClockTime(ns: 0)

    public init() {}

    /// The busiest rules and the delays since the last reading. There are none if that was long ago.
    public mutating func read(_ reading: Reading, now: ClockTime) -> (rules: [RuleTraffic], delays: DurationHistogram) {
        let inPlace = Dictionary(reading.inPlace.map { ($0.rule, $0.decisions) }) { $0 &+ $1 }
        let asked = Dictionary(reading.asked.map { ($0.rule, $0.decisions) }) { $0 &+ $1 }
        defer {
            last = (inPlace, asked, reading.delays)
            lastAt = now
        }
        let elapsed = now - lastAt
        guard let last, elapsed > 0, elapsed <= TrafficMeter.maximumAge else { return ([], DurationHistogram()) }
        let seconds = Double(elapsed) / 1e9
        var rules: [RuleTraffic] = []
        for name in Set(inPlace.keys).union(asked.keys).sorted() {
            let here = TrafficMeter.growth(inPlace[name], since: last.inPlace[name])
            let all = here &+ TrafficMeter.growth(asked[name], since: last.asked[name])
            guard all != RuleDecisions() else { continue }
            var traffic = RuleTraffic(rule: name)
            traffic.allowed = Double(all.allowed) / seconds
            traffic.limited = Double(all.limited) / seconds
            traffic.shadowed = Double(all.shadowed) / seconds
            traffic.unavailable = Double(all.unavailable) / seconds
            traffic.decidedInPlace = Double(here.requests) / seconds
            traffic.clientTokens = Double(all.clientTokens) / seconds
            rules.append(traffic)
        }
        return (RuleTraffic.busiest(rules), reading.delays.since(last.delays))
    }

    /// A rule that was deleted and added again begins at 0.
    private static func growth(_ now: RuleDecisions?, since earlier: RuleDecisions?) -> RuleDecisions {
        let (a, b) = (now ?? RuleDecisions(), earlier ?? RuleDecisions())
        guard a.allowed >= b.allowed, a.limited >= b.limited, a.shadowed >= b.shadowed, a.unavailable >= b.unavailable,
            a.clientTokens >= b.clientTokens
        else { return a }
        return RuleDecisions(
            allowed: a.allowed - b.allowed, limited: a.limited - b.limited, shadowed: a.shadowed - b.shadowed,
            unavailable: a.unavailable - b.unavailable, clientTokens: a.clientTokens - b.clientTokens)
    }
}

extension RuleTraffic {
    /// The rules with the most requests, at most ``NodeObservation/maximumRules``. Ties are broken by name.
    static func busiest(_ rules: [RuleTraffic]) -> [RuleTraffic] {
        let sorted = rules.sorted {
            $0.requests != $1.requests ? $0.requests > $1.requests : $0.rule < $1.rule
        }
        return Array(sorted.prefix(NodeObservation.maximumRules))
    }
}
