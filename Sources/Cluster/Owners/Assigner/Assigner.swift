public import MillraceBasics
public import MillraceClusterState
public import MillraceLimiterCore

/// Runs on the leader. It tracks which nodes are alive and gives every range an owner, moving as few ranges as possible
/// (docs/internals/owners.md, "Changes of the owner").
///
/// Time is counted in the leader's own ticks. So a leader that is new, or was paused, does not suspect anybody yet.
///
/// A node gives up a range only when the leader asks for it. A stopping node that released its ranges unasked could get
/// some back just before it ends, or have a slow release treated as a failure. Both would cost as much as a crash. So
/// it says that it is about to stop, and serves for one more heartbeat. Ranges count as served while they are being
/// released.
///
/// This is the way from an `assign` entry to the first admission. `Assigner.tick` decides who gets a range, and
/// `Leadership.lead` proposes it. After the commit, `NodeRuntime.apply` runs at every node. `ReplicatedState.apply`
/// notes the new owner, `Holder.applied` sends requests for the range there from now on, and `Owner.applied` checks
/// whether this process is the new owner. If it is, `Owner.takeOver` starts a tenure. It grants nothing yet: requests
/// wait, and `Owner.flush` calls `Owner.proposeCovers`, which asks the log for a first cover. When this second entry is
/// committed, `Owner.applied` marks the tenure as covered, and `Owner.serveWaiting` decides the requests that have
/// waited.
public struct Assigner: Sendable {
    struct Member: Sendable {
        var status: NodeStatus?
        var lastHeard: UInt64
        /// The tick at which it was last up to date.
        var caughtUpAt: UInt64
        /// The tick at which it was last seen to come back from a silence, or to lag.
        var returnedAt: UInt64?
        /// The tick at which its process first said that it is about to stop.
        var drainsSince: UInt64?
    }

    /// Which node serves which ranges, as far as the leader can see. It stays valid until a log entry or a status
    /// changes it.
    private struct Division: Sendable {
        var applied: LogIndex
        var candidates: [Candidate]
        /// The number of ranges that each of them serves.
        var served: [Int]
        /// The ranges that nobody serves.
        var orphans: [RangeID]
    }

    struct Pending: Sendable {
        var replaces: UInt64
        var since: UInt64
    }

    /// How long a node may be silent or behind, in ticks.
    let detection: UInt64
    private let node: NodeID
    /// The nodes that may own ranges, in ascending order.
    private var voters: [NodeID] = []
    private var tick: UInt64 = 0
    private var term: Term = 0
    private var leaderSince: UInt64 = 0
    private var members = VoterMap<Member>()
    private var pending: [RangeID: Pending] = [:]
    /// Recent commit indexes with their ticks, oldest first, to tell which nodes lag.
    private var commits: [(tick: UInt64, commit: LogIndex)] = []
    private var lastDivision: Division?
    /// The voters that are leaving the cluster while others stay. The leader asks for their ranges as it does with
    /// draining nodes, but the change may still be cancelled.
    private var leaving: [NodeID] = []
    /// The nodes whose processes have just ended, and how many more ticks to remember that. After that, their silence
    /// marks them as dead.
    private var ended: [(node: NodeID, ticks: UInt64)] = []
    /// Whether the nodes that are about to stop will leave no majority behind. Then the others could not give their
    /// ranges back later, so they do it now.
    private var isClosing = false
    private var settledSince: UInt64 = 0
    private var lastHandOver: UInt64 = 0
    private var soleOwner: SoleOwner

    /// How long other nodes get ranges first after a node's silence or lag, in detection times.
    static let detectionsUntilSteady: UInt64 = 5
    /// The maximum number of ranges that one owner gives up at a time to balance the load.
    static let maximumMoves = 4

    /// A node that has nearly all misses gets all ranges, if it has at least `minimumMisses` a second.
    public init(node: NodeID, detectionTicks: Int, minimumMisses: UInt32) {
        self.node = node
        detection = UInt64(max(1, detectionTicks))
        soleOwner = SoleOwner(minimumMisses: minimumMisses, detectionTicks: detection)
    }

    /// The leader's plan: the assignments to propose, and the owners to ask for a handover.
    public struct Plan: Sendable {
        public var assignments: [Assignment] = []
        public var handOvers: [(to: NodeID, range: RangeID, epoch: UInt64)] = []
        /// The processes that are about to stop, and need not wait for others.
        public var mayStop: [NodeProcessID] = []
    }

    /// Takes the status of a follower, or of this node itself.
    public mutating func heard(_ status: NodeStatus, from node: NodeID) {
        guard var member = members[node] else { return }
        ended.removeAll { $0.node == node }
        let lags = member.status != nil && member.caughtUpAt + detection <= tick
        if member.lastHeard + detection <= tick || lags { member.returnedAt = tick }
        // This is its first status, or the first after a silence: its lag is measured from now on.
        if member.status == nil || member.lastHeard + detection <= tick { member.caughtUpAt = tick }
        // A process that is about to stop does not change its mind. An older status that arrives late changes nothing.
        let wasDraining = member.status.map { $0.isDraining && $0.incarnation == status.incarnation } ?? false
        member.status = status
        if wasDraining { member.status?.isDraining = true }
        if !wasDraining { member.drainsSince = status.isDraining ? tick : nil }
        member.lastHeard = tick
        // A node is up to date if it has applied what was known to be committed one detection time ago.
        if status.applied >= (commits.first?.commit ?? 0) { member.caughtUpAt = tick }
        members[node] = member
    }

    /// Records that the process of a node has ended. The node counts as dead until it is heard from again.
    public mutating func processEnded(of node: NodeID) {
        ended.removeAll { $0.node == node }
        ended.append((node, detection * 2))
    }

    private mutating func forgetEnded() {
        for i in ended.indices { ended[i].ticks -= 1 }
        ended.removeAll { $0.ticks == 0 }
    }

    /// Counts a tick of the leader and returns its plan. Ranges go to `voters`, in ascending order.
    public mutating func tick(
        term: Term, commit: LogIndex, voters: [NodeID], state: borrowing ReplicatedState
    ) -> Plan {
        tick += 1
        forgetEnded()
        follow(voters)
        if term != self.term {
            self.term = term
            leaderSince = tick
            settledSince = tick
            commits = []
            pending = [:]
            members = VoterMap()
            soleOwner.forget()
        }
        for voter in voters where members[voter] == nil {
            members[voter] = Member(status: nil, lastHeard: tick, caughtUpAt: tick)
        }
        noteLeaving(wanted: state.members)
        let stopping = voters.count { members[$0]?.drainsSince != nil && isAlive($0) }
        isClosing = stopping > 0 && voters.count(where: isAlive) - stopping <= voters.count / 2
        commits.append((tick, commit))
        while commits.count > 1, commits[1].tick + detection / 2 <= tick { commits.removeFirst() }
        guard state.genesis != nil, !state.awaitsSwitch else { return Plan() }
        return plan(state: state)
    }

    /// Handles the members, which rarely change.
    private mutating func follow(_ voters: [NodeID]) {
        guard voters != self.voters else { return }
        for node in self.voters where !voters.contains(node) { members[node] = nil }
        self.voters = voters
    }

    private mutating func noteLeaving(wanted: ClusterMembers) {
        // Leaving nodes keep their ranges until a remaining voter can take them.
        let hasHeir = voters.contains { wanted[$0] != nil && isAlive($0) }
        leaving = hasHeir ? voters.filter { wanted[$0] == nil } : []
    }

    /// The last status of a voter to this leader.
    public func status(of node: NodeID) -> NodeStatus? { members[node]?.status }

    /// Whether all nodes that are leaving the cluster have given their ranges away, or are dead.
    public var canDismiss: Bool {
        leaving.allSatisfy { !isAlive($0) || members[$0]?.status?.served == 0 }
    }

    /// Counts a tick on a node that is not the leader, and clears the leader's state.
    public mutating func follow() {
        forgetEnded()
        term = 0
        members = VoterMap()
        pending = [:]
    }

    /// Whether a node is alive and keeps up, as far as the leader can see.
    public func isAlive(_ node: NodeID) -> Bool {
        guard let member = members[node], !hasEnded(node) else { return false }
        return member.lastHeard + detection > tick && member.caughtUpAt + detection > tick
    }

    /// Whether a node answers, but does not keep up with the log.
    private func isLagging(_ node: NodeID) -> Bool {
        members[node].map { $0.lastHeard + detection > tick && $0.caughtUpAt + detection <= tick } ?? false
    }

    private func hasEnded(_ node: NodeID) -> Bool { ended.contains { $0.node == node } }

    /// The incarnations of all voters that are alive; nil if some of them have not answered this leader yet.
    public var processes: Set<UInt64>? {
        let living = voters.filter { isAlive($0) }
        let statuses = living.compactMap { members[$0]?.status }
        return statuses.count == living.count ? Set(statuses.map(\.incarnation)) : nil
    }

    /// Whether there is a node that ranges can be given to.
    public var hasEligibleNode: Bool { voters.contains { isEligible($0) } }

    private func isEligible(_ node: NodeID) -> Bool {
        guard let status = members[node]?.status else { return false }
        return !isClosing && isAlive(node) && !status.isDraining && !status.isMeasuring && !leaving.contains(node)
    }

    /// Whether a node has had no recent outage. A node that keeps dropping out would pause its keys each time.
    private func isSteady(_ node: NodeID) -> Bool {
        guard let returnedAt = members[node]?.returnedAt else { return true }
        return tick >= returnedAt + detection * Assigner.detectionsUntilSteady
    }

    private mutating func plan(state: borrowing ReplicatedState) -> Plan {
        var plan = Plan()
        askDraining(state: state, into: &plan)
        plan.mayStop = stoppable(state: state)
        var load = VoterMap<Int>()
        for voter in voters where isEligible(voter) { load[voter] = 0 }
        guard !load.entries.isEmpty else { return plan }
        // If ranges were first assigned before all nodes had answered, they would move again at once. So wait for the
        // answers, up to the detection time.
        let everybody = voters.allSatisfy { members[$0]?.status != nil || hasEnded($0) }
        guard everybody || tick >= leaderSince + detection else { return plan }
        guard !awaitsOutage else { return plan }
        followMisses()
        let candidates = members.entries.map {
            Candidate(node: $0.key, isAlive: isAlive($0.key), status: $0.value.status)
        }
        if lastDivision?.applied != state.applied || lastDivision?.candidates != candidates {
            lastDivision = division(candidates, state: state)
        }
        let division = lastDivision!
        for (standing, served) in zip(candidates, division.served) { load[standing.node]? += served }
        if !division.orphans.isEmpty {
            settledSince = tick
            place(division.orphans, load: &load, state: state, into: &plan)
        }
        balance(load, state: state, into: &plan)
        return plan
    }

    /// Whether the log is about to learn how long an outage lasted. That may take every node that is alive.
    private var awaitsOutage: Bool {
        guard members.entries.contains(where: { $0.value.status?.isMeasuring == true && isAlive($0.key) }) else {
            return false
        }
        return !members.entries.contains { $0.value.status?.served ?? 0 != 0 && isAlive($0.key) }
    }

    private mutating func followMisses() {
        if let node = soleOwner.node, !isEligible(node) || !isSteady(node) { soleOwner.forget() }
        var busiest: (node: NodeID, misses: UInt32)?
        var total: UInt64 = 0
        for member in members.entries {
            guard let misses = member.value.status?.misses, misses > 0, isAlive(member.key) else { continue }
            total += UInt64(misses)
            if misses > busiest?.misses ?? 0, isEligible(member.key), isSteady(member.key) {
                busiest = (member.key, misses)
            }
        }
        soleOwner.tick(tick, busiest: busiest, total: total)
    }

    private func division(_ candidates: [Candidate], state: borrowing ReplicatedState) -> Division {
        var division = Division(
            applied: state.applied, candidates: candidates, served: candidates.map { _ in 0 }, orphans: [])
        for range in RangeID.all {
            if let owner = state.owner(of: range),
                let at = candidates.firstIndex(where: { $0.node == owner.node }),
                candidates[at].serves(range, of: owner, epoch: state.epoch(of: range))
            {
                division.served[at] += 1
            } else {
                division.orphans.append(range)
            }
        }
        return division
    }

    /// Gives an owner to each range that nobody serves.
    private mutating func place(
        _ orphans: [RangeID], load: inout VoterMap<Int>, state: borrowing ReplicatedState, into plan: inout Plan
    ) {
        // A restarted process has no anchors, so its axes would fall back to their last stamps. Its ranges go to nodes
        // that stayed up, and return later in a lossless handover. If no node stayed up, any node will do.
        var witnesses = load
        for range in orphans {
            guard let owner = state.owner(of: range) else { continue }
            if members[owner.node]?.status?.incarnation != owner.incarnation { witnesses[owner.node] = nil }
        }
        var loads = witnesses.entries.isEmpty ? load : witnesses
        if loads.entries.contains(where: { isSteady($0.key) }) {
            for node in voters where !isSteady(node) { loads[node] = nil }
        }
        pending = pending.filter { tick < $0.value.since + detection && state.epoch(of: $0.key) == $0.value.replaces }
        for range in orphans where pending[range] == nil {
            guard let target = heir(among: loads, lastOwner: state.owner(of: range)?.node),
                let incarnation = members[target]?.status?.incarnation
            else { continue }
            loads[target]! += 1
            load[target]! += 1
            let epoch = state.epoch(of: range)
            pending[range] = Pending(replaces: epoch, since: tick)
            plan.assignments.append(
                Assignment(range: range, replaces: epoch, node: target, incarnation: incarnation))
        }
    }

    /// The sole owner, or else the node with the fewest ranges. Ties go to the range's last owner, then to the lowest
    /// number.
    private func heir(among loads: VoterMap<Int>, lastOwner last: NodeID?) -> NodeID? {
        if let node = soleOwner.node, loads[node] != nil { return node }
        return loads.entries.min { a, b in
            (a.value, a.key == last ? 0 : 1, a.key) < (b.value, b.key == last ? 0 : 1, b.key)
        }?.key
    }

    /// How the leader sees a node.
    private struct Candidate: Equatable {
        var node: NodeID
        var isAlive: Bool
        var status: NodeStatus?

        /// Whether it serves a range that was assigned to `owner`, as far as the leader can see.
        func serves(_ range: RangeID, of owner: NodeProcessID, epoch: UInt64) -> Bool {
            guard isAlive else { return false }
            guard let status else { return true }
            if status.incarnation != owner.incarnation { return false }
            // A node that has applied the assignment and does not serve the range has given it up.
            return status.applied < epoch || status.served & range.bit != 0
        }
    }

    /// Asks nodes that are about to stop for their ranges. They do not give them back unasked: a leader that does not
    /// know yet that they are draining would assign the returned ranges, perhaps to the same node.
    private func askDraining(state: borrowing ReplicatedState, into plan: inout Plan) {
        for member in members.entries {
            let node = member.key
            guard let status = member.value.status, isClosing || status.isDraining || leaving.contains(node) else {
                continue
            }
            for range in RangeMask(status.served) where state.owner(of: range)?.node == node {
                plan.handOvers.append((node, range, state.epoch(of: range)))
            }
        }
    }

    /// The draining processes, once all of them have given their ranges back. A release needs a majority, so none may
    /// stop before. Each waits two heartbeats, in which the leader hears of others that are stopped with it.
    private func stoppable(state: borrowing ReplicatedState) -> [NodeProcessID] {
        let draining = members.entries.filter { $0.value.drainsSince != nil && isAlive($0.key) }
        guard !draining.isEmpty else { return [] }
        guard draining.allSatisfy({ tick >= $0.value.drainsSince! + detection / 4 }) else { return [] }
        for member in isClosing ? members.entries.filter({ isAlive($0.key) }) : draining {
            guard let status = member.value.status, status.served == 0 else { return [] }
            let processID = NodeProcessID(node: member.key, incarnation: status.incarnation)
            if RangeID.all.contains(where: { state.owner(of: $0) == processID }) { return [] }
        }
        return draining.map { NodeProcessID(node: $0.key, incarnation: $0.value.status!.incarnation) }
    }

    /// When all ranges have been served for a while, asks for a few of those that another node should have.
    private mutating func balance(_ load: VoterMap<Int>, state: borrowing ReplicatedState, into plan: inout Plan) {
        guard plan.assignments.isEmpty, tick >= settledSince + detection, tick >= lastHandOver + detection / 4
        else { return }
        // A node that lags would learn late where a range has gone, and could not serve its callers until then.
        guard !voters.contains(where: isLagging) else { return }
        for (node, count) in surplus(of: load) {
            lastHandOver = tick
            var left = min(Assigner.maximumMoves, count)
            for range in RangeID.all where left > 0 && state.owner(of: range)?.node == node {
                plan.handOvers.append((node, range, state.epoch(of: range)))
                left -= 1
            }
        }
    }

    /// The nodes that should give up ranges, and how many. Without a sole owner, the most loaded node gives some up, so
    /// that a node that has rejoined gets its share.
    private func surplus(of load: VoterMap<Int>) -> [(node: NodeID, count: Int)] {
        if let node = soleOwner.node {
            // It gets more ranges only while its load lasts.
            guard soleOwner.confirmedAt == tick else { return [] }
            return load.entries.filter { $0.key != node && $0.value > 0 }.map { ($0.key, $0.value) }
        }
        guard !soleOwner.hasCandidate, let busiest = load.entries.max(by: { ($0.value, $0.key) < ($1.value, $1.key) }),
            let idlest = load.entries.filter({ isSteady($0.key) }).min(by: {
                ($0.value, $0.key) < ($1.value, $1.key)
            }), busiest.value - idlest.value >= 2
        else { return [] }
        return [(busiest.key, (busiest.value - idlest.value) / 2)]
    }
}

/// A value for some of the voters. There are so few that a linear search is fastest.
private struct VoterMap<Value: Sendable>: Sendable {
    struct Entry {
        let key: NodeID
        var value: Value
    }

    private(set) var entries: [Entry] = []

    /// It runs many times in each tick, and a range's iterator is slow in a debug build.
    private func index(of voter: NodeID) -> Int? {
        var at: Int = 0
        while at < entries.count, entries[at].key != voter { at += 1 }
        return at < entries.count ? at : nil
    }

    subscript(voter: NodeID) -> Value? {
        get { index(of: voter).map { entries[$0].value } }
        set {
            switch (index(of: voter), newValue) {
            case (let at?, let value?): entries[at].value = value
            case (let at?, nil): entries.remove(at: at)
            case (nil, let value?): entries.append(Entry(key: voter, value: value))
            case (nil, nil): break
            }
        }
    }
}
