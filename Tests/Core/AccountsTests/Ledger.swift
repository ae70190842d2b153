import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

let second: Int64 = 1_000_000_000
let hour = 3_600 * second
let day = 24 * hour
/// 1 January 2027, 00:00 UTC.
let newYear = 1_798_761_600 * second

let ampleRoom = AccountBudget.Amounts(places: 1_000, ids: 1_000, buckets: 1_000)

func quota(_ tokens: Int64, _ period: Period = .calendar(.month)) -> Quota { try! Quota(tokens: tokens, per: period) }

func rule(_ quotas: Quota..., plans: [Plan] = [], blockFor: Int64? = nil, name: String = "api") -> Rule {
    try! Rule(name: name, limit: .unlimited).with(quotas: quotas, plans: plans, blockFor: blockFor)
}

/// A table of accounts with a log that applies each operation at once.
struct Ledger: ~Copyable {
    static let hash = KeyedHash(secret: (1, 2))
    static let process = NodeProcessID(node: NodeID(1), incarnation: 7)

    var table = AccountTable()
    var index: LogIndex = 0
    var wall = newYear
    /// The real time since the last batch.
    var passed: Int64 = 0
    private(set) var rules: [Rule] = []
    private var format: Int?

    init(_ rules: Rule...) { follow(rules) }

    mutating func follow(_ rules: [Rule]) {
        self.rules = rules
        table.follow(rules.map { VersionedRule(rule: $0, version: 1) }, hash: Ledger.hash)
    }

    /// Switches to a log format. It begins with the newest one.
    mutating func use(format: Int) {
        self.format = format
        let lackedRows: Bool = table.semantics.lacksRows
        table.semantics = Semantics(logFormat: UInt8(format))
        table.notePeriods(of: rules)
        if table.semantics.lacksRows != lackedRows { follow(rules) }
    }

    mutating func wait(_ time: Int64) { (wall, passed) = (wall + time, passed + time) }

    func limits(rule: String = "api", plan: String? = nil) -> AccountLimits {
        .rule(table.hash(ofRule: rule), plan: plan.map(PlanID.init(name:)) ?? .none)
    }

    func account(_ key: String, rule: String = "api") -> BucketID {
        let bytes = Array(key.utf8)
        return Ledger.hash.bucket(rule: table.hash(ofRule: rule), key: bytes.span.bytes, identity: (0, 0), tau: 0).1
    }

    /// Whether a new key finds room in a budget of so many places.
    func hasRoom(under rule: String = "api", among places: Int) -> Bool {
        table.hasRoom(
            for: account("new", rule: rule), under: limits(rule: rule), in: table.budget(of: .init(places: places)))
    }

    /// Applies a batch as the leader would stamp it, after a trip through its encoding.
    mutating func apply(_ batch: AccountBatch) -> [AccountOutcome]? {
        var (batch, writer) = (batch, ByteWriter())
        (batch.clock, passed) = (ClockReading(wall: wall, passed: passed), 0)
        if format != 11 { batch.deadline = Period.latestTime }
        writer.write(batch)
        var reader = ByteReader(writer.bytes)
        let decoded = try? reader.readAccountBatch()
        #expect(decoded == batch)
        index += 1
        return table.apply(batch, at: index, drift: .standard)
    }

    mutating func apply(_ operation: AccountOperation) -> AccountOutcome {
        apply(AccountBatch(proposer: Ledger.process, number: index + 1, after: index, operations: [operation]))![0]
    }

    func request(
        _ count: UInt32 = 1, cost: Int64 = 1, key: String = "k", plan: String? = nil, want: Int64 = 0,
        purpose: Purpose = .take, window: CallerWindow? = nil
    ) -> AccountRequest {
        var request = AccountRequest(
            account: account(key), limits: window.map { .window($0) } ?? limits(plan: plan), purpose: purpose,
            cost: cost,
            count: count)
        request.want = want
        return request
    }

    @discardableResult
    mutating func ask(
        _ count: UInt32 = 1, cost: Int64 = 1, key: String = "k", plan: String? = nil, want: Int64 = 0,
        purpose: Purpose = .take, window: CallerWindow? = nil
    ) -> AccountAnswer {
        let request = request(count, cost: cost, key: key, plan: plan, want: want, purpose: purpose, window: window)
        guard case .answer(let answer) = apply(.request(request)) else { preconditionFailure("no answer") }
        return answer
    }

    mutating func look(plan: String? = nil) -> [AccountAnswer.Window] { Array(ask(cost: 0, plan: plan).windows) }

    mutating func putBack(_ tokens: Int64, of answer: AccountAnswer) {
        _ = apply(.putBack(AccountReturn(account: account("k"), limits: limits(), tokens: tokens, time: answer.time)))
    }

    @discardableResult
    mutating func change(_ actions: KeyRequest.Action..., key: String = "k") -> KeyAnswer {
        let request = KeyRequest(rule: "api", items: actions.map { KeyRequest.Item(key: Array(key.utf8), action: $0) })
        let outcome = apply(.change(request, by: ChangeOrigin(author: "support", wallTimeMs: 1)))
        guard case .changed(let answer) = outcome else { preconditionFailure("no answer") }
        return answer
    }

    /// Whether the key of a request is new, if the request will not need the judge; nil if it will.
    func shortWay(for request: AccountRequest) -> Bool? { table.isNewOnShortWay(request, at: table.clock) }

    var bytes: [UInt8] {
        var writer = ByteWriter()
        table.image().encode(into: &writer)
        return writer.bytes
    }

    /// Whether its format has snapshots. Those of earlier formats are only read.
    var writesSnapshots: Bool { format ?? 14 >= 14 }

    /// Goes on from a snapshot, by default from its own.
    mutating func restart(from snapshot: [UInt8]? = nil) throws {
        var reader = ByteReader(snapshot ?? bytes)
        let capacity: Int = table.journal.capacity
        table = AccountTable()
        table.journal.capacity = capacity
        if let format { table.semantics = Semantics(logFormat: UInt8(format)) }
        try table.read(from: &reader)
        try reader.finish()
        follow(rules)
    }
}
