import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime

/// Callers that know their costs only afterwards.
extension SimulatedCluster {
    /// A charge whose answer is on its way, or tokens that are given back.
    struct Charge {
        var known: KnownKey
        var question: Question
        /// For tokens that are given back, their place in the ledger's ``Ledger/uses``.
        var booked: Int?
    }

    /// Charges a bucket for tokens that nobody had asked for, or gives tokens back if `cost` is negative.
    package func charge(node i: Int, rule: String, key: String, cost: Int64) {
        guard let known = known(i, rule: rule, key: key) else { return }
        charge(node: i, known, cost: cost)
    }

    package func charge(node i: Int, _ known: KnownKey, cost: Int64) {
        guard let process = nodes[i].process, nodes[i].pausedUntil <= time else { return }
        let question = Question(
            bucket: known.bucket.with(.critical), ledger: known.ledger, cost: cost, place: i, asked: time)
        var charge = Charge(known: known, question: question)
        var request: PendingRequest
        if cost < 0 {
            if trace.keeps { trace.annotate("give-back", at: time, chargeFields(known, cost: cost, asked: time)) }
            request = Call(taking: cost, from: known.bucket, key: known.bytes).request
            books.tokensComeBack(to: known.bucket.id)
            charge.booked = book(
                TokenUse(kind: .giveBack, tokens: request.cost, earliest: time, latest: .max), of: question)
            // All of them count, since the rule may get a larger burst while the request waits.
            let span: Int64 = known.terms.time(ofCharge: request.cost) ?? request.time!
            for invariant in ofAdmissions { invariant.callerGivesBack(span, to: known.bucket.id, self) }
        } else {
            let call = Call(charging: cost, to: known.bucket, key: known.bytes)
            guard case .pending(let owed) = submit(call, to: process.store, now: nodes[i].clock(at: time)) else {
                trace.note(
                    "charged", at: time, [("debt", .int(0))], details: chargeFields(known, cost: cost, asked: time))
                return spendLocally(question)
            }
            books.ledgers[known.ledger].wasCharged = true
            request = owed
        }
        request.number = SimulatedCluster.firstGathered + nextNumber
        nextNumber += 1
        charges[request.number] = charge
        act(i) { runtime, now in runtime.submit([request], sink: i, now: now) }
    }

    func answer(_ charge: Charge, _ decision: Decision) {
        let (known, cost, asked) = (charge.known, charge.question.cost, charge.question.asked)
        marks.reach(.charged)
        trace.note(
            "charged", at: time, [("debt", .int(decision.dueIn))],
            details: chargeFields(known, cost: decision.isAllowed ? cost : 0, asked: asked))
        guard decision.isAllowed, !decision.isShadowed else { return }
        if let booked = charge.booked {
            books.ledgers[known.ledger].uses[booked].latest = time
            return
        }
        guard let span = known.terms.time(ofCharge: cost) else { return }
        // A debt that outlasts the loans leaves their tokens out, since they may come back.
        let lent: Int64 = decision.dueIn < AccountAnswer.maximumLife ? 0 : known.terms.tolerance
        if known.bucket.isInLog {
            book(use(.charge, charge.question, dueIn: decision.dueIn + lent), of: charge.question)
        } else if !books.hasMoved(known.ledger) {
            for invariant in ofAdmissions { invariant.callerCharged(span, to: known.bucket, asked: asked, self) }
        }
    }
}
