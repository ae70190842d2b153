import MillraceAccounts
import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import Testing

@testable import MillraceClusterState

/// What becomes of stored keys when their rule's keys become secret.
struct SecretKeyTests {
    private static let credential: [UInt8] = Array("sk_live_1".utf8)
    private static let fingerprint: [UInt8] = Array("sha256:992621cb15795f3e17e7e637aad64ef2".utf8)
    private static let day: Int64 = 86_400_000_000_000

    private final class Log {
        var state = ReplicatedState()
        var wall: Int64 = 1_800_000_000_000_000_000
        let rule: Rule

        /// A customer with two months of usage, a plan, credits, a notice, an override and an open reservation.
        init(format: Format, header: String) throws {
            let limit = try Limit(tokens: 1_000, per: 1_000_000_000, burst: 1_000)
            rule = try Rule(name: "r", limit: limit).overriding([.init(key: "sk_live_1", limit: limit)]).with(
                quotas: [Quota(tokens: 100, per: .calendar(.month)), Quota(tokens: 90, per: .calendar(.day))],
                plans: [Plan(name: "pro")]
            ).keeping(Bookkeeping(notifyAt: [50]).journaling(.calendar(.month))).keyed(by: .header(header))
            apply(.genesis(Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())))
            apply(.upgrade(to: format))
            put(rule)
            act(.plan("pro"), .credit(7), on: credential)
            operate(.request(request(60, of: credential)), .request(request(1, of: Array("address:192.0.2.7".utf8))))
            wall += 31 * day
            let reserving: AccountRequest = request(30, of: credential)
            var part = Reserved.Part(account: reserving.account, rule: reserving.limits.rule!, cost: 30)
            part.limits = reserving.limits
            operate(
                .call(
                    LoggedCall([reserving], reserving: Reserved(id: 9, life: day, caller: 0, cost: 30, parts: [part]))))
        }

        func apply(_ command: Command) { _ = state.apply(command, at: state.applied + 1) }

        func put(_ rule: Rule) { apply(.rules([.put(rule)], RequestID(incarnation: 1, number: state.applied))) }

        func operate(_ operations: AccountOperation...) {
            var batch = AccountBatch(
                proposer: NodeProcessID(node: NodeID(1), incarnation: 1), number: state.applied, after: state.applied,
                operations: operations)
            (batch.clock, batch.deadline) = (ClockReading(wall: wall, passed: wall - last), Period.latestTime)
            last = wall
            apply(.accounts(batch))
        }

        private lazy var last: Int64 = wall

        func act(_ actions: KeyRequest.Action..., on key: [UInt8]) {
            operate(.change(KeyRequest(rule: "r", items: actions.map { .init(key: key, action: $0) }), by: .unknown))
        }

        func request(_ cost: Int64, of key: [UInt8]) -> AccountRequest {
            var request = AccountRequest(
                account: state.accounts.account(of: key, rule: "r").id,
                limits: .rule(state.accounts.hash(ofRule: "r"), plan: .none), cost: cost, count: 1)
            (request.key, request.terms) = (KeyBytes(key), CallTerms(range: RangeID(0)))
            return request
        }

        var bills: [[UInt8]: KeyPage.Entry] {
            var query = KeyQuery()
            (query.usage, query.per) = (.since(0), .calendar(.month))
            guard case .listed(let page) = state.page(query, ofRule: "r") else { return [:] }
            return Dictionary(uniqueKeysWithValues: page.keys.map { ($0.key, $0) })
        }

        var hasCredential: Bool { state.snapshot().contains(credential) }
    }

    @Test(arguments: [true, false])
    func aCustomerKeepsEverythingButItsName(isUpgrade: Bool) throws {
        let log = try Log(format: isUpgrade ? .ledger : .newest, header: isUpgrade ? "X-Api-Key" : "X-Shop")
        let (late, version) = (log.request(5, of: Self.credential), log.state.applied)
        #expect(isUpgrade ? log.bills[Self.credential] != nil : log.hasCredential)
        if isUpgrade { log.apply(.upgrade(to: .newest)) } else { log.put(log.rule.withSecretKeys) }
        log.operate(.request(late))
        log.act(.credit(1), on: Self.credential)
        #expect(!log.hasCredential && log.state.rules[0].rule == log.rule.withSecretKeys)
        log.state = try ReplicatedState(snapshot: log.state.snapshot())
        log.apply(.rules([.rollBack(to: version, prefix: "")], RequestID(incarnation: 1, number: 99)))
        log.operate(.end(reservation: 9, actual: .all(12)), .request(log.request(1, of: Self.fingerprint)))

        #expect(Set(log.bills.keys) == [Self.fingerprint, Array("address:192.0.2.7".utf8)] && !log.hasCredential)
        let bill: KeyPage.Entry = try #require(log.bills[Self.fingerprint])
        #expect(bill.usage.map(\.used) == [60, 13] && bill.state.plan == "pro" && bill.state.terms.credits == 8)
        #expect(log.state.accounts.pastChanges.allSatisfy { $0.key == Self.fingerprint })
        log.act(.erase, on: Self.credential)
        #expect(log.bills[Self.fingerprint] == nil)
    }

    @Test func makingKeysReadableAgainIsALoss() throws {
        let plain: Rule = try Log(format: .newest, header: "X-Shop").rule
        #expect(
            RuleRisk(from: plain.withSecretKeys, to: plain) != nil
                && RuleRisk(from: plain, to: plain.withSecretKeys) == nil)
    }

    @Test func aCustomersNumberStaysReadable() throws {
        let log = try Log(format: .ledger, header: "X-Customer-Id")
        log.apply(.upgrade(to: .newest))
        #expect(log.bills[Self.credential]?.usage.map(\.used) == [60, 30])
    }

    @Test func aKeyThatIsStoredUnderBothNamesKeepsBothBills() throws {
        let log = try Log(format: .newest, header: "X-Shop")
        log.operate(.request(log.request(4, of: Self.fingerprint)))
        log.put(log.rule.withSecretKeys)
        #expect(log.bills.values.flatMap(\.usage).map(\.used).sorted() == [1, 4, 30, 60] && !log.hasCredential)
    }
}
