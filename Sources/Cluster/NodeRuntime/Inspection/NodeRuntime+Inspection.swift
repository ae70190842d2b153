public import MillraceAccounts
import MillraceBasics
public import MillraceClusterState
public import MillraceDescriptors
import MillraceHolders
public import MillraceLimiterCore
import MillraceOwners
public import Raft

/// What the driver and operators may read. Nothing here can change a part of the node.
extension NodeRuntime {
    // MARK: The node and its cluster

    public var configuration: NodeConfiguration { replica.configuration }

    /// The number of this node's cluster; nil until it belongs to one.
    public var cluster: UInt64? { replica.cluster }

    /// The members that the log on the disk named at the start, as far as it went. Some of that may not be committed,
    /// so it only says where to look for the others.
    public var membersAtStart: ClusterMembers { replica.atStart.members }

    /// The nodes whose votes count, in ascending order. While the voters change, these are the old and the new ones.
    public var electors: [NodeID] { replica.electors }

    /// Whether this node has had no leader for longer than an election takes. The members may have changed while it
    /// was away, so it should also listen to nodes of its cluster that it does not know.
    public var mayHaveMissedMembers: Bool { standing.mayHaveMissedMembers(of: replica) }

    /// The random number of this node's disk.
    public var disk: UInt64 { replica.raft.ownMember.disk }

    /// Whether this node waits for a new cluster to be formed.
    public var isForming: Bool { standing.isForming }

    /// Why this node cannot decide for every key, for an operator; nil if it can.
    ///
    /// During a failover or a handover, requests only wait. All nodes go through it together, so a load balancer must
    /// not eject them for that.
    public func notReadyReason(now: ClockTime) -> String? {
        standing.notReadyReason(of: replica, holder: holder, now: now)
            ?? (accounts.leftovers.batches.isEmpty
                ? nil : "this node has yet to return the tokens that it held when it stopped")
    }

    public var view: NodeView {
        NodeView(
            raft: replica.raft.status, members: replica.state.members, membership: replica.raft.membership,
            contacts: standing.contacts.all,
            cluster: replica.state.genesis?.cluster, format: replica.state.format, rules: replica.state.rules,
            ranges: RangeID.all.map {
                NodeView.Range(range: $0, owner: replica.state.owner(of: $0)?.node, epoch: replica.state.epoch(of: $0))
            },
            served: owner.served, buckets: owner.bucketCount(state: replica.state),
            bounds: RangeID.all.reduce(0) { $0 + replica.state.boundCount(of: $1) },
            maximumKeys: KeyBudget(replica.state).quietKeys,
            keyBudgetUsed: owner.budgetUsed(state: replica.state),
            waitingAtOwner: owner.waitingGroups,
            waitingAtHolder: holder.waitingCount + doors.waitingCount,
            newestStamp: RangeID.all.map { replica.state.stamp(of: $0) }.max() ?? AxisTime(ns: 0),
            ownerCounters: owner.counters,
            holderCounters: holder.counters, lenderCounters: clients.lender.counters)
    }

    /// A copy of the rules and of what was spent; nil if there is no cluster yet.
    public func image() -> StateImage? { directory == nil ? nil : replica.state.image() }

    // MARK: Rules

    /// The rules in force; nil until the cluster exists, and its log has a format in which nodes serve.
    public var directory: RuleDirectory? { holder.directory }

    /// Why the log counts a rule's rates; nil if its owners do.
    public func home(ofRule name: String) -> MoveCause? { replica.state.home(ofRule: name) }

    /// The recent rule changes, newest first.
    public var ruleChanges: [PastRuleChange] { replica.state.ruleChanges }

    /// The rules' moves to the log, newest first.
    public var ruleMoves: [PastRuleMove] { replica.state.ruleMoves }

    /// The domains of Envoy's rate limit service, sorted by name.
    public var domains: [Domain] { replica.state.domains }

    /// The recent changes of domains, newest first.
    public var domainChanges: [PastDomainChange] { replica.state.domainChanges }

    /// How a domain is to count if its file names no way: as it does now, or else as new domains do.
    public func counting(ofDomain name: String) -> Counting {
        domains.first { $0.name.utf8.elementsEqual(name.utf8) }?.counting ?? .standard
    }

    // MARK: What a change of rules would do

    /// Why these changes must not reach the log; nil if they may.
    func refusal(ofProposing changes: [RuleChange]) -> String? {
        changes.lazy.compactMap { [format = replica.state.format] in $0.refusal(in: format) }.first
            ?? replica.state.refusal(ofSize: changes)
            ?? IneffectiveRules.refusal(of: changes, to: replica.state.rules, domains: replica.state.domains)
    }

    /// Begins to look for what these changes would take from keys. Throws if the cluster would refuse them anyway.
    package func survey(of changes: [RuleChange]) throws(RuleRefusal) -> LossSurvey {
        if let reason = refusal(ofProposing: changes) { throw RuleRefusal(reason) }
        return try replica.state.survey(of: changes)
    }

    /// The rules that these changes would delete; none if the cluster would refuse them anyway.
    package func rulesDeleted(by changes: [RuleChange]) -> [Rule] {
        (try? replica.state.rulesDeleted(by: changes)) ?? []
    }

    /// The survey after one more short step.
    package func advanced(_ survey: LossSurvey) -> LossSurvey {
        var next: LossSurvey = survey
        next.advance(in: replica.state.accounts)
        return next
    }

    // MARK: The cluster's clock

    /// How far the cluster's clock is ahead of a majority's wall clocks, in nanoseconds; negative if it is behind.
    public var clockOffset: Int64 { replica.state.accounts.clock.offset }

    /// How far the cluster's clock has leapt ahead of the time by which past usage expires, in nanoseconds.
    public var retentionLag: Int64 { replica.state.accounts.clock.time - replica.state.accounts.clock.retentionTime }

    /// The cluster's clock at the last batch, in nanoseconds since 1970.
    public var clockTime: Int64 { replica.state.accounts.clock.time }

    // MARK: Accounts

    /// The last changes of keys, newest first.
    public var keyChanges: [PastKeyChange] { replica.state.accounts.pastChanges }

    /// The place behind the last notice that this node has; nil while it knows no cluster.
    public var endOfNotices: Notice.Cursor? {
        replica.servedGenesis.map { Notice.Cursor(cluster: $0.cluster, count: replica.state.accounts.noticeCount) }
    }

    /// Up to `top` notices after a cursor, or from the oldest one that is kept. Only those of the rules that `isWanted`
    /// count. Nil while this node knows no cluster.
    ///
    /// It reads this node's replica, and costs nearly nothing if there is no news. So a reader can ask again and again.
    public func notices(
        after cursor: Notice.Cursor?, top: Int, ofRules isWanted: (String) -> Bool
    ) -> NoticePage? {
        replica.servedGenesis.map {
            replica.state.accounts.notices(
                after: cursor, top: top, in: $0.cluster, isWanted: isWanted)
        }
    }

    public var accountFigures: AccountFigures { accounts.figures(of: replica) }

    /// How many keys of a rule have a planned end, by the plan that follows it.
    public func plannedEnds(ofRule rule: String) -> [String?: Int] { replica.state.accounts.plannedEnds(ofRule: rule) }

    /// The time zones that keys have as their own.
    public var renewableZones: [TimeZoneRules] { replica.state.accounts.zonesOfKeys }

    /// The number of keys for which this plan is stored.
    public func keyCount(onPlan plan: String, ofRule rule: String) -> Int {
        replica.state.accounts.keyCount(onPlan: plan, ofRule: rule)
    }

    // MARK: The journal

    /// The place behind the last line that this node has; nil while it knows no cluster.
    public var endOfJournal: JournalPage.Cursor? {
        replica.servedGenesis.map { replica.state.accounts.journal.end(in: $0.cluster) }
    }

    public var journalFigures: JournalFigures {
        replica.state.accounts.journal.figures(
            at: max(replica.state.accounts.clock.time, replica.clock.lastReading.map { $0.wall + clockOffset } ?? 0))
    }

    /// Up to `top` lines after a cursor, or from the oldest one that the reader has not acknowledged. It costs nearly
    /// nothing if there is no news, so a reader can ask again and again.
    public func journal(after cursor: JournalPage.Cursor?, top: Int, for reader: String = JournalChange.defaultReader)
        -> JournalAnswer
    {
        replica.servedGenesis.map {
            replica.state.accounts.journal.page(after: cursor, top: top, for: reader, in: $0.cluster)
        }
            ?? .unavailable(.starting)
    }
}
