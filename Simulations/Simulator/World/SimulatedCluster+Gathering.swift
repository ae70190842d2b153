import ClusterState
import Holders
import LimiterCore
import NodeRuntime

/// Callers that need several permits at once or reserve tokens, at nodes and at embedded clients. They use the
/// product's own ``Gathering`` and ``Reservation``.
extension SimulatedCluster {
    /// What a caller does with its permits.
    package enum Use {
        /// It spends all of the permits, or none.
        case spend
        /// It reserves its only permit, and commits `actual` tokens after `after` nanoseconds.
        case reserve(actual: Int64, after: Int64)
    }

    /// A gathering whose answers are on their way.
    final class Gatherer {
        let caller: Caller
        let use: Use
        /// The indices of the permits' ledgers.
        let places: [Int]
        @exclusivity(unchecked) var gathering: Gathering
        /// What the trace will say of each admitted permit, if it is not returned.
        @exclusivity(unchecked) var details: [Int: [(String, Trace.Value)]] = [:]

        init(_ gathering: Gathering, _ use: Use, at caller: Caller, places: [Int]) {
            self.gathering = gathering
            self.use = use
            self.caller = caller
            self.places = places
        }
    }

    /// The first number of a permit. Other requests have lower numbers.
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
        var permits: [Gathering.Permit] = []
        for (rule, key, cost) in demands {
            let (name, bytes) = (Array(rule.utf8), Array(key.utf8))
            guard let bucket = caller.directory.bucket(rule: name.span.bytes, key: bytes.span.bytes),
                bucket.time(of: cost) != nil
            else { return }
            let permit = Gathering.Permit(bucket: bucket, key: bytes, cost: cost)
            if case .reserve = use { permits.append(permit.forReservation) } else { permits.append(permit) }
        }
        let places = zip(permits, demands).map { books.openPlace(of: $0.bucket, key: $1.key, in: caller.directory) }
        let now = clock(of: caller)
        let gathering = Gathering(permits, from: caller.store, drift: parameters.drift, now: now)
        let gatherer = Gatherer(gathering, use, at: caller, places: places)
        let missing = gathering.missing
        for i in permits.indices {
            books.ledgers[places[i]].offer(cost: permits[i].cost, at: time)
            guard !missing.contains(i) else { continue }
            guard let decision = gathering.decisions[i], decision.isAllowed else {
                // Either this permit's bucket or another permit's bucket refused the request.
                books.ledgers[places[i]].refusedLocally()
                continue
            }
            taken(permits[i], by: gatherer, place: places[i])
            gatherer.details[i] = [("at", .int(time)), ("version", .int(Int64(permits[i].bucket.ruleVersion)))]
        }
        for (id, span) in gathering.spans { hold(span, of: id) }
        guard !missing.isEmpty else { return finish(gatherer) }
        var requests: [PendingRequest] = []
        for i in missing {
            let number = SimulatedCluster.firstGathered + nextNumber
            nextNumber += 1
            gatherers[number] = (gatherer, i)
            requests.append(gathering.request(for: i, number: number))
        }
        submit(requests, by: caller)
    }

    /// Takes the answer to a gathered permit; false if the decision is for another request.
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
        guard let (gatherer, i) = gatherers.removeValue(forKey: decided.number) else {
            failures.append("permit \(decided.number) was decided twice")
            return true
        }
        let permit = gatherer.gathering.permits[i]
        books.ledgers[gatherer.places[i]].settled(
            decided.decision, cost: permit.cost, node: holder(gatherer.caller), at: time)
        if decided.decision.isAllowed {
            if let span = decided.span { hold(span, of: permit.bucket.id) }
            if trace.keeps {
                gatherer.details[i] = admissionFields(decided, permit.bucket.id, cost: permit.cost)
            }
        }
        gatherer.gathering.answer(i, decided.decision, decided.span)
        if gatherer.gathering.isComplete {
            // This must be an event of its own. A node cannot handle an event within another one.
            after(0) { $0.finish(gatherer) }
        }
        return true
    }

    /// The number of permits of living processes that wait for a decision.
    var unsettledPermits: Int { gatherers.values.count { isAlive($0.0.caller) } }

    private func finish(_ gatherer: Gatherer) {
        guard isAlive(gatherer.caller) else { return }
        let spans = gatherer.gathering.spans
        let store = gatherer.caller.store
        let now = clock(of: gatherer.caller)
        marks.reach(.gathering)
        switch gatherer.use {
        case .spend:
            let (_, decision) = gatherer.gathering.finish(on: gatherer.caller.store, now: now)
            trace.note(decision.isAllowed ? "permits" : "no-permits", at: time)
            guard !decision.isAllowed else {
                for (i, permit) in gatherer.gathering.permits.enumerated() {
                    traceAdmission(permit, cost: permit.cost, details: gatherer.details[i])
                }
                return spent(spans, by: gatherer)
            }
            for (id, span) in spans {
                let isSettled = store.withTable(for: id) { $0.isSettled(span, of: id) }
                returned(span, of: id, toOwner: isSettled, by: gatherer)
            }
        case .reserve(let actual, let wait):
            let deadline = ClockTime(ns: now.ns + 2 * SimulatedCluster.reservationTime)
            let (_, kept) = gatherer.gathering.reserve(until: deadline, on: gatherer.caller.store, now: now)
            guard let reservation = kept else { return }
            after(wait) { $0.commit(reservation, actual, spans, gatherer) }
        }
    }

    /// How long callers keep reservations on average. They expire after twice that time.
    package static let reservationTime: Int64 = 500_000_000

    private func commit(
        _ reservation: Reservation, _ actual: Int64, _ spans: [(id: BucketID, span: HeldSpan)], _ gatherer: Gatherer
    ) {
        guard isAlive(gatherer.caller) else { return }
        let end = reservation.end(actual: actual, on: gatherer.caller.store, now: clock(of: gatherer.caller))
        trace.note("commit", at: time, [("cost", .int(reservation.cost)), ("actual", .int(actual))])
        let permit = gatherer.gathering.permits[0]
        guard case .returned(let tokens) = end, tokens > 0, let span = spans.first?.span else {
            spent(spans, by: gatherer)
            return traceAdmission(permit, cost: reservation.cost, details: gatherer.details[0])
        }
        traceAdmission(permit, cost: reservation.cost - tokens, details: gatherer.details[0])
        marks.reach(.returned)
        let used = permit.bucket.time(of: actual)!
        books.ledgers[gatherer.places[0]].returned(span.time - used, at: time, number: books.nextAdmission())
        books.tokensComeBack(to: permit.bucket.id)
        for invariant in ofAdmissions { invariant.holderSettled(span, used: used, of: permit.bucket, self) }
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
            let question = Question(of: cost, from: known.bucket)
            request = question.request(for: cost, from: known.bucket, key: known.bytes, maximumWait: 0, number: 0)
            books.tokensComeBack(to: known.bucket.id)
            for invariant in ofAdmissions { invariant.callerGivesBack(request.time!, to: known.bucket.id, self) }
        } else {
            let charge = process.store.charge(
                cost, to: known.bucket, key: known.bytes, drift: parameters.drift, now: now)
            guard case .owed(let owed) = charge else {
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

    private func taken(_ permit: Gathering.Permit, by gatherer: Gatherer, place: Int) {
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

    private func hold(_ span: HeldSpan, of id: BucketID) {
        if span.receipt != nil { marks.reach(.receipt) }
        for invariant in ofAdmissions { invariant.holderKeeps(span, of: id, self) }
    }

    private func spent(_ spans: [(id: BucketID, span: HeldSpan)], by gatherer: Gatherer) {
        for (id, span) in spans where gatherer.caller.store.withTable(for: id, { $0.isSettled(span, of: id) }) {
            guard let bucket = gatherer.gathering.permits.first(where: { $0.bucket.id == id })?.bucket else { continue }
            for invariant in ofAdmissions { invariant.holderSettled(span, used: span.time, of: bucket, self) }
        }
    }

    private func returned(_ span: HeldSpan, of id: BucketID, toOwner isSettled: Bool, by gatherer: Gatherer) {
        guard let permit = gatherer.gathering.permits.firstIndex(where: { $0.bucket.id == id }) else { return }
        let number = books.nextAdmission()
        books.ledgers[gatherer.places[permit]].returned(
            span.time, at: time, number: number)
        let bucket = gatherer.gathering.permits[permit].bucket
        if isSettled { books.tokensComeBack(to: id) }
        for invariant in ofAdmissions {
            if isSettled {
                invariant.holderSettled(span, used: 0, of: bucket, self)
            } else {
                invariant.holderReturned(span, of: bucket, self)
            }
        }
    }

    private func holder(_ caller: Caller) -> Int { caller.node ?? nodes.count + caller.client! }
}
