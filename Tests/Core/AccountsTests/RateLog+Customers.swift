import MillraceLimiterCore

@testable import MillraceAccounts
@testable import MillraceJudge

extension Rule {
    func keeping(_ windows: Int? = nil, by unit: CalendarUnit? = nil, notifyAt: [Int] = []) -> Rule {
        try! keeping(Bookkeeping(keepWindows: windows, usageBy: unit, notifyAt: notifyAt))
    }
}

/// "trial" has 20 tokens a month, and "pro" 1,000.
let shopPlans: [Plan] = try! [Plan(name: "trial", quotas: [quota(20)]), Plan(name: "pro", quotas: [quota(1_000)])]

/// The beginning of a day of 2027.
func date(_ day: Int64, _ month: Int) -> Int64 {
    (1..<month).reduce(newYear) { time, _ in Period.calendar(.month).end(ofWindowAt: time) } + (day - 1) * 24 * hour
}

extension RateLog {
    func wait(until time: Int64) { wait(time - ledger.wall) }

    @discardableResult
    func edit(_ actions: KeyRequest.Action..., key: String = "k", id: String? = nil) -> KeyAnswer {
        var request = KeyRequest(rule: "api", items: actions.map { KeyRequest.Item(key: Array(key.utf8), action: $0) })
        request.idempotencyKey = id.flatMap { IdempotencyKey($0) }
        guard case .changed(let answer) = apply([.change(request, by: .unknown)])[0] else {
            preconditionFailure("no answer")
        }
        return answer
    }

    func answer(to query: KeyQuery) -> KeyAnswer {
        apply([.readClock])
        return ledger.table.page(query, ofRule: "api")
    }

    func page(_ usage: KeyQuery.Window? = nil, per unit: CalendarUnit? = nil, key: String? = nil) -> KeyPage {
        var query = KeyQuery()
        (query.usage, query.per, query.key) = (usage, unit.map { .calendar($0) }, key.map { Array($0.utf8) })
        guard case .listed(let page) = answer(to: query) else { preconditionFailure("no page") }
        return page
    }

    /// All rows that are kept of one key.
    func rows(per unit: CalendarUnit? = nil, key: String = "k") -> [WindowUsage] {
        page(.since(0), per: unit, key: key).keys.flatMap(\.usage)
    }

    /// Nil if the key is in no list.
    var state: KeyState? { page(key: "k").keys.first?.state }

    func notices(after cursor: Notice.Cursor? = nil, top: Int = 1_000) -> NoticePage {
        ledger.table.notices(after: cursor, top: top, in: 1) { _ in true }
    }

    var shares: [Int] { notices().notices.map(\.notice.percent) }

    /// Lets both replicas remove all that has expired.
    func sweep() {
        let interval: UInt64 = snapshotInterval
        snapshotInterval = 64
        for _ in 0..<200 { apply([.readClock]) }
        snapshotInterval = interval
    }
}

extension KeyAnswer {
    var isRefused: Bool { if case .refused = self { true } else { false } }
}
