import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import Raft

extension SimulatedCluster {
    /// Applies one fault now. Its target must be a node or the leader.
    package func inject(_ fault: Fault, number: Int = 0) {
        var schedule = Schedule(
            seed: seed, profile: Profile.calm.rawValue, nodes: nodes.count, faultTime: fault.duration,
            conditions: options.conditions, workload: Workload(name: "", rules: [], loads: []))
        schedule.faults = [fault]
        Injector.inject(fault, number, self, schedule)
    }
}

/// Applies the faults of a schedule to a cluster.
enum Injector {
    static func inject(
        _ fault: Fault, _ number: Int, _ cluster: SimulatedCluster, _ schedule: Schedule, waited: Int64 = 0
    ) {
        if fault.target == .writing, waited < 500_000_000,
            !cluster.living.contains(where: { cluster.nodes[$0].disk.isBusy })
        {
            let step: Int64 = 100_000
            cluster.after(step) { inject(fault, number, $0, schedule, waited: waited + step) }
            return
        }
        switch fault.target {
        case .elected: cluster.atNext(.elected) { inject(fault, number, at: $1, $0, schedule) }
        case .voting: cluster.atNext(.voting) { inject(fault, number, at: $1, $0, schedule) }
        case .committing: cluster.atNext(.committing) { inject(fault, number, at: $1, $0, schedule) }
        case .group(let nodes, _) where !fault.kind.ignoresTarget:
            for node in nodes { inject(fault, number, at: node, cluster, schedule) }
        case .node, .group, .leader, .writing, .owner:
            inject(fault, number, at: target(fault.target, cluster, schedule), cluster, schedule)
        }
    }

    private static func inject(
        _ fault: Fault, _ number: Int, at node: Int, _ cluster: SimulatedCluster, _ schedule: Schedule
    ) {
        // A saved schedule leaves out the values that a fault ignores, so the hash must not depend on them.
        cluster.trace.note(
            "fault", at: cluster.time, node: fault.kind.ignoresTarget ? 0 : node, [("number", .int(Int64(number)))],
            details: [("what", .text(fault.text))])
        let isUp = cluster.nodes[node].process != nil && cluster.nodes[node].pausedUntil <= cluster.time
        switch fault.kind {
        case .crash: cluster.crash(node, restartingAfter: fault.duration, parts: Int(fault.amount))
        case .failedSync: cluster.failSync(node, restartingAfter: fault.duration)
        case .crashEverybody: crashEverybody(fault, cluster)
        case .stop: stop([node], for: fault, cluster)
        case .stopEverybody: stop(cluster.living, for: fault, cluster)
        case .pause: cluster.pause(node, for: fault.duration)
        case .isolate, .split, .oneWay: cut(links(of: fault, at: node, cluster), for: fault, cluster)
        case .cutFromLog: set(\.isCutFromLog, to: true, then: false, at: node, for: fault.duration, cluster)
        case .loss: set(\.lossPermille, to: Int(fault.amount), then: 0, at: node, for: fault.duration, cluster)
        case .slowLinks:
            cluster.nodes[node].delayedWith = if case .group(let nodes, _) = fault.target { nodes } else { [] }
            set(\.extraDelay, to: fault.amount, then: 0, at: node, for: fault.duration, cluster)
        case .slowDisk: set(\.extraSync, to: fault.amount, then: 0, at: node, for: fault.duration, cluster)
        case .stall: set(\.stall, to: fault.amount, then: 0, at: node, for: fault.duration, cluster)
        case .lag: set(\.lag, to: fault.amount, then: 0, at: node, for: fault.duration, cluster)
        case .storm: storm(fault, cluster)
        case .fullDisk:
            cluster.nodes[node].disk.setFull(true)
            cluster.after(fault.duration) { $0.nodes[node].disk.setFull(false) }
        case .rot, .misdirect: damageDisk(fault, at: node, cluster)
        case .wipe, .oldDisk: exchangeDisk(fault, at: node, cluster)
        case .leave: leave(fault, from: node, cluster)
        case .unmount: unmount(fault, from: node, cluster)
        case .move:
            cluster.nodes[node].moves += 1
            if isUp { cluster.crash(node, restartingAfter: fault.duration) }
        case .clientCrash: crashClients(fault, cluster)
        case .clientPause: for i in clients(fault, cluster) { cluster.pauseClient(i, for: fault.duration) }
        case .forge:
            cluster.forge(Int(fault.amount), to: node, keys: schedule.workload.loads.map { ($0.rule, $0.key(0)) })
        case .lie: cluster.nodes[node].disk.lie()
        case .drift: cluster.nodes[node].setDrift(fault.amount, at: cluster.time)
        case .step:
            cluster.nodes[node].step(by: fault.amount)
            // Other nodes may refuse what such a node says, for example an axis below zero.
            cluster.toleratesRefusals = true
        case .wallJump, .wallJumpOfMajority: jumpWallClocks(fault, from: node, cluster)
        case .changeRule: changeRule(fault, isUp ? node : nil, cluster, schedule)
        case .replaceRule: replaceRule(fault, isUp ? node : nil, cluster, schedule)
        case .suspend, .leap, .distrust, .drain, .campaign, .stand:
            if isUp { injectIntoProcess(fault, at: node, cluster) } else { skip(cluster) }
        }
    }

    /// Tells readers of the trace that the last fault does not happen, because the cluster is in no state for it.
    private static func skip(_ cluster: SimulatedCluster) { cluster.trace.annotate("skipped", at: cluster.time, []) }

    /// Applies a fault that needs a running process.
    private static func injectIntoProcess(_ fault: Fault, at node: Int, _ cluster: SimulatedCluster) {
        switch fault.kind {
        case .suspend: suspend(node, for: fault.duration, cluster)
        case .leap:
            cluster.nodes[node].step(by: fault.amount)
            cluster.distrustClock(of: node)
        case .distrust: cluster.distrustClock(of: node)
        case .drain:
            cluster.act(node) { runtime, _ in runtime.drain() }
            cluster.marks.reach(.handOver)
            cluster.after(300_000_000) { $0.crash(node, restartingAfter: fault.duration) }
        case .campaign: cluster.act(node) { runtime, _ in runtime.campaign() }
        case .stand: cluster.act(node) { runtime, _ in runtime.stand() }
        default: preconditionFailure("\(fault.kind) does not need a process")
        }
    }

    /// Ends all faults except pauses, which end by themselves, and restarts the crashed nodes.
    ///
    /// Nodes that are `lost` stay dead. The others are a majority, which is all that a cluster needs.
    static func heal(_ cluster: SimulatedCluster, lost: [Int] = []) {
        cluster.heal()
        cluster.network.lossPermille = 0
        cluster.network.duplicatePermille = 0
        cluster.network.latePermille = 0
        // Nodes may stay dead only if the others are a majority that still remembers its promises. If some have left,
        // the current voters are unknown.
        let isWhole =
            cluster.marks[.memberLeft] == 0
            && cluster.nodes.indices.allSatisfy {
                !cluster.nodes[$0].isDamaged && cluster.isKnownVoter($0) && !cluster.hasOlderCopy($0)
            }
        for i in cluster.nodes.indices {
            cluster.nodes[i].disk.setFull(false)
            if isWhole, lost.contains(i) {
                if cluster.nodes[i].process != nil { cluster.crash(i) }
                cluster.nodes[i].isLost = true
            } else if cluster.nodes[i].process == nil, !cluster.nodes[i].refusesToStart {
                cluster.start(i)
            }
        }
        for i in cluster.nodes.indices where cluster.nodes[i].refusesToStart {
            // Follow operations.md: wait until the other nodes are healthy, then start with an empty folder.
            _ = cluster.run(atMost: 6_000_000_000) { $0.isWell(without: i) }
            // A fault that was still under way may have replaced the disk in the meantime.
            guard cluster.nodes[i].process == nil else { continue }
            cluster.replaceDisk(i)
            cluster.start(i)
            cluster.run(for: 1_000_000_000)
        }
    }

    /// Replaces a disk as soon as that is allowed. If that takes too long, the old disk stays.
    private static func replaceDisk(
        of node: Int, with copy: SimulatedDisk?, after delay: Int64, tries: Int = 20, _ cluster: SimulatedCluster
    ) {
        cluster.after(delay) { cluster in
            guard cluster.nodes[node].process == nil else { return }
            // An older copy counts as a lost disk as soon as the leader notices it.
            if cluster.canLoseDisk(of: node), copy == nil || cluster.isWell(without: node) {
                cluster.replaceDisk(node, with: copy)
                cluster.marks.reach(.diskReplaced)
                cluster.start(node)
            } else if tries > 0 {
                replaceDisk(of: node, with: copy, after: 100_000_000, tries: tries - 1, cluster)
            } else {
                cluster.start(node)
            }
        }
    }

    private static func target(_ target: Fault.Target, _ cluster: SimulatedCluster, _ schedule: Schedule) -> Int {
        switch target {
        case .node(let i): return i % cluster.nodes.count
        case .group(let nodes, _): return nodes[0]
        case .leader: return cluster.leader ?? 0
        case .voting, .elected, .committing: return cluster.leader ?? 0
        case .writing: return cluster.living.first { cluster.nodes[$0].disk.isBusy } ?? cluster.leader ?? 0
        case .owner(let load):
            let load = schedule.workload.loads[load % schedule.workload.loads.count]
            for i in cluster.living {
                guard let bucket = cluster.bucket(i, rule: load.rule, key: load.key(0)) else { continue }
                return cluster.owner(of: bucket.range) ?? i
            }
            return 0
        }
    }

    /// Picks as many random clients as the fault's amount.
    private static func clients(_ fault: Fault, _ cluster: SimulatedCluster) -> [Int] {
        guard !cluster.clients.isEmpty else { return [] }
        return (0..<fault.amount).map { _ in cluster.draws.below(cluster.clients.count, .crash, 1_000) }
    }

    // MARK: - Processes

    private static func crashEverybody(_ fault: Fault, _ cluster: SimulatedCluster) {
        for i in cluster.nodes.indices where cluster.nodes[i].process != nil {
            cluster.crash(
                i, restartingAfter: cluster.draws.within(0...max(0, fault.duration), .crash, i),
                parts: Int(fault.amount))
        }
    }

    private static func stop(_ nodes: [Int], for fault: Fault, _ cluster: SimulatedCluster) {
        cluster.stop(nodes) { cluster, i in
            if fault.amount == 1 { cluster.reboot(i) }
            let delay = fault.kind == .stop ? fault.duration : cluster.draws.within(0...fault.duration, .crash, i)
            cluster.after(delay) { cluster in
                let node = cluster.nodes[i]
                if node.process == nil, !node.refusesToStart, !node.isLost { cluster.start(i) }
            }
        }
    }

    private static func crashClients(_ fault: Fault, _ cluster: SimulatedCluster) {
        for i in clients(fault, cluster) where cluster.clients[i].process != nil {
            cluster.killClient(i)
            cluster.marks.reach(.clientCrash)
            cluster.after(fault.duration) { if $0.clients[i].process == nil { $0.startClient(i) } }
        }
    }

    /// Suspends the machine of a running process. Its clock stops.
    private static func suspend(_ node: Int, for duration: Int64, _ cluster: SimulatedCluster) {
        let incarnation = cluster.nodes[node].process?.incarnation
        cluster.pause(node, for: duration)
        // The driver checks its clocks before it handles pending events.
        cluster.after(duration) { cluster in
            // If a new process has started in the meantime, the machine is awake.
            guard cluster.nodes[node].process?.incarnation == incarnation else { return }
            cluster.nodes[node].step(by: -duration)
            cluster.nodes[node].pausedUntil = cluster.time
            cluster.distrustClock(of: node)
        }
    }

    private static func jumpWallClocks(_ fault: Fault, from node: Int, _ cluster: SimulatedCluster) {
        let count = cluster.nodes.count
        if fault.kind == .wallJumpOfMajority { cluster.marks.reach(.majorityJumped) }
        for offset in 0...(fault.kind == .wallJump ? 0 : count / 2) {
            let i = (node + offset) % count
            cluster.jumpWallClock(of: i, by: fault.amount)
            if fault.duration > 0 { cluster.after(fault.duration) { $0.jumpWallClock(of: i, by: -fault.amount) } }
        }
    }

    /// Changes a property of a node for some time.
    private static func set<Value>(
        _ property: ReferenceWritableKeyPath<SimulatedNode, Value>, to value: Value, then normal: Value, at node: Int,
        for duration: Int64, _ cluster: SimulatedCluster
    ) {
        cluster.nodes[node][keyPath: property] = value
        cluster.after(duration) { $0.nodes[node][keyPath: property] = normal }
    }

    // MARK: - The network

    /// The links that a fault cuts, each in one direction.
    private static func links(of fault: Fault, at node: Int, _ cluster: SimulatedCluster) -> [(Int, Int)] {
        let nodes = cluster.nodes.indices
        if fault.kind == .oneWay { return [(node, Int(fault.amount) % nodes.count)] }
        let first = fault.kind == .split ? nodes.filter { fault.amount & 1 << Int64($0) != 0 } : [node]
        let second = nodes.filter { !first.contains($0) }
        return first.flatMap { a in second.flatMap { [(a, $0), ($0, a)] } }
    }

    private static func cut(_ links: [(Int, Int)], for fault: Fault, _ cluster: SimulatedCluster) {
        for (from, to) in links {
            cluster.network.setCut(from: from, to: to, true)
            if cluster.draws.chance(permille: 250, .endings, to) { cluster.tell(to, thatProcessEnded: from) }
        }
        cluster.after(fault.duration) { cluster in
            for (from, to) in links { cluster.network.setCut(from: from, to: to, false) }
        }
    }

    private static func storm(_ fault: Fault, _ cluster: SimulatedCluster) {
        func add(_ amount: Int, to network: inout Network) {
            network.lossPermille += amount
            network.duplicatePermille += amount
            network.latePermille += amount
        }
        add(Int(fault.amount), to: &cluster.network)
        cluster.after(fault.duration) { add(-Int(fault.amount), to: &$0.network) }
    }

    // MARK: - Disks

    private static func damageDisk(_ fault: Fault, at node: Int, _ cluster: SimulatedCluster) {
        // With two lost disks, nothing is promised. A node that is about to leave counts as one.
        guard cluster.canLoseDisk(of: node), cluster.time > cluster.lastRemoval + 500_000_000 else {
            return skip(cluster)
        }
        cluster.nodes[node].isDamaged = true
        if fault.kind == .rot {
            cluster.nodes[node].disk.rot { cluster.draws.below($0, .disk, node) }
        } else {
            cluster.nodes[node].disk.misdirectNextWrite()
        }
    }

    /// Stops a node and replaces its disk with an empty one or an older copy.
    private static func exchangeDisk(_ fault: Fault, at node: Int, _ cluster: SimulatedCluster) {
        guard cluster.nodes[node].process != nil, cluster.nodes.allSatisfy({ !$0.isDamaged }) else {
            return skip(cluster)
        }
        let copy = fault.kind == .oldDisk ? cluster.nodes[node].disk.image() : nil
        let rest = fault.amount > 0 ? fault.amount : 500_000_000
        cluster.after(fault.kind == .oldDisk ? rest : 0) { cluster in
            guard cluster.nodes[node].process != nil else { return }
            cluster.crash(node)
            replaceDisk(of: node, with: copy, after: fault.duration, cluster)
        }
    }

    /// Takes the disks of a majority away for a while. No cluster may form without them, and nobody may be elected.
    private static func unmount(_ fault: Fault, from node: Int, _ cluster: SimulatedCluster) {
        let count = cluster.nodes.count
        let isOneOfTwo = cluster.isOneOfTwoVoters(node)
        guard isOneOfTwo || cluster.canLoseDisk(of: node),
            cluster.nodes.allSatisfy({ $0.process != nil && !$0.isDamaged })
        else { return skip(cluster) }
        cluster.marks.reach(.disksUnmounted)
        let disks = (0...(isOneOfTwo ? 0 : count / 2)).map { offset in
            let i = (node + offset) % count
            cluster.crash(i)
            return (node: i, disk: cluster.nodes[i].disk)
        }
        for (i, _) in disks {
            cluster.replaceDisk(i)
            cluster.start(i)
        }
        cluster.after(fault.duration) { cluster in
            for (i, disk) in disks {
                cluster.crash(i)
                cluster.replaceDisk(i, with: disk)
                cluster.nodes[i].disk.setFull(false)
            }
            for (i, _) in disks { cluster.start(i) }
        }
    }

    // MARK: - Members

    /// Removes nodes, and adds them again with empty disks.
    private static func leave(_ fault: Fault, from node: Int, _ cluster: SimulatedCluster) {
        guard let leader = cluster.leader, cluster.nodes[leader].pausedUntil <= cluster.time,
            cluster.canLoseDisk(of: node), cluster.nodes.allSatisfy({ !$0.isDamaged })
        else { return skip(cluster) }
        cluster.marks.reach(.memberLeft)
        cluster.lastRemoval = cluster.time
        let count = cluster.nodes.count
        let leaving = (0...min(Int64(count - 2), max(0, fault.amount))).map { (node + Int($0)) % count }
        cluster.act(leader) { runtime, _ in
            _ = runtime.change(members: leaving.map { .remove(NodeID(UInt32($0 + 1))) })
        }
        cluster.after(fault.duration) { cluster in for node in leaving { addAgain(node, cluster) } }
    }

    /// Adds a node whenever it is missing, until the end of the run, because a proposed removal can take effect at any
    /// time.
    private static func addAgain(_ node: Int, _ cluster: SimulatedCluster) {
        let id = NodeID(UInt32(node + 1))
        if let leader = cluster.leader, leader != node, cluster.nodes[leader].pausedUntil <= cluster.time {
            let runtime = cluster.nodes[leader].process!
            let isGone = !runtime.runtime.committedMembership.contains(id) && !runtime.runtime.membership.contains(id)
            if isGone, cluster.view(leader).members[id] == nil {
                cluster.marks.reach(.memberJoined)
                if cluster.nodes[node].process != nil { cluster.crash(node) }
                cluster.replaceDisk(node)
                cluster.start(node)
                let member = ClusterMember(node: id, address: cluster.address(of: node))
                cluster.act(leader) { runtime, _ in _ = runtime.change(members: [.add(member)]) }
            }
        }
        cluster.after(500_000_000) { addAgain(node, $0) }
    }

    // MARK: - Rules

    private static func changeRule(_ fault: Fault, _ node: Int?, _ cluster: SimulatedCluster, _ schedule: Schedule) {
        guard let node, let rule = changedRule(fault, schedule) else { return skip(cluster) }
        cluster.marks.reach(.ruleChange)
        cluster.act(node) { runtime, _ in _ = runtime.change(rules: [.put(rule)]) }
    }

    /// A rule of the workload, changed as the fault specifies; nil if that is not a valid rule.
    private static func changedRule(_ fault: Fault, _ schedule: Schedule) -> Rule? {
        let change = fault.alteration ?? Fault.Alteration(rule: 0)
        guard var terms = schedule.workload.rules.dropFirst(change.rule).first,
            let period = Int64(exactly: Int128(terms.period) * 1_000 / Int128(max(1, change.rate))),
            let burst = Int64(exactly: max(1, Int128(terms.burst) * Int128(fault.amount) / 1_000)),
            let limit = try? Limit(tokens: terms.tokens, per: period, burst: burst)
        else { return nil }
        terms.isExact = terms.isExact != change.togglesExact
        terms.delay = change.delay ?? terms.delay
        terms.reserveForCritical = terms.delay > 0 ? nil : change.reserve ?? terms.reserveForCritical
        guard change.isOverride else {
            (terms.period, terms.burst) = (period, burst)
            return try? terms.rule()
        }
        return try? terms.rule().overriding([
            Rule.Override(key: Workload.Load(terms.name, perSecond: 0).key(0), limit: limit)
        ])
    }

    private static func replaceRule(_ fault: Fault, _ node: Int?, _ cluster: SimulatedCluster, _ schedule: Schedule) {
        guard let node, let rule = changedRule(fault, schedule) else { return skip(cluster) }
        cluster.act(node) { runtime, _ in _ = runtime.change(rules: [.delete(rule.name)]) }
        cluster.after(fault.duration) { addAgain(rule, $0) }
    }

    /// Adds a rule whenever it is missing, until the end of the run, because a proposed deletion can take effect at any
    /// time.
    private static func addAgain(_ rule: Rule, _ cluster: SimulatedCluster) {
        if let leader = cluster.leader, cluster.nodes[leader].pausedUntil <= cluster.time,
            cluster.bucket(leader, rule: rule.name, key: "") == nil
        {
            cluster.marks.reach(.ruleReplaced)
            cluster.act(leader) { runtime, _ in _ = runtime.change(rules: [.put(rule)]) }
        }
        cluster.after(200_000_000) { addAgain(rule, $0) }
    }
}
