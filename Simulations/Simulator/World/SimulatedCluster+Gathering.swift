import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime

/// Callers that need several permits at once or reserve tokens, at nodes and at embedded clients.
extension SimulatedCluster {
    /// What a caller does with its permits.
    package enum Use {
        /// It spends all of the permits, or none.
        case spend
        /// It reserves its only permit, and commits `actual` tokens after `after` nanoseconds.
        case reserve(actual: Int64, after: Int64)
    }

    /// A caller of a joint call. The call's number is also the id of its reservation.
    final class Gatherer {
        let caller: Caller
        /// Its node, or its client counted on from the nodes.
        let place: Int
        let use: Use
        let permits: [JointCall.Permit]
        /// The indices of the permits' ledgers.
        let places: [Int]
        var isAnswered: Bool = false
        var awaitsEnd: Bool = false
        /// The reserved tokens that it may have used.
        var mustStaySpent: Int64 = 0
        /// What the trace will say of each admitted permit, if it is not returned.
        @exclusivity(unchecked) var details: [Int: [(String, Trace.Value)]] = [:]

        init(_ permits: [JointCall.Permit], _ use: Use, by caller: Caller, at place: Int, places: [Int]) {
            (self.permits, self.use, self.caller, self.place, self.places) = (permits, use, caller, place, places)
        }
    }

    /// The first number of such a call. Other requests have lower numbers.
    private static let firstGathered: UInt64 = 1 << 62

    /// Gathers permits at a node. Does nothing if the node is down or paused, or does not know the rules.
    package func gather(node i: Int, _ demands: [(rule: String, key: String, cost: Int64)], _ use: Use) {
        if let caller = caller(at: i) { gather(caller, demands, use) }
    }

    /// Gathers permits at an embedded client.
    package func gather(client i: Int, _ demands: [(rule: String, key: String, cost: Int64)], _ use: Use) {
        if let caller = caller(at: nodes.count + i) { gather(caller, demands, use) }
    }

    private func gather(_ caller: Caller, _ demands: [(rule: String, key: String, cost: Int64)], _ use: Use) {
        var permits: [JointCall.Permit] = []
        for (rule, key, cost) in demands {
            let (name, bytes) = (Array(rule.utf8), Array(key.utf8))
            guard let bucket = caller.directory.bucket(rule: name.span.bytes, key: bytes.span.bytes),
                bucket.time(of: cost) != nil
            else { return }
            permits.append(JointCall.Permit(bucket: bucket, key: bytes, cost: cost))
        }
        let places = zip(permits, demands).map { books.openPlace(of: $0.bucket, key: $1.key, in: caller.directory) }
        let gatherer = Gatherer(permits, use, by: caller, at: holder(caller), places: places)
        for (permit, place) in zip(permits, places) { books.ledgers[place].offer(cost: permit.cost, at: time) }
        let number: UInt64 = SimulatedCluster.firstGathered + nextNumber
        nextNumber += 1
        let call: Call =
            switch use {
            case .spend: Call(taking: permits)
            case .reserve: Call(reserving: permits, id: number, life: 2 * SimulatedCluster.reservationTime)
            }
        switch submit(call.numbered(number), to: caller.store, now: clock(of: caller)) {
        case .pending(let request):
            gatherers[number] = gatherer
            submit([request], by: caller)
        case .answered(let answer):
            for (i, permit) in permits.enumerated() {
                guard answer.decision.isAllowed else {
                    books.ledgers[places[i]].refusedLocally()
                    continue
                }
                taken(permit, by: gatherer, place: places[i])
                gatherer.details[i] = [("at", .int(time)), ("version", .int(Int64(permit.bucket.ruleVersion)))]
            }
            finish(gatherer, number: number, isAllowed: answer.decision.isAllowed)
        }
    }

    /// Takes the answer to a joint call or a charge; false if the decision is for another request.
    func answerGathering(_ decided: Holder.Decided) -> Bool {
        guard decided.number >= SimulatedCluster.firstGathered else { return false }
        if let (known, cost, asked) = charges.removeValue(forKey: decided.number) {
            marks.reach(.charged)
            trace.note(
                "charged", at: time, [("debt", .int(decided.decision.dueIn))],
                details: chargeFields(known, cost: decided.decision.isAllowed ? cost : 0, asked: asked))
            if decided.decision.isAllowed, !decided.decision.isShadowed { charged(cost, to: known, asked: asked) }
            return true
        }
        guard let gatherer = gatherers[decided.number], !gatherer.isAnswered || gatherer.awaitsEnd else {
            failures.append("call \(decided.number) was decided twice")
            return true
        }
        guard !gatherer.awaitsEnd else {
            gatherer.awaitsEnd = false
            if case .returned(1...)? = decided.joint?.end { marks.reach(.returned) }
            return true
        }
        for (i, permit) in gatherer.permits.enumerated() {
            let own: Decision = decided.decision.isAllowed ? decided.joint!.decisions[i] : decided.decision
            books.ledgers[gatherer.places[i]].settled(own, cost: permit.cost, node: gatherer.place, at: time)
        }
        finish(gatherer, number: decided.number, isAllowed: decided.decision.isAllowed)
        return true
    }

    /// The number of joint calls of living processes that wait for a decision.
    var unsettledPermits: Int { gatherers.values.count { (!$0.isAnswered || $0.awaitsEnd) && isAlive($0.caller) } }

    private func finish(_ gatherer: Gatherer, number: UInt64, isAllowed: Bool) {
        gatherer.isAnswered = true
        marks.reach(.gathering)
        if case .reserve(let actual, let wait) = gatherer.use, isAllowed {
            gatherer.mustStaySpent = gatherer.permits[0].cost
            return after(wait, at: gatherer.caller) { $0.commit(number, actual, gatherer) }
        }
        if case .spend = gatherer.use { trace.note(isAllowed ? "permits" : "no-permits", at: time) }
        for (i, permit) in gatherer.permits.enumerated() where isAllowed {
            traceAdmission(permit, cost: permit.cost, details: gatherer.details[i])
        }
    }

    /// How long callers keep reservations on average. They expire after twice that time.
    package static let reservationTime: Int64 = 500_000_000

    private func commit(_ id: UInt64, _ actual: Int64, _ gatherer: Gatherer) {
        let permit: JointCall.Permit = gatherer.permits[0]
        (gatherer.mustStaySpent, gatherer.awaitsEnd) = (min(actual, permit.cost), true)
        trace.note("commit", at: time, [("cost", .int(permit.cost)), ("actual", .int(actual))])
        traceAdmission(permit, cost: gatherer.mustStaySpent, details: gatherer.details[0])
        submit([Call(ending: id, actual: actual, of: permit.bucket).numbered(id).request], by: gatherer.caller)
    }

    // MARK: Costs known afterwards

    /// Charges a bucket for tokens that nobody had asked for, or gives tokens back if `cost` is negative.
    package func charge(node i: Int, rule: String, key: String, cost: Int64) {
        guard let known = known(i, rule: rule, key: key) else { return }
        charge(node: i, known, cost: cost)
    }

    package func charge(node i: Int, _ known: KnownKey, cost: Int64) {
        guard let process = nodes[i].process, nodes[i].pausedUntil <= time else { return }
        let now = nodes[i].clock(at: time)
        var request: PendingRequest
        if cost < 0 {
            if trace.keeps { trace.annotate("give-back", at: time, chargeFields(known, cost: cost, asked: time)) }
            request = Call(taking: cost, from: known.bucket, key: known.bytes).request
            books.tokensComeBack(to: known.bucket.id)
            // All of them count, since the rule may get a larger burst while the request waits.
            let span: Int64 = known.terms.time(ofCharge: request.cost) ?? request.time!
            for invariant in ofAdmissions { invariant.callerGivesBack(span, to: known.bucket.id, self) }
        } else {
            let call = Call(charging: cost, to: known.bucket, key: known.bytes)
            guard case .pending(let owed) = submit(call, to: process.store, now: now) else {
                trace.note(
                    "charged", at: time, [("debt", .int(0))], details: chargeFields(known, cost: cost, asked: time))
                books.ledgers[known.ledger].spentLocally(
                    cost: cost, priority: .critical, node: i, at: time, number: books.nextAdmission())
                for invariant in ofAdmissions {
                    invariant.holderAdmitted(known.bucket, known.bucket.time(of: cost)!, by: i, self)
                }
                return
            }
            books.ledgers[known.ledger].wasCharged = true
            request = owed
        }
        request.number = SimulatedCluster.firstGathered + nextNumber
        nextNumber += 1
        charges[request.number] = (known, cost, time)
        act(i) { runtime, now in runtime.submit([request], sink: i, now: now) }
    }

    // MARK: What the invariants hear

    private func taken(_ permit: JointCall.Permit, by gatherer: Gatherer, place: Int) {
        guard permit.cost > 0, let span = permit.bucket.time(of: permit.cost) else { return }
        let number = books.nextAdmission()
        books.ledgers[place].spentLocally(
            cost: permit.cost, priority: .normal, node: holder(gatherer.caller), at: time, number: number)
        for invariant in ofAdmissions {
            invariant.holderAdmitted(permit.bucket, span, by: holder(gatherer.caller), self)
        }
    }

    private func charged(_ cost: Int64, to known: KnownKey, asked: Int64) {
        guard let span = known.terms.time(ofCharge: cost) else { return }
        for invariant in ofAdmissions { invariant.callerCharged(span, to: known.bucket, asked: asked, self) }
    }

    private func holder(_ caller: Caller) -> Int { caller.node ?? nodes.count + caller.client! }
}
