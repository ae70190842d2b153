public import MillraceAdminAPI
public import MillraceBasics
public import MillraceDescriptors
public import MillraceLimiterCore
public import MillraceObservations
public import MillraceRuleFiles
public import MillraceSlots

/// What the HTTP server needs from its node besides decisions: health, rules and statistics.
///
/// All functions are safe to call from any thread. `apply` and `delete` work on any node, and return after the change
/// is committed. Without `force`, a change of rules is refused if it would lose data.
public protocol NodeControl: SlotHandler, KeyHandler {
    /// Whether the node can decide requests.
    var isReady: Readiness { get }

    /// The cluster as this node sees it.
    func clusterStatus() async -> ClusterStatus

    /// The rules that this node knows, in any order. They may be outdated: see ``catchUp()``.
    func rules() async -> [VersionedRule]

    /// The names of the rules that the log counts, each with the reason in words. They may be outdated, like
    /// ``rules()``.
    func rulesInLog() async -> [String: String]

    /// Waits until ``rules()`` contains all changes that were committed before this call. False if this is not possible
    /// now.
    func catchUp() async -> Bool

    /// Adds or replaces all of `rules`, or none. Returns the index of the log entry after its commit.
    func apply(_ rules: [Rule], by author: String, force: Bool) async throws(ControlError) -> UInt64

    /// Deletes a rule. False if there was none with this name.
    func delete(rule name: String, by author: String, force: Bool) async throws(ControlError) -> Bool

    /// Adds or replaces rules, and domains of Envoy's rate limit service, and deletes others: all of them, or none.
    /// Returns the index of the log entry after its commit.
    func apply(parts: [RuleFile.Contents], deleting: Leftovers, by author: String, force: Bool)
        async throws(ControlError) -> UInt64

    /// What applying these parts would take from keys. Throws if the cluster would refuse them for another reason.
    func losses(applying parts: [RuleFile.Contents], deleting: Leftovers) async throws(ControlError) -> [RuleLoss]

    /// The domains that this node knows, sorted by name. They may be outdated, like ``rules()``.
    func domains() async -> [Domain]

    /// The last changes of the domains that this node knows, newest first.
    func domainChanges() async -> [PastDomainChange]

    /// Deletes a domain with its rules. False if there was none with this name.
    func delete(domain name: String, by author: String, force: Bool) async throws(ControlError) -> Bool

    /// Rolls back all rules whose names begin with `prefix` to `version`. Returns the index of the log entry once it is
    /// committed.
    func rollBack(to version: UInt64, prefix: String, by author: String, force: Bool) async throws(ControlError)
        -> UInt64

    /// The last changes of the rules that this node knows, newest first. They may be outdated, like ``rules()``.
    func ruleChanges() async -> [PastRuleChange]

    /// The rules' moves to the log that this node knows, newest first. They may be outdated, like ``rules()``.
    func ruleMoves() async -> [PastRuleMove]

    /// What the nodes that answer at once know of these keys. The times count from 1970.
    func traces(of keys: [(rule: String, key: [UInt8])]) async -> KeyFindings

    /// Who holds a key's slots, and who waits; nil if its rule has no slots. It may be outdated, like ``rules()``.
    func slotUse(of key: [UInt8], inRule rule: String) async -> SlotUse?

    /// The last changes of keys that this node knows, newest first. They may be outdated, like ``rules()``.
    func keyChanges() async -> [PastKeyChange]

    /// Up to `top` notices of the rules that `isWanted`; nil if the node is stopping. They may be outdated, like
    /// ``rules()``.
    func notices(
        from start: ReaderStart, top: Int, ofRules isWanted: @escaping @Sendable (String) -> Bool
    ) async
        -> NoticePage?

    /// Up to `top` lines of the journal. The oldest is the first that `reader` has not acknowledged. They may be
    /// outdated, like ``rules()``.
    func journal(from start: ReaderStart, top: Int, for reader: String) async -> JournalAnswer

    /// Notes that a reader has the journal's lines up to a cursor. Returns after the commit.
    func acknowledgeJournal(through cursor: JournalPage.Cursor, by reader: String) async -> JournalAnswer

    /// Returns after the commit.
    func changeJournal(_ change: JournalChange) async -> JournalAnswer

    /// Nil if the node is stopping. They may be outdated, like ``rules()``.
    func journalFigures() async -> JournalFigures?

    /// How many keys have this plan stored; nil if the node is stopping. It may be outdated, like ``rules()``.
    func keyCount(onPlan plan: String, ofRule rule: String) async -> Int?

    /// How many keys have a planned end, by the plan that follows it. It may be outdated, like ``rules()``.
    func plannedEnds(ofRule rule: String) async -> [String?: Int]?

    /// The members of the cluster as this node sees them.
    func members() async -> MemberList

    /// Adds and removes members, all or none. Returns when the cluster has agreed on it. New members vote later, when
    /// they have the log.
    func changeMembers(add: [NodeID: Address], remove: [NodeID]) async throws(ControlError)

    /// Transfers leadership to `target`, or to the most up-to-date node. Returns the new leader.
    func transferLeadership(to target: NodeID?) async throws(ControlError) -> NodeID

    /// The cluster's clock as it is now. It needs a majority.
    func clock() async throws(ControlError) -> ClockStatus

    /// Sets the cluster's clock to the wall clocks, and returns it.
    func syncClock() async throws(ControlError) -> ClockStatus

    /// Moves the wall clock of `millrace dev --date` toward a time, by at most a day. Returns the cluster's clock.
    func skipClock(toward time: Int64) async throws(ControlError) -> ClockStatus

    /// A file with the cluster's rules and what was spent, for `millrace restore`. It comes in parts.
    func backup() async throws(ControlError) -> [[UInt8]]

    /// Waits until no member's data folder has an entry or a snapshot from before this call. Returns the members.
    func purgeLog() async throws(ControlError) -> [NodeID]

    /// At most `top` of the busiest keys of one rule or of all rules, busiest first.
    func hotKeys(rule: String?, top: Int) async -> [HotKey]

    /// The status that each node reports. The nodes keep reporting for a few seconds after each call. If `key` is
    /// given, they also report its state.
    func observe(following key: FollowedKey?) async -> [NodeObservation]

    /// The cluster's traffic in each second of the last minutes, oldest first.
    func trafficHistory() async -> [ClusterHistory.Sample]

    /// The decisions of all nodes and embedded clients since the last call. They keep recording for a few seconds after
    /// each call.
    func record(_ request: RecordingRequest) async -> [RecordingRegistry.Part]

    /// The metrics of the node in Prometheus' text format.
    func metricsText() async -> String
}

/// Where a reader of notices or of the journal begins.
public enum ReaderStart: Equatable, Sendable {
    /// At the oldest one that is kept.
    case oldest
    /// Behind the newest one.
    case now
    case after(Notice.Cursor)
}

/// Whether a node can decide requests.
public enum Readiness: Equatable, Sendable {
    case ready
    /// The node cannot decide, for this reason.
    case notReady(String)
}

/// Why a change of the rules failed. The message says what to do.
public struct ControlError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The kind of an error. Later versions may add more.
    public struct Code: Hashable, Sendable, CustomStringConvertible {
        private enum Kind: String { case refused, unavailable, timeout }

        private let kind: Kind

        /// The cluster refuses this change, for example because there would be too many rules.
        public static let refused = Code(kind: .refused)
        /// No leader can be reached. Nothing was changed.
        public static let unavailable = Code(kind: .unavailable)
        /// The change was not committed in time, but may still happen.
        public static let timeout = Code(kind: .timeout)

        public var description: String { kind.rawValue }
    }

    public var code: Code
    public var message: String
    /// What a refused change would have taken from keys; empty if it was refused for another reason.
    public private(set) var losses: [RuleLoss] = []

    /// The most losses that a message names.
    private static let maximumNamed: Int = 20

    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }

    /// The refusal of a change that would lose data. Its message names no keys.
    public init(losing losses: [RuleLoss]) {
        self.init(.refused, ControlError.list(losses.map(\.text)))
        self.losses = losses
    }

    static func list(_ texts: [String]) -> String {
        let more: [String] = texts.count > maximumNamed ? ["and \(texts.count - maximumNamed) more"] : []
        return (texts.prefix(maximumNamed) + more).joined(separator: "; ")
    }

    public var description: String { message }
}
