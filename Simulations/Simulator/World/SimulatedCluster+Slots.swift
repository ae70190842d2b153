import MillraceLimiterCore
import MillraceNodeRuntime
package import MillraceSlots
import Raft

/// Callers that work while they have a slot. Each runs on the machine of a node and times its lease by that machine's
/// clock, but it asks any node, and lives on if that node dies.
extension SimulatedCluster {
    /// What a caller does once it has its slot.
    package struct SlotWork: Sendable {
        /// How long it works, in true time.
        var duration: Int64
        /// Whether it gives the slot back afterwards. Otherwise it dies while working.
        var ends = true
        /// Whether it renews only at the end of its lease, when the leader is about to end it.
        var isLate = false
        /// Whether it gives the slot back once more, a little later and at any node.
        var givesBackTwice = false

        package init(duration: Int64, ends: Bool = true) {
            self.duration = duration
            self.ends = ends
        }
    }

    /// A caller that has a slot, or waits for one.
    package struct SlotCaller: Sendable {
        package var id: SlotID
        /// The machine on which it runs. Embedded clients' machines are numbered after the nodes'.
        package let machine: Int
        package let client: String
        package let work: SlotWork
        package var slot: Int?
        package var generation: UInt64 = 0
        /// The end of its lease, by its machine's clock.
        var until = ClockTime(ns: .min)
    }

    /// All callers, and their requests that are under way.
    package struct SlotCallers: Sendable {
        package internal(set) var all: [SlotID: SlotCaller] = [:]
        /// Requests that have no answer yet, with the time at which their callers sent them, by their own clocks.
        var asked: [UInt64: (request: SlotRequest, sentAt: ClockTime)] = [:]
        /// The callers that were refused a slot.
        var turnedAway: Set<SlotID> = []
        /// How many slots were granted, and how many requests were refused.
        package internal(set) var granted = 0
        package internal(set) var refused = 0
        /// How many slots each key has had, with the time when a node first learned each number.
        fileprivate var limits: [(since: Int64, slots: Int)] = []
        fileprivate var limitsSetBy: LogIndex = 0
    }

    /// Takes note of a changed number of slots, once the first node has applied the log up to `index`.
    func noteSlots(setBy index: LogIndex, at i: Int) {
        guard let rule = options.slotRule, index > slotCallers.limitsSetBy else { return }
        let known = slotCallers.limitsSetBy
        slotCallers.limitsSetBy = index
        let changes = nodes[i].process!.runtime.ruleChanges.filter { $0.name == rule.name && $0.version > known }
        for change in changes.sorted(by: { $0.version < $1.version }) {
            // While there is no such rule, callers can renew all slots, also those that a lower number had left them.
            guard let slots = change.after?.concurrency?.slots ?? slotCallers.limits.map(\.slots).max() else {
                continue
            }
            if slots != slotCallers.limits.last?.slots { slotCallers.limits.append((time, slots)) }
        }
    }

    /// The smallest and the largest number of slots in the last `ns` nanoseconds.
    package func slotLimits(inTheLast ns: Int64) -> ClosedRange<Int> {
        let limits = slotCallers.limits
        let first = limits.lastIndex { $0.since <= time - ns } ?? 0
        let counts = limits[first...].map(\.slots)
        return (counts.min() ?? 0)...(counts.max() ?? 0)
    }

    /// Asks a node for a slot. Does nothing if the node is down or paused.
    package func takeSlot(
        _ i: Int, rule: String, key: String, client: String = "", wait: Int64 = 0, _ work: SlotWork
    ) {
        let id = drawSlotID(i)
        let request = SlotRequest.take(id, rule: rule, key: Array(key.utf8), client: client, wait: wait)
        // The answer may come at once.
        slotCallers.all[id] = SlotCaller(id: id, machine: i, client: client, work: work)
        if !ask(request, at: i, from: i) { slotCallers.all[id] = nil }
    }

    /// The machine's clock may have stopped or jumped, and everybody on it has noticed. Callers stop their work.
    package func distrustClock(of machine: Int) {
        for id in slotCallers.all.keys.sorted() where slotCallers.all[id]!.machine == machine {
            slotCallers.all[id] = nil
        }
        act(machine) { runtime, now in
            runtime.distrustClock(now: now)
            runtime.setWallClock(nodes[machine].wallOffset + time, now: now)
        }
    }

    /// The callers that believe that they have a slot now.
    package var slotsInUse: [SlotCaller] { slotsInUse { _ in true } }

    func slotsInUse(where matches: (SlotCaller) -> Bool) -> [SlotCaller] {
        let callers = slotCallers.all.values.filter { hasSlot($0) && matches($0) }
        return callers.isEmpty ? [] : callers.sorted { $0.id < $1.id }
    }

    /// Whether the lease is still valid by the caller's own clock.
    func hasSlot(_ caller: SlotCaller) -> Bool {
        let client = caller.machine - nodes.count
        return (client < 0 ? nodes[caller.machine].clock(at: time) : clients[client].clock.reading(at: time))
            < caller.until
    }

    func drawSlotID(_ entity: Int) -> SlotID {
        SlotID(high: draws.next(.slots, entity), low: draws.next(.slots, entity))
    }

    /// Records that a caller has heard of its slot.
    func began(_ caller: SlotCaller) {
        slotCallers.all[caller.id] = caller
        slotCallers.granted += 1
        marks.reach(.slot)
        // A caller does no work if the answer comes after the end of its lease.
        if hasSlot(caller) { for invariant in invariants { invariant.tookSlot(caller, self) } }
    }

    private func ask(_ request: SlotRequest, at i: Int, from machine: Int) -> Bool {
        guard nodes[i].process != nil, nodes[i].pausedUntil <= time else { return false }
        let number = nextNumber
        nextNumber += 1
        slotCallers.asked[number] = (request, nodes[machine].clock(at: time))
        let spare = drawSlotID(i)
        act(i) { runtime, now in runtime.submit(request, number: number, spare: spare, now: now) }
        return true
    }

    func answer(_ number: UInt64, _ answer: SlotAnswer, at i: Int) {
        guard let (request, sentAt) = slotCallers.asked.removeValue(forKey: number) else {
            failures.append("request \(number) for a slot was answered twice")
            return
        }
        // The answer may follow from a change of the rule in the same event.
        if nodes[i].process!.outputs.directory != nil {
            noteSlots(setBy: nodes[i].process!.runtime.appliedIndex, at: i)
        }
        let id = request.id
        guard var caller = slotCallers.all[id] else { return }  // it has finished
        trace.note("slot", at: time, node: i, [("id", .text("\(id)")), ("answer", .text("\(answer)"))])
        switch (request, answer) {
        case (.renew, .granted(_, let generation, _, _))
        where generation != caller.generation && nodes[caller.machine].clock(at: time) >= caller.until:
            // The lease is over, and a repeated proposal has taken another slot under the same name.
            slotCallers.all[id] = nil
        case (.take, .granted(let slot, let generation, let lease, let kept)),
            (.renew, .granted(let slot, let generation, let lease, let kept)):
            let isNew = caller.slot == nil
            caller.slot = slot
            caller.generation = generation
            // This answer may arrive after the answer to a newer request.
            caller.until = max(caller.until, sentAt + lease)
            if let kept {
                marks.reach(.slotKeptByNode)
                slotCallers.all[id] = nil
                caller.id = kept
            }
            slotCallers.all[caller.id] = caller
            if isNew {
                began(caller)
                after(caller.work.duration) { $0.endWork(kept ?? id) }
            }
            renewLater(caller)
        case (.take, _):
            slotCallers.refused += 1
            slotCallers.turnedAway.insert(id)
            slotCallers.all[id] = nil
        case (.renew, .unknown):
            if nodes[caller.machine].clock(at: time) < caller.until {
                for invariant in invariants { invariant.lostSlot(caller, self) }
            }
            slotCallers.all[id] = nil
        default: break
        }
    }

    /// A long-running caller renews a third of the way through its lease.
    private func renewLater(_ caller: SlotCaller) {
        let left = caller.until - nodes[caller.machine].clock(at: time)
        guard caller.work.ends, left > 0 else { return }
        let delay = caller.work.isLate ? left + draws.within(0...100_000_000, .slots, caller.machine) : left / 3
        after(max(1, delay)) { cluster in
            guard let now = cluster.slotCallers.all[caller.id], now.until == caller.until else { return }
            let target = cluster.draws.below(cluster.nodes.count, .slots, now.machine)
            // If that node does not answer, another one may.
            if !cluster.ask(.renew(caller.id), at: target, from: now.machine) { cluster.renewLater(now) }
        }
    }

    private func endWork(_ id: SlotID) {
        guard let caller = slotCallers.all[id], caller.work.ends else { return }
        slotCallers.all[id] = nil
        if caller.work.givesBackTwice {
            after(draws.within(0...200_000_000, .slots, caller.machine)) { cluster in
                let target = cluster.draws.below(cluster.nodes.count, .slots, caller.machine)
                _ = cluster.ask(.giveBack(id), at: target, from: caller.machine)
            }
        }
        for k in nodes.indices where ask(.giveBack(id), at: (caller.machine + k) % nodes.count, from: caller.machine) {
            return
        }
    }
}
