import MillraceLimiterCore

@testable import MillraceAccounts
@testable import MillraceJudge

extension Rule {
    func journaling(_ period: Period? = .calendar(.month)) -> Rule { try! keeping(bookkeeping.journaling(period)) }

    func notifying(atCredits levels: Int64...) -> Rule { try! keeping(bookkeeping.notifying(atCredits: levels)) }
}

/// One invocation of an acquire or a reservation, with the id "job" unless it says otherwise.
struct Invoked {
    var cost: Int64 = 30
    var keys: [String] = ["k"]
    var id = "job"
    var attempt: UInt64? = 1
    var labels: [String: String] = [:]
    var isAutomatic: Bool = false
    /// The number that its node has given the attempt.
    var serial: UInt32 = 0

    private var idempotencyKey: IdempotencyKey { isAutomatic ? IdempotencyKey(id)!.automatic : IdempotencyKey(id)! }

    func request(_ ledger: borrowing Ledger, _ make: ([JointCall.Permit]) -> Call) -> PendingRequest {
        let directory = RuleDirectory(
            rules: [VersionedRule(rule: rule(quota(1)), version: 1)], hash: Ledger.hash, drift: .standard)
        let name = Array("api".utf8)
        let permits: [JointCall.Permit] = keys.map { text in
            let key = Array(text.utf8)
            return .init(bucket: directory.bucket(rule: name.span.bytes, key: key.span.bytes)!, key: key, cost: cost)
        }
        let note = try! CallNote(id: Array(id.utf8), labels: labels.map { (Array($0.utf8), Array($1.utf8)) })
        return make(permits).idempotent(by: idempotencyKey).attempted(as: attempt.map(Attempt.init(random:)))
            .noted(note).request
    }

    func undo(_ ledger: borrowing Ledger, rule: String = "api") -> AccountOperation {
        let asked = request(ledger) { Call(undoing: $0, key: idempotencyKey, attempt: Attempt(random: attempt!)) }
        var all: [Undo.Key] = []
        for key in keys {
            all.append(.init(account: ledger.account(key, rule: rule), rule: ledger.table.hash(ofRule: rule)))
        }
        return .undo(Undo(of: asked, keys: all))
    }
}

extension RateLog {
    /// The answer to the first permit.
    @discardableResult
    func acquire(_ call: Invoked = Invoked(), within wait: Int64 = 0) -> AccountAnswer {
        apply([acquisition(call, within: wait)])[0].answer
    }

    func acquisition(_ call: Invoked, within wait: Int64 = 0) -> AccountOperation {
        let asked: PendingRequest = call.request(ledger) { Call(taking: $0) }
        let permits: [AccountRequest] = permits(of: call, asked, wait: wait)
        return permits.count > 1 ? .call(LoggedCall(permits)) : .request(permits[0])
    }

    /// The reservation lasts a minute.
    @discardableResult
    func reserve(_ call: Invoked = Invoked(), as id: UInt64 = 1, billsProgress: Bool = false) -> AccountAnswer {
        apply([reservation(call, as: id, billsProgress: billsProgress)])[0].answer
    }

    func reservation(_ call: Invoked, as id: UInt64 = 1, billsProgress: Bool = false) -> AccountOperation {
        let asked: PendingRequest = call.request(ledger) { Call(reserving: $0, id: id, life: 60 * second) }
        let parts: [Reserved.Part] = call.keys.map { key in
            var part = Reserved.Part(account: ledger.account(key), rule: ledger.limits().rule!, cost: call.cost)
            part.limits = ledger.limits()
            return part
        }
        var reserved = Reserved(id: id, life: 60 * second, caller: 0, cost: call.cost, parts: parts)
        reserved.billsProgress = billsProgress
        return .call(LoggedCall(permits(of: call, asked, wait: 0), reserving: reserved))
    }

    private func permits(of call: Invoked, _ asked: PendingRequest, wait: Int64) -> [AccountRequest] {
        call.keys.map { key in
            var request: AccountRequest = permit(call.cost, key: key)
            (request.id, request.note, request.terms!.maximumWait) = (CallID(of: asked), asked.note, wait)
            request.id!.serial = call.serial
            return request
        }
    }

    /// Nil for a conflict.
    @discardableResult
    func undo(_ call: Invoked = Invoked()) -> UndoOutcome? {
        if case .undone(let outcome) = apply([call.undo(ledger)])[0] { outcome } else { nil }
    }

    @discardableResult
    func progress(_ used: ActualCosts, of id: UInt64 = 1) -> AccountOutcome {
        apply([.progress(reservation: id, used: used)])[0]
    }

    func journal(after cursor: JournalPage.Cursor? = nil, top: Int = 10_000, in cluster: UInt64 = 1) -> JournalPage {
        guard case .page(let page) = ledger.table.journal.page(after: cursor, top: top, in: cluster) else {
            preconditionFailure("no page")
        }
        return page
    }

    /// The waiting lines but for breaks, each as "kind tokens usedAfter credits creditsAfter".
    var lines: [String] {
        journal().entries.map(\.line).filter { $0.kind != .break }.map { line in
            "\(line.kind)"
                + (line.figures.map { " \($0.tokens) \($0.usedAfter) \($0.credits) \($0.creditsAfter)" } ?? "")
        }
    }
}
