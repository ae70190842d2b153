import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime

/// Callers that need several permits at once or reserve tokens, at nodes and at embedded clients. Such a call moves its
/// rules to the log, unless allowances decide it.
extension SimulatedCluster {
    /// What a caller does with its permits.
    package enum Use {
        /// It spends all of the permits, or none.
        case spend
        /// The same, but it leaves unless allowances decide at once. So its rules stay where they are.
        case spendIfLent
        /// It reserves its permits, and commits `actual` tokens of each after `after` nanoseconds.
        case reserve(actual: Int64, after: Int64)
    }

    /// A caller of a joint call. The call's number is also the id of its reservation.
    final class Gatherer {
        let caller: Caller
        let use: Use
        let permits: [Question]
        var isAnswered: Bool = false
        var awaitsEnd: Bool = false

        init(_ permits: [Question], _ use: Use, by caller: Caller) {
            (self.permits, self.use, self.caller) = (permits, use, caller)
        }
    }

    /// The first number of such a call, or of a charge. Other requests have lower numbers.
    static let firstGathered: UInt64 = 1 << 62

    /// How long callers keep reservations on average. They expire after twice that time.
    package static let reservationTime: Int64 = 500_000_000

    /// Asks for permits at a node. Does nothing if the node is down or paused, or does not know the rules.
    package func gather(node i: Int, _ demands: [(rule: String, key: String, cost: Int64)], _ use: Use) {
        gather(at: i, demands, use)
    }

    /// Asks for permits at an embedded client.
    package func gather(client i: Int, _ demands: [(rule: String, key: String, cost: Int64)], _ use: Use) {
        gather(at: nodes.count + i, demands, use)
    }

    func gather(at place: Int, _ demands: [(rule: String, key: String, cost: Int64)], _ use: Use) {
        guard let caller = caller(at: place) else { return }
        var permits: [JointCall.Permit] = []
        for (rule, key, cost) in demands {
            let (name, bytes) = (Array(rule.utf8), Array(key.utf8))
            guard let bucket = caller.directory.bucket(rule: name.span.bytes, key: bytes.span.bytes),
                bucket.time(of: cost) != nil
            else { return }
            permits.append(JointCall.Permit(bucket: bucket, key: bytes, cost: cost))
        }
        let number: UInt64 = SimulatedCluster.firstGathered + nextNumber
        nextNumber += 1
        let call: Call =
            switch use {
            case .spend, .spendIfLent: Call(taking: permits)
            case .reserve: Call(reserving: permits, id: number, life: 2 * SimulatedCluster.reservationTime)
            }
        let submission: Submission = submit(call.numbered(number), to: caller.store, now: clock(of: caller))
        if case .pending = submission, case .spendIfLent = use { return }
        let questions: [Question] = zip(permits, demands).map { permit, demand in
            let ledger: Int = books.openPlace(of: permit.bucket, key: demand.key, in: caller.directory)
            books.ledgers[ledger].offer(cost: permit.cost, at: time)
            return Question(bucket: permit.bucket, ledger: ledger, cost: permit.cost, place: place, asked: time)
        }
        switch submission {
        case .pending(let request):
            gatherers[number] = Gatherer(questions, use, by: caller)
            submit([request], by: caller)
        case .answered(let answer): decidedLocally(questions, isAllowed: answer.decision.isAllowed)
        }
    }

    private func decidedLocally(_ permits: [Question], isAllowed: Bool) {
        marks.reach(.gathering)
        trace.note(isAllowed ? "permits" : "no-permits", at: time)
        for permit in permits {
            guard isAllowed else {
                books.ledgers[permit.ledger].refusedLocally()
                continue
            }
            spendLocally(permit)
            traceAdmission(permit, cost: permit.cost, details: localFields(permit))
        }
    }

    /// Takes the answer to a joint call or a charge; false if the decision is for another request.
    func answerGathering(_ decided: Holder.Decided) -> Bool {
        guard decided.number >= SimulatedCluster.firstGathered else { return false }
        if let charge = charges.removeValue(forKey: decided.number) {
            answer(charge, decided.decision)
        } else if let gatherer = gatherers[decided.number], gatherer.awaitsEnd {
            gatherer.awaitsEnd = false
            if case .returned(1...)? = decided.joint?.end { marks.reach(.returned) }
        } else if let gatherer = gatherers[decided.number], !gatherer.isAnswered {
            answer(gatherer, decided)
        } else {
            failures.append("call \(decided.number) was decided twice")
        }
        return true
    }

    /// The number of joint calls of living processes that wait for a decision.
    var unsettledPermits: Int { gatherers.values.count { (!$0.isAnswered || $0.awaitsEnd) && isAlive($0.caller) } }

    private func answer(_ gatherer: Gatherer, _ decided: Holder.Decided) {
        let isAllowed: Bool = decided.decision.isAllowed
        gatherer.isAnswered = true
        marks.reach(.gathering)
        if case .spend = gatherer.use { trace.note(isAllowed ? "permits" : "no-permits", at: time) }
        var held: [Held] = []
        for (i, permit) in gatherer.permits.enumerated() {
            let own: Decision = isAllowed ? decided.joint!.decisions[i] : decided.decision
            let booked: Int? = book(hear(own, about: permit), of: permit)
            guard isAllowed else { continue }
            let details: [(String, Trace.Value)] = heardFields(own, about: permit)
            if case .reserve = gatherer.use {
                held.append((permit, booked, details))
            } else {
                traceAdmission(permit, cost: permit.cost, details: details)
            }
        }
        guard isAllowed, case .reserve(let actual, let wait) = gatherer.use else { return }
        after(wait, at: gatherer.caller) { [held] in $0.commit(decided.number, actual, of: held, by: gatherer) }
    }

    /// A reserved permit, with its place among its ledger's uses, and its fields for the trace.
    private typealias Held = (permit: Question, booked: Int?, details: [(String, Trace.Value)])

    private func commit(_ id: UInt64, _ actual: Int64, of held: [Held], by gatherer: Gatherer) {
        gatherer.awaitsEnd = true
        for (permit, booked, details) in held {
            traceAdmission(permit, cost: min(actual, permit.cost), details: details)
            if let booked { books.ledgers[permit.ledger].uses[booked].rest = (max(0, permit.cost - actual), time) }
            trace.note("commit", at: time, [("cost", .int(permit.cost)), ("actual", .int(actual))])
        }
        let end = Call(ending: id, actual: .all(actual), of: held.map(\.permit.bucket))
        submit([end.numbered(id).request], by: gatherer.caller)
    }
}
