import MillraceAccessTokens
import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceOperations
import MillraceSlots
import Testing

@testable import MillraceServer

/// What a node does with the messages of a client that still knows a rule which its token lacks.
@Suite struct ClientBoundaryTests {
    private let boundary = ClientBoundary(RuleReach(prefixes: ["search-"]))
    private let directory: RuleDirectory

    init() throws {
        let limit = try Limit(tokens: 1, per: 1_000_000_000, burst: 5)
        directory = RuleDirectory(
            rules: try ["search-api", "zebra-api"].map {
                VersionedRule(rule: try Rule(name: $0, limit: limit), version: 1)
            },
            hash: KeyedHash(secret: (1, 2)), drift: DriftBound(partsPerBillion: 0))
    }

    private func bucket(_ rule: String) -> RequestedBucket {
        let (name, key): ([UInt8], [UInt8]) = (Array(rule.utf8), [1])
        return directory.bucket(rule: name.span.bytes, key: key.span.bytes)!
    }

    private func request(to account: String, under rule: String) -> AccountRequest {
        var request = AccountRequest(
            account: directory.account(of: bucket(account), key: [1]).id,
            limits: .rule(bucket(rule).ruleHash, plan: .none), cost: 1, count: 1)
        request.key = KeyBytes([1])
        return request
    }

    @Test func onlyOperationsOnOwnAccountsPassAndAllKeepTheirNumbers() throws {
        let own: AccountRequest = request(to: "search-api", under: "search-api")
        let other: AccountRequest = request(to: "zebra-api", under: "zebra-api")
        let operations: [AccountOperation] = [
            .request(other), .call(LoggedCall([own, other], reserving: nil)), .request(own),
            .request(request(to: "zebra-api", under: "search-api")),
            .putBack(AccountReturn(account: other.account, limits: other.limits, tokens: 1, time: 0)),
        ]
        let screening = try boundary.screen(.accountOperations(first: 10, operations), in: directory)
        #expect(screening.passed == [.accountOperations(first: 13, [.request(own)])])
        let refusal = AccountAnswer(.undecided(.overloaded))
        #expect(
            screening.replies == [
                .accountAnswers([10, 11, 12, 14, 15].map { NumberedAnswer(number: $0, answer: refusal) })
            ])
    }

    @Test func anItemOfAnotherRuleOrOfNoneHasNoKnownVersion() throws {
        let items: [ReportItem] = ["search-api", "zebra-api", ""].map { name in
            let bucket: RequestedBucket = bucket(name.isEmpty ? "zebra-api" : name)
            var item = ReportItem(range: bucket.range, id: bucket.id, terms: bucket.terms)
            item.name = ItemName(rule: Array(name.utf8), version: 1, key: [1])
            return item
        }
        let report = Report(conversation: 1, number: 1, verdictsSeen: 0, items: items)
        guard case .report(let passed) = try boundary.screen(.report(report), in: directory).passed.first else {
            Issue.record("the report must be answered")
            return
        }
        #expect(passed.items.map(\.name?.version) == [1, .max, .max])
    }

    @Test(arguments: ["search-api", "zebra-api"])
    func callsSlotsFiguresAndBlocks(rule: String) throws {
        let isOwn: Bool = rule == "search-api"
        let permits: [JointCall.Permit] = ["search-api", rule].map { .init(bucket: bucket($0), key: [1], cost: 1) }
        let call = try #require(NamedCall(JointCall(.acquire, permits: permits), in: directory))
        var generator = SystemRandomNumberGenerator()
        let slot: SlotRequest = .take(SlotID(from: &generator), rule: rule, key: [1], client: "", wait: 0)
        let cases: [(ClientMessage, ClientMessage)] = [
            (.call(number: 1, call), .callReply(number: 1, .declined)),
            (.slotRequest(number: 1, slot), .slotAnswer(number: 1, .refused(.noSlots))),
        ]
        for (message, refusal) in cases {
            let screening = try boundary.screen(message, in: directory)
            #expect(screening.passed == (isOwn ? [message] : []) && screening.replies == (isOwn ? [] : [refusal]))
        }
        var figures = ClientFigures()
        figures.add(RuleDecisions(allowed: 1), ofRule: rule)
        #expect(
            try boundary.screen(.figures(figures), in: directory).passed == [
                .figures(isOwn ? figures : ClientFigures())
            ])
        #expect((boundary.shown(.keyBlocked(KeyRequest(rule: rule, key: [1], action: .block(1)))) != nil) == isOwn)
    }
}
