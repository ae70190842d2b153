import MillraceAccounts
public import MillraceClusterState
public import MillraceDescriptors
public import MillraceHolders
public import MillraceLimiterCore
public import MillraceOwners
public import Raft

/// What a node knows about its cluster at one moment, for operators.
public struct NodeView: Sendable {
    public struct Range: Sendable {
        public var range: RangeID
        public var owner: NodeID?
        public var epoch: UInt64
    }

    public var raft: Status
    /// The target members from the log, and Raft's current members.
    public var members: ClusterMembers
    public var membership: Membership
    /// The nodes that this one talks to, and itself.
    public var contacts: [Contact]
    public var cluster: UInt64?
    public var format: Format
    public var rules: [VersionedRule]
    public var ranges: [Range]
    public var served: UInt64
    /// The number of buckets in this node's tenures.
    public var buckets: Int
    /// The number of bounds in the replicated state.
    public var bounds: Int
    /// The budget for live keys, and the part of it that the fullest of this node's ranges has used.
    public var maximumKeys: Int
    public var keyBudgetUsed: Double
    public var waitingAtOwner: Int
    public var waitingAtHolder: Int
    /// The newest stamp of any range, in nanoseconds.
    public var newestStamp: AxisTime
    public var ownerCounters: Owner.Counters
    public var holderCounters: Holder.Counters
    public var lenderCounters: Lender.Counters
}

extension NodeRuntime {
    /// How long this node's replica may make no progress, in nanoseconds. After that the node is not ready, because it
    /// would use stale rules and owners.
    static var maximumStall: Int64 { 1_000_000_000 }

    /// The recent rule changes, newest first.
    public var ruleChanges: [PastRuleChange] { state.ruleChanges }

    /// The domains of Envoy's rate limit service, sorted by name.
    public var domains: [Domain] { state.domains }

    /// The recent changes of domains, newest first.
    public var domainChanges: [PastDomainChange] { state.domainChanges }

    public var view: NodeView {
        NodeView(
            raft: raft.status, members: state.members, membership: raft.membership, contacts: contacts.all,
            cluster: state.genesis?.cluster, format: state.format, rules: state.rules,
            ranges: RangeID.all.map {
                NodeView.Range(range: $0, owner: state.owner(of: $0)?.node, epoch: state.epoch(of: $0))
            },
            served: owner.served, buckets: owner.bucketCount(state: state),
            bounds: RangeID.all.reduce(0) { $0 + state.boundCount(of: $1) }, maximumKeys: KeyBudget(state).quietKeys,
            keyBudgetUsed: owner.budgetUsed(state: state),
            waitingAtOwner: owner.waitingGroups,
            waitingAtHolder: holder.waitingCount,
            newestStamp: RangeID.all.map { state.stamp(of: $0) }.max() ?? AxisTime(ns: 0),
            ownerCounters: owner.counters,
            holderCounters: holder.counters, lenderCounters: lender.counters)
    }

    /// A limit for which this node has refused a new key since the last call.
    package mutating func takeLimitWithoutRoom() -> BudgetedLimit? {
        let (ofBucket, ofAccount) = (owner.limitWithoutRoom.take(), accountBatcher.limitWithoutRoom.take())
        return ofBucket ?? ofAccount
    }

    /// The random number of this node's disk.
    public var disk: UInt64 { raft.ownMember.disk }

    /// Whether this node waits for a new cluster to be formed.
    public var isForming: Bool { formation != nil }

    /// Why this node cannot decide for every key, for an operator; nil if it can.
    ///
    /// During a failover or a handover, requests only wait. All nodes go through it together, so a load balancer must
    /// not eject them for that.
    public func notReadyReason(now: ClockTime) -> String? {
        if let damage { return damage }
        if isRemoved {
            return
                "this node was removed from the cluster: stop it. To use the machine again, delete the data folder and add "
                + "the node with 'millrace member add'"
        }
        if let formation { return formation.obstacle(at: ticks) }
        if stalledTime > NodeRuntime.maximumStall {
            return "this node's log has made no progress for \(stalledTime / 1_000_000_000) s: the disk may be slow"
        }
        let patience: UInt64 = wasReady ? configuration.timing.ticks(configuration.timing.requestTimeout) : 0
        if raft.leader == nil, ticks >= leaderChangedAt + patience {
            return "no leader is known: a majority of the nodes must be up and reach each other"
        }
        if state.genesis == nil { return "the cluster has not been formed yet" }
        if state.awaitsSwitch { return "the log has yet to switch to the format of this release" }
        // Whoever restarts nodes one by one must wait here, or a second lost disk would end the cluster.
        if raft.isReplacingDisk { return "this node has a new disk and does not vote yet: keep the others running" }
        var (ownerless, isolated): (Int, Int) = (0, 0)
        for range in RangeID.all {
            let isIsolated: Bool = holder.isIsolated(range, now: now)
            if state.owner(of: range) == nil, isIsolated || !wasReady { ownerless += 1 }
            if isIsolated { isolated += 1 }
        }
        if ownerless > 0 { return "\(ownerless) of \(RangeID.count) key ranges have no owner yet" }
        if isolated > 0 { return "the owners of \(isolated) key ranges do not answer" }
        if !holder.reachesLog(now: now) { return "the log does not answer the calls of this node" }
        return leftovers.batches.isEmpty ? nil : "this node has yet to return the tokens that it held when it stopped"
    }
}
