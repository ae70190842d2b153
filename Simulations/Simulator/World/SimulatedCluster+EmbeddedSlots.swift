import MillraceHolders
import MillraceLimiterCore
package import MillraceSlots

/// Callers that take slots through an embedded client, as `withSlot` does. They time their leases by the client's
/// clock, and are paused and killed with it.
extension SimulatedCluster {
    /// How long a caller waits for its node, in nanoseconds.
    private static let slotTimeout: Int64 = 1_000_000_000

    /// Asks an embedded client for a slot. Does nothing if the client is down, paused or without rules.
    package func takeSlot(embedded i: Int, _ place: SlotCache.Place, wait: Int64, _ work: SlotWork) {
        guard let process = clients[i].process, clients[i].pausedUntil <= time, process.directory != nil else { return }
        let sent = clients[i].clock.reading(at: time)
        if let lease = process.slotCache.take(place, now: sent) {
            marks.reach(.slotKeptByClient)
            return begin(work, with: lease, i, process)
        }
        let id = drawSlotID(1_000 + i)
        let request = SlotRequest.take(id, rule: place.rule, key: place.key, client: place.client, wait: wait)
        process.slotCache.expect(id)
        ask(request, timeout: wait + Self.slotTimeout, i, process) { cluster, process, answer in
            let now = cluster.clients[i].clock.reading(at: cluster.time)
            if case .granted(let slot, let generation, let left, _) = answer {
                let lease = SlotCache.Lease(
                    id: id, slot: slot, generation: generation, place: place, end: sent + left, now: now)
                if lease.duration > 0 { return cluster.begin(work, with: lease, i, process) }
                process.runtime.giveBack(id, now: now)
            }
            process.slotCache.forget(id)
            guard answer == .refused(.forgotten) else { return }
            cluster.after(1) { $0.takeSlot(embedded: i, place, wait: 0, work) }
        }
    }

    /// Handles slots as the client's driver does. Returns whether any slots are given back.
    func carryOutSlots(_ outputs: ClientOutputs, of process: SimulatedClient.Process, now: ClockTime) -> Bool {
        var returned = outputs.directory == nil ? process.slotCache.takeOverdue(now: now) : process.slotCache.takeAll()
        for (number, _, answer) in outputs.slotAnswers {
            process.slotReplies.removeValue(forKey: number)?(self, process, answer)
        }
        for id in outputs.wantedSlots where process.slotCache.want(id) { returned.append(id) }
        for id in returned { process.runtime.giveBack(id, now: now) }
        return !returned.isEmpty
    }

    func ask(
        _ request: SlotRequest, timeout: Int64, _ i: Int, _ process: SimulatedClient.Process,
        reply: @escaping SimulatedClient.SlotReply
    ) {
        process.slotReplies[nextNumber] = reply
        process.runtime.submit(request, number: nextNumber, timeout: timeout, now: clients[i].clock.reading(at: time))
        nextNumber += 1
        finishClient(i, process)
    }

    private func begin(_ work: SlotWork, with lease: SlotCache.Lease, _ i: Int, _ process: SimulatedClient.Process) {
        began(
            SlotCaller(
                id: lease.id, machine: nodes.count + i, client: lease.place.client, work: work, slot: lease.slot,
                generation: lease.generation, until: lease.end))
        guard work.ends else { return }
        renewLater(lease, i, process)
        after(work.duration) { cluster in cluster.onClient(i, process) { $0.end(lease, i, process) } }
    }

    /// The caller that holds this lease, if it is still working.
    private func worker(with lease: SlotCache.Lease) -> SlotCaller? {
        slotCallers.all[lease.id].flatMap { $0.generation == lease.generation ? $0 : nil }
    }

    private func renewLater(_ lease: SlotCache.Lease, _ i: Int, _ process: SimulatedClient.Process) {
        after(max(10_000_000, lease.duration / 4)) { cluster in
            cluster.onClient(i, process) { $0.renew(lease, i, process) }
        }
    }

    private func renew(_ lease: SlotCache.Lease, _ i: Int, _ process: SimulatedClient.Process) {
        let sent = clients[i].clock.reading(at: time)
        guard let until = worker(with: lease)?.until, sent < until else { return }
        ask(.renew(lease.id), timeout: until - sent, i, process) { cluster, process, answer in
            guard let caller = cluster.worker(with: lease), cluster.hasSlot(caller) else { return }
            if case .granted(_, _, let left, _) = answer { cluster.slotCallers.all[lease.id]?.until = sent + left }
            guard answer == .unknown else { return cluster.renewLater(lease, i, process) }
            for invariant in cluster.invariants { invariant.lostSlot(caller, cluster) }
            process.slotCache.forget(lease.id)
        }
    }

    private func end(_ lease: SlotCache.Lease, _ i: Int, _ process: SimulatedClient.Process) {
        guard let caller = slotCallers.all.removeValue(forKey: lease.id) else { return }
        let now = clients[i].clock.reading(at: time)
        var lease = lease
        lease.end = caller.until
        guard !process.slotCache.keep(lease, now: now) else { return }
        process.runtime.giveBack(lease.id, now: now)
        finishClient(i, process)
    }
}
