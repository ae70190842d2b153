import MillraceClusterState
import MillraceLimiterCore

/// Books what callers hear, whether a key's owner or the log has decided.
extension SimulatedCluster {
    /// Tokens that a caller has asked for.
    struct Question {
        var bucket: RequestedBucket
        var ledger: Int
        var cost: Int64
        /// A node's index, or the number of nodes plus a client's.
        var place: Int
        var asked: Int64
    }

    /// Books the answer of a runtime. Returns the tokens of an admission, for ``book(_:of:)``.
    func hear(_ decision: Decision, about question: Question) -> TokenUse? {
        books.ledgers[question.ledger].settled(
            decision, cost: question.cost, priority: question.bucket.priority, node: question.place, at: time,
            isOwners: !books.hasMoved(question.ledger))
        guard decision.isAllowed, !decision.isIsolated else { return nil }
        if question.bucket.isInLog, decision.dueIn > 0 { marks.reach(.turnInLog) }
        return use(decision.dueIn > 0 ? .turn : .take(question.bucket.priority), question, dueIn: decision.dueIn)
    }

    /// Books an admission on the caller's own thread.
    func spendLocally(_ question: Question) {
        let (bucket, cost) = (question.bucket, question.cost)
        if bucket.isInLog {
            marks.reach(.loanOfLog)
            book(hear(.admitted(limit: bucket.burst), about: question), of: question)
            return
        }
        let number: Int = books.nextAdmission()
        books.ledgers[question.ledger].spentLocally(
            cost: cost, of: bucket, node: question.place, at: time, number: number)
        book(use(.take(bucket.priority), question), of: question)
    }

    /// The tokens of a question that is answered now. Another clock has timed the wait.
    func use(_ kind: TokenUse.Kind, _ question: Question, dueIn: Int64 = 0) -> TokenUse {
        let drift = Int64(2 * Int128(dueIn) * Int128(parameters.rho) / 1_000_000_000)
        let wait: Int64 = if case .turn = kind { dueIn - drift } else { 0 }
        return TokenUse(
            kind: kind, tokens: question.cost, earliest: question.asked + wait,
            latest: (Amount(time) + dueIn + drift).value, isOfLog: question.bucket.isInLog)
    }

    /// Returns the place in its ledger's ``Ledger/uses``.
    @discardableResult
    func book(_ use: TokenUse?, of question: Question) -> Int? {
        guard let use, use.tokens > 0 else { return nil }
        books.ledgers[question.ledger].uses.append(use)
        return books.ledgers[question.ledger].uses.count - 1
    }
}
