import MillraceBasics
public import MillraceLimiterCore

/// The observations of all nodes as one picture.
public struct ClusterTraffic: Equatable, Sendable {
    /// The numbers of the nodes that have reported recently.
    public var nodes: [Int] = []
    public var rules: [RuleTraffic] = []
    /// The busiest keys, and the most refused. Each key's token count comes from its owner, if the owner has reported.
    public var keys: [HotKey] = []
    /// The keys that trial rules would refuse most often.
    public var trialKeys: [HotKey] = []
    /// The followed keys.
    public var followed: [HotKey] = []
    /// The most recent events, oldest first.
    public var timeline: [TimelineEntry] = []
    /// The median and the 99th percentile of the decision time, in nanoseconds. Local decisions count as 0, since they
    /// take less than a microsecond. Nil if there were none.
    public var medianDelay: Int64?
    public var p99Delay: Int64?

    /// The window in which equal events from several nodes are merged, in milliseconds.
    static let sameEventMs: Int64 = 10_000

    /// `trials` maps the name of each trial rule to the name of its active rule.
    public init(_ observations: [NodeObservation], trials: [String: String] = [:]) {
        nodes = observations.map { Int($0.node.rawValue) }
        var rules: [String: RuleTraffic] = [:]
        var delays = DurationHistogram()
        for observation in observations {
            for rule in observation.rules { rules[rule.rule, default: RuleTraffic(rule: rule.rule)].add(rule) }
            delays.add(observation.delays)
        }
        self.rules = RuleTraffic.busiest(Array(rules.values))
        for i in self.rules.indices { self.rules[i].tries = trials[self.rules[i].rule] }
        keys = ClusterTraffic.merge(observations.flatMap(\.keys))
            .busiest(NodeObservation.maximumKeys, keeping: NodeObservation.refusedKeys, by: \.refusedPerSecond)
        let refused = ClusterTraffic.merge(observations.flatMap(\.trialKeys))
        trialKeys = Array(
            refused.sorted { $0.refusedPerSecond > $1.refusedPerSecond }.prefix(NodeObservation.maximumKeys))
        followed = ClusterTraffic.merge(observations.flatMap(\.followed))
        timeline = ClusterTraffic.merge(observations.flatMap(\.timeline))
        let inForce = self.rules.filter { $0.tries == nil }
        let inPlace = UInt64(min(inForce.reduce(0) { $0 + $1.decidedInPlace }, 1e15).rounded())
        medianDelay = delays.quantile(0.5, shorter: inPlace)
        p99Delay = delays.quantile(0.99, shorter: inPlace)
    }

    /// One entry for each key, busiest first.
    private static func merge(_ keys: [HotKey]) -> [HotKey] {
        struct Name: Hashable { var rule, key: String }
        var merged: [Name: HotKey] = [:]
        for key in keys {
            let name = Name(rule: key.rule, key: key.key)
            guard var known = merged[name] else {
                merged[name] = key
                continue
            }
            // The owner knows best what is left. Of the others, the last one to ask heard the lowest number.
            let knowsBetter = (key.holders > 0) != (known.holders > 0) ? key.holders > 0 : key.tokens < known.tokens
            if knowsBetter { (known.tokens, known.limit) = (key.tokens, key.limit) }
            known.holders = max(known.holders, key.holders)
            known.admittedPerSecond += key.admittedPerSecond
            known.refusedPerSecond += key.refusedPerSecond
            merged[name] = known
        }
        return merged.values.sorted {
            let (a, b) = ($0.admittedPerSecond + $0.refusedPerSecond, $1.admittedPerSecond + $1.refusedPerSecond)
            return a != b ? a > b : ($0.rule, $0.key) < ($1.rule, $1.key)
        }
    }

    /// The events of all nodes, each once.
    private static func merge(_ entries: [TimelineEntry]) -> [TimelineEntry] {
        var merged: [TimelineEntry] = []
        var last: [String: Int64] = [:]
        for entry in entries.sorted(by: { ($0.wallTimeMs, $0.text) < ($1.wallTimeMs, $1.text) }) {
            if let known = last[entry.text], entry.wallTimeMs - known < ClusterTraffic.sameEventMs { continue }
            last[entry.text] = entry.wallTimeMs
            merged.append(entry)
        }
        return merged.suffix(NodeObservation.maximumTimeline)
    }
}
