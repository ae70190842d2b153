package import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import Raft
import WriteAheadLog

/// Starts, kills and pauses processes, and replaces their disks.
extension SimulatedCluster {
    /// Starts a new process on a machine whose process is dead.
    package func start(_ i: Int) {
        precondition(nodes[i].process == nil, "node \(i + 1) is up")
        let restored: PersistedState
        do {
            restored = try nodes[i].disk.open(node: i, folder: draws.next(.process, i))
        } catch {
            return refusesToStart(i, error)
        }
        if marks[.majorityJumped] > 0 { hasStartedSinceJump = true }
        let incarnation = nextIncarnation
        nextIncarnation += 1
        var configuration = NodeConfiguration(
            node: NodeID(UInt32(i + 1)), address: address(of: i), incarnation: incarnation,
            seed: draws.next(.process, i), genesis: genesis, timing: timing)
        configuration.founders = (0..<options.nodes).map { NodeID(UInt32($0 + 1)) }
        options.configure(&configuration)
        let store = TableStore(capacity: options.conditions.tableCapacity)
        do {
            var runtime = try NodeRuntime(
                configuration, restored: restored, store: store, now: nodes[i].clock(at: time))
            resume(&runtime, at: i)
            runtime.traceAdmissions()
            runtime.limitCommands(toBounds: options.conditions.boundsPerCommand)
            nodes[i].process = SimulatedNode.Process(runtime: runtime, store: store, incarnation: incarnation)
        } catch {
            preconditionFailure("node \(i + 1) does not start: \(error)")
        }
        // A restart that was under way may bring back a node that was meant to stay dead.
        (nodes[i].pausedUntil, nodes[i].isLost) = (0, false)
        nodes[i].starts += 1
        trace.note("start", at: time, node: i, [("incarnation", .int(Int64(nodes[i].starts)))])
        for invariant in invariants { invariant.started(i, self) }
        push(.tick(node: i, incarnation: incarnation), at: time + draws.within(0...timing.tick, .tick, i))
        act(i) { _, _ in }
        // The invariants must see what was on the disk, even if the first event changes nothing.
        for invariant in ofActions { invariant.acted(i, self) }
    }

    /// Where the other nodes reach a machine. The simulated network needs no addresses, but the log names them.
    package func address(of i: Int) -> Address { Address(host: "machine-\(i + 1)", port: 7100 + nodes[i].moves) }

    /// A write failed. The process ends, and is restarted until the disk works again.
    func diskRefused(_ i: Int) {
        trace.note("refused", at: time, node: i, [("what", .text("the disk refuses to write"))])
        marks.reach(.diskRefused)
        crash(i, restartingAfter: 100_000_000, parts: 0)
    }

    /// A sync fails, so the process ends. If the disk has files, the machine keeps running with the write in its cache.
    package func failSync(_ i: Int, restartingAfter delay: Int64) {
        crash(i, restartingAfter: delay, parts: nodes[i].disk.files == nil ? 0 : 3)
        nodes[i].disk.files?.failSync()
    }

    /// The log cannot be opened. A real process would exit with 74 or 79.
    private func refusesToStart(_ i: Int, _ error: WALError) {
        trace.note("refused", at: time, node: i, [("what", .text("does not start"))])
        switch error {
        case .corrupted(let damage):
            marks.reach(.damageFound)
            nodes[i].refusesToStart = true
            if !nodes[i].isDamaged {
                failures.append("node \(i + 1) refuses a disk that nothing was done to: \(damage)")
            }
        case .disk:
            after(100_000_000) { if $0.nodes[i].process == nil { $0.start(i) } }
        case .identity, .entryTooLarge, .queueFull:
            failures.append("node \(i + 1) does not start: \(error)")
        }
    }

    /// Gives a machine without a process another disk: an empty one, or an older copy.
    package func replaceDisk(_ i: Int, with copy: SimulatedDisk? = nil) {
        precondition(nodes[i].process == nil, "node \(i + 1) is up")
        let number = nodes[i].disk.durable.hardState.disk
        if copy == nil { lostDisks[number] = nodes[i].disk } else { overwrittenLogs[number] = nodes[i].disk.lastIndex }
        if let copy { nodes[i].disk = copy } else { nodes[i].disk.wipe() }
        nodes[i].refusesToStart = false
        nodes[i].isDamaged = false
        for invariant in invariants { invariant.replacedDisk(i, self) }
        trace.note("disk", at: time, node: i, [("what", .text(copy == nil ? "an empty disk" : "an older copy"))])
    }

    /// Whether a living node knows that this node votes with the disk that it has now.
    package func isKnownVoter(_ i: Int) -> Bool {
        let member = Member(id: NodeID(UInt32(i + 1)), disk: nodes[i].disk.durable.hardState.disk)
        return living.contains { nodes[$0].process!.runtime.committedMembership.voters.contains(member) }
    }

    /// Whether the cluster can lose this disk: the log names the disks of all others as voters, so those still have
    /// what they have promised.
    package func canLoseDisk(of i: Int) -> Bool {
        guard let leader, let members = nodes[leader].process?.runtime.committedMembership, !members.isJoint,
            members.wanted == nil, members.learners.isEmpty, view(leader).members.all.count == nodes.count
        else { return false }
        if marks[.memberLeft] > 0, isBehindInTerm(leader) { return false }
        return nodes.indices.allSatisfy { other in
            other == i
                || !nodes[other].isDamaged
                    && members.voters.contains {
                        $0.id == NodeID(UInt32(other + 1)) && $0.disk == nodes[other].disk.durable.hardState.disk
                    }
        }
    }

    /// Whether any disk has a later term than this leader. A leader that was paused may not know that a later one has
    /// removed members.
    private func isBehindInTerm(_ leader: Int) -> Bool {
        let term = nodes[leader].process!.vitals.term
        return nodes.indices.contains { nodes[$0].disk.durable.hardState.term > term }
    }

    /// Whether the node runs on an older copy of its disk that still has the disk's number. It loses its vote as soon
    /// as the leader notices.
    package func hasOlderCopy(_ i: Int) -> Bool {
        nodes[i].disk.lastIndex < overwrittenLogs[nodes[i].disk.durable.hardState.disk, default: 0]
    }

    /// Whether the cluster has shrunk to this node and one other, and both have the disks that the log names. Nothing
    /// is committed without either of them.
    package func isOneOfTwoVoters(_ i: Int) -> Bool {
        guard let leader, let process = nodes[leader].process, view(leader).members.all.count == 2,
            !isBehindInTerm(leader)
        else { return false }
        let members = process.runtime.committedMembership
        return members == process.runtime.membership && members == Membership(voters: members.voters)
            && members.voters.count == 2 && members.contains(NodeID(UInt32(i + 1)))
            && members.voters.allSatisfy { nodes[Int($0.id.rawValue) - 1].disk.durable.hardState.disk == $0.disk }
    }

    /// Whether all other nodes are up, connected, and have the whole log on their disks. Only then may a node get an
    /// older copy of its disk, since nothing distinguishes such a copy from the current disk.
    package func isWell(without i: Int) -> Bool {
        guard let leader, leader != i, network.isWhole else { return false }
        let (term, last) = (nodes[leader].process!.vitals.term, nodes[leader].process!.vitals.lastIndex)
        return nodes.indices.allSatisfy { other in
            guard other != i else { return true }
            guard let process = nodes[other].process, nodes[other].pausedUntil <= time, !nodes[other].isCutFromLog
            else {
                return false
            }
            let disk = nodes[other].disk.durable
            return process.vitals.term == term && process.vitals.lastIndex == last
                && (disk.entries.last?.index ?? disk.snapshot?.index ?? 0) == last
        }
    }

    /// Kills the process. The first `parts` parts of its unsynced writes are on the disk. With 3, only the process dies
    /// and not the machine, so the disk has everything that it had begun to write.
    package func crash(_ i: Int, parts: Int? = nil) {
        guard let process = nodes[i].process else { return }
        if process.runtime.coversInFlight > 0 { marks.reach(.crashWithCoversInFlight) }
        if process.runtime.waitingAtOwner > 0 { marks.reach(.crashWithWaitersAtOwner) }
        if process.vitals.role == .leader { marks.reach(.crashOfLeader) }
        nodes[i].process = nil
        if nodes[i].disk.isBusy { marks.reach(.crashDuringWrite) }
        let parts = parts ?? draws.below(4, .crash, i)
        let survives = { self.draws.chance(permille: 500, .crash, i) }
        if nodes[i].disk.crash(parts < 3 ? .parts(parts) : .processOnly, survives: survives) { marks.reach(.tornWrite) }
        trace.note("crash", at: time, node: i)
        // Its callers have lost their connections.
        asked = asked.filter { $0.value.incarnation != process.incarnation }
        // If only the process has died, its machine refuses new connections.
        nodes[i].isSilent = parts != 3
        guard parts == 3 else { return reboot(i) }
        process.connections.reset()
        for other in living where !network.isCut(from: i, to: other) && !network.isCut(from: other, to: i) {
            tell(other, thatProcessEnded: i)
        }
    }

    /// Stops processes as SIGTERM does: each drains, and ends when it has drained or after ``drainingTime``. Then
    /// `ended` is called with its node. The caller has to run the cluster meanwhile.
    package func stop(_ stopping: [Int], ended: @escaping (SimulatedCluster, Int) -> Void = { _, _ in }) {
        for i in stopping {
            guard let process = nodes[i].process, nodes[i].pausedUntil <= time else { continue }
            process.lastTurn = min(process.lastTurn, nodes[i].clock(at: time) + Decision.shortWait)
            act(i) { runtime, _ in runtime.drain(lastTurn: process.lastTurn) }
            end(process, at: i, by: time + SimulatedCluster.drainingTime, ended)
        }
    }

    /// How long a process that stops waits for its ranges to be taken, in nanoseconds.
    package static let drainingTime: Int64 = 2_500_000_000

    private func end(
        _ process: SimulatedNode.Process, at i: Int, by deadline: Int64,
        _ ended: @escaping (SimulatedCluster, Int) -> Void
    ) {
        after(10_000_000) { cluster in
            guard cluster.nodes[i].process === process else { return }
            let hasDrained = process.runtime.hasDrained
            guard hasDrained || cluster.time >= deadline else {
                return cluster.end(process, at: i, by: deadline, ended)
            }
            cluster.marks.reach(hasDrained ? .cleanStop : .lateStop)
            cluster.saveAxesAtStop(of: i, process)
            cluster.crash(i, parts: 3)
            ended(cluster, i)
        }
    }

    /// Tells a node a moment later that another one's process has ended. That may be wrong: a firewall refuses
    /// connections, too.
    package func tell(_ i: Int, thatProcessEnded other: Int) {
        after(draws.within(200_000...30_000_000, .endings, i)) { cluster in
            guard cluster.nodes[i].process != nil, cluster.nodes[i].pausedUntil <= cluster.time else { return }
            cluster.marks.reach(cluster.nodes[other].process == nil ? .endingNoticed : .endingImagined)
            cluster.act(i) { runtime, _ in runtime.processEnded(of: NodeID(UInt32(other + 1))) }
        }
    }

    package func crash(_ i: Int, restartingAfter delay: Int64, parts: Int? = nil) {
        crash(i, parts: parts)
        after(delay) { if $0.nodes[i].process == nil, !$0.nodes[i].refusesToStart { $0.start(i) } }
    }

    /// Pauses the process for `duration`. Its clock keeps running.
    package func pause(_ i: Int, for duration: Int64) {
        nodes[i].pausedUntil = max(nodes[i].pausedUntil, time + duration)
        trace.note("pause", at: time, node: i, [("for", .int(duration))])
        let incarnation: UInt64? = nodes[i].process?.incarnation
        after(duration) { cluster in
            guard let process = cluster.nodes[i].process, process.incarnation == incarnation else { return }
            process.runtime.resume(after: duration, now: cluster.nodes[i].clock(at: cluster.time))
        }
    }

    /// All links work again at their usual speed, and no node is cut off from the log.
    package func heal() {
        network.join()
        forgetAwaited()
        for node in nodes {
            node.lag = 0
            node.isCutFromLog = false
            node.extraDelay = 0
            node.extraSync = 0
            node.stall = 0
            node.lossPermille = 0
        }
        trace.note("heal", at: time)
    }
}
