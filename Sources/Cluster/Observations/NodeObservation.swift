public import MillraceBasics
public import MillraceLimiterCore

/// What a node reports about itself, once a second while the cluster is being watched.
public struct NodeObservation: Equatable, Sendable {
    public var node: NodeID
    /// The rules that had requests, busiest first.
    public var rules: [RuleTraffic] = []
    /// How long the owners' decisions of the last second took.
    public var delays = DurationHistogram()
    /// The busiest keys. Only the node that owns a key says how many holders it has.
    public var keys: [HotKey] = []
    /// The keys that trial rules would refuse most often.
    public var trialKeys: [HotKey] = []
    /// The keys that somebody follows.
    public var followed: [HotKey] = []
    /// The most recent events, oldest first.
    public var timeline: [TimelineEntry] = []

    /// The maximum number of rules: all, so that totals are right, and one for the limits that callers supply.
    public static let maximumRules = RuleDirectory.maximumRules + 1
    /// The maximum number of busy keys.
    public static let maximumKeys = 32
    /// How many of those places go to the keys with the most refusals.
    public static let refusedKeys: Int = 16
    /// The maximum number of events that a node remembers.
    public static let maximumTimeline = 64
    /// The maximum length of a key, in bytes. Longer ones are cut off.
    public static let maximumKeyBytes = 256

    public init(node: NodeID) { self.node = node }
}

/// A key that a watcher follows individually.
public struct FollowedKey: Hashable, Sendable {
    public var rule: String
    public var key: String

    /// Nil if the rule's name or the key is longer than any that can be followed.
    public init?(rule: String, key: String) {
        guard rule.utf8.count <= Rule.maximumNameLength, key.utf8.count <= NodeObservation.maximumKeyBytes else {
            return nil
        }
        self.rule = rule
        self.key = key
    }

    /// Whether the text looks like the beginning of a longer key, as lists show it. It would name another bucket.
    public var looksShortened: Bool { key.utf8.count > NodeObservation.maximumKeyBytes - 4 && key.hasSuffix("…") }
}

/// A message between nodes about watching.
public enum WatchMessage: Equatable, Sendable {
    /// The sending node has a watcher, who follows these keys.
    case watch([FollowedKey])
    case observation(NodeObservation)
    /// The sender's clock or disk has a problem. The others remember it, because the sender may not survive it.
    case trouble(TimelineEntry)
    case summary(NodeSummary)
}

extension HotKey {
    /// A copy with the key shortened to fit into an observation.
    public var withShortKey: HotKey {
        var short = self
        short.key = key.shortened(toBytes: NodeObservation.maximumKeyBytes)
        return short
    }
}
