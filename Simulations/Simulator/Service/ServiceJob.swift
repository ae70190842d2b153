import MillraceLimiterCore
import MillraceSlots

/// What a service does for one call of a load: it asks its rules, works, and then commits or gives back its slot.
final class ServiceJob {
    private let service: Service
    private unowned let cluster: SimulatedCluster
    private let client: any ServiceClient
    private let load: Workload.Load
    private let priority: Priority
    /// Its index in ``Service/calls``.
    private let number: Int
    /// The permits of each call that it has yet to make.
    private var steps: ArraySlice<[ClientCall.Permit]>
    /// The permit whose rule limits slots, if there is one.
    private let slot: ClientCall.Permit?

    /// How long a reservation outlasts its work, in nanoseconds.
    private static let spareLife: Int64 = 60_000_000_000

    init(
        _ permits: [ClientCall.Permit], priority: Priority, of load: Workload.Load, number: Int,
        by client: any ServiceClient, in service: Service
    ) {
        (self.service, cluster, self.client) = (service, service.cluster, client)
        (self.load, self.priority, self.number) = (load, priority, number)
        steps = load.steps(asking: permits)[...]
        slot = permits.first { $0.rule.concurrency != nil }
    }

    func goOn() {
        if let permits = steps.popFirst() { return ask(for: permits) }
        if let slot { return takeSlot(of: slot) }
        service.end(call: number, as: .admitted)
    }

    // MARK: Tokens

    private func ask(for permits: [ClientCall.Permit]) {
        let reservation: Workload.Load.Service.Reservation? = load.service?.reservation
        let requests: [Int] = permits.map { service.see($0, priority: priority, call: number) }
        for i in requests {
            cluster.seen[i].used = reservation?.used(of: cluster.seen[i].cost)
            if requests.count > 1 { cluster.seen[i].together = requests[0]..<requests[0] + requests.count }
        }
        let kind: ClientCall.Kind = reservation.map { .reserve(life: $0.work + ServiceJob.spareLife) } ?? .acquire
        let call = ClientCall(kind: kind, permits: permits, priority: priority, id: service.newID())
        client.ask(call) { [self] verdict in
            for (place, i) in requests.enumerated() {
                hear(verdict, about: i, place: place, under: permits[place].rule)
            }
            guard let answer = verdict?.answer else { return service.end(call: number, as: .failed) }
            guard answer.decision.isAllowed else { return service.end(call: number, as: .refused) }
            if let reservation { work(on: answer.reservation, of: permits, reservation) }
            goOn()
        }
    }

    private func hear(_ verdict: Verdict<ClientCall.Answer>?, about i: Int, place: Int, under rule: Rule) {
        cluster.seen[i].heard = cluster.time
        if let verdict {
            let answer: ClientCall.Answer = verdict.answer
            var decision: Decision = answer.decision
            if cluster.seen[i].together != nil {
                let own: Decision? = answer.joint?.decisions.dropFirst(place).first
                if let own, decision.isAllowed { decision = own } else { decision.account = own?.account }
            }
            cluster.seen[i].hear(decision, at: cluster.time - answer.turn)
            // The earlier attempts of a call that is not replayed have not admitted it.
            let earliest: Int64 = answer.decision.isReplayed ? cluster.seen[i].asked : verdict.sent + answer.turn
            cluster.seen[i].due = min(earliest, cluster.time)...cluster.time
        }
        if rule.isPlainRate {
            trace(cluster.seen[i], node: verdict?.node, isIsolated: verdict?.answer.decision.isIsolated)
        }
    }

    private func trace(_ request: SeenRequest, node: Int?, isIsolated: Bool?) {
        let key: (String, Trace.Value) = ("key", .text(request.key))
        guard request.outcome == .admitted, let due = request.due else {
            return cluster.trace.note(
                request.outcome == .refused ? "refuse" : "unavailable", at: cluster.time, node: node, [key])
        }
        cluster.trace.note(
            "admit", at: cluster.time, node: node, [key, ("cost", .int(request.used ?? request.cost))],
            details: [("at", .int(due.upperBound)), ("from", .int(due.lowerBound))]
                + (isIsolated == true ? [("isolated", .bool(true))] : []))
    }

    // MARK: Reservations

    private func work(on id: UInt64, of permits: [ClientCall.Permit], _ terms: Workload.Load.Service.Reservation) {
        var used: [ClientCall.Permit] = permits
        for i in used.indices { used[i].cost = terms.used(of: used[i].cost) }
        service.unsettled += 1
        client.after(service.time(ofWork: terms.work)) { [self, used] in
            client.deliver(ClientCall(kind: .commit(reservation: id), permits: used, id: service.newID())) { [self] in
                charge(used, beyond: $0.joint?.billed ?? [])
            }
        }
    }

    /// If the reservation has expired in an outage, the client charges what the expiry has not `billed`.
    private func charge(_ used: [ClientCall.Permit], beyond billed: [Int64]) {
        let missing: [ClientCall.Permit] = zip(used, billed).filter { $0.cost > $1 }.map { permit, tokens in
            ClientCall.Permit(rule: permit.rule, key: permit.key, plan: permit.plan, cost: permit.cost - tokens)
        }
        guard !missing.isEmpty else {
            service.unsettled -= 1
            return
        }
        client.deliver(ClientCall(kind: .charge, permits: missing, id: service.newID())) { [service] _ in
            service.unsettled -= 1
        }
    }

    // MARK: Slots

    private func takeSlot(of permit: ClientCall.Permit) {
        let i: Int = service.see(slotOf: permit, call: number)
        cluster.seen[i].workEnd = cluster.time + service.time(ofWork: load.work ?? 0)
        let party: String = load.service?.party ?? ""
        let request: (Int64) -> SlotRequest = { [unowned cluster] wait in
            .take(cluster.drawSlotID(0), rule: permit.rule.name, key: Array(permit.key.utf8), client: party, wait: wait)
        }
        client.ask(slot: request, wait: load.service?.slotWait ?? 0, within: HTTPClient.timeout) { [self] verdict in
            cluster.seen[i].heard = cluster.time
            guard let verdict else { return service.end(call: number, as: .failed) }
            guard case .granted(_, _, let lease, let id?) = verdict.answer else {
                cluster.seen[i].outcome = .refused
                return service.end(call: number, as: .refused)
            }
            cluster.seen[i].outcome = .admitted
            let end: Int64 = cluster.time + service.time(ofWork: load.work ?? 0)
            SlotJob(cluster, client, id: id, seen: i, end: end, leaseEnd: verdict.sent + lease).start()
            service.end(call: number, as: .admitted)
        }
    }
}

extension Workload.Load {
    /// The permits of each call for tokens that a job of this load makes.
    func steps(asking permits: [ClientCall.Permit]) -> [[ClientCall.Permit]] {
        if case .permits = service?.further { return [permits] }
        return permits.filter(\.rule.limitsTokens).map { [$0] }
    }
}
