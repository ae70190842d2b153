import FrontendTestSupport
import MillraceLimiterCore
import MillraceRESPFrontend
import Testing

/// `MR.ACQUIRE` on a rule with a quota and plans.
@Suite struct PlanTests {
    private static func node() throws -> TestNode {
        let node = try TestNode()
        let (free, pro): (Quota, Quota) = (
            try Quota(tokens: 10, per: .duration(60_000_000_000)), try Quota(tokens: 99, per: .duration(60_000_000_000))
        )
        let rules: [Rule] = [
            try Rule(name: "plain", limit: Limit(tokens: 1, per: 1_000_000_000, burst: 1)),
            try Rule(name: "sold", limit: Limit(tokens: 500, per: 1_000_000_000, burst: 500))
                .with(quotas: [free], plans: [Plan(name: "pro", quotas: [pro]), Plan(name: "team")]),
        ]
        try node.limiter.put(rules)
        node.limiter.isHolding = true
        return node
    }

    @Test(
        arguments: [
            ("", nil, 1, .normal), ("PLAN pro", "pro", 1, .normal), ("7 plan pro", "pro", 7, .normal),
            ("7 CRITICAL PLAN team", "team", 7, .critical), ("0 PLAN pro critical", "pro", 0, .critical),
        ] as [(String, String?, Int64, Priority)])
    func aRequestNamesItsPlan(arguments: String, plan: String?, cost: Int64, priority: Priority) throws {
        var conversation = Conversation(try Self.node())
        #expect(conversation.send("MR.ACQUIRE sold ann \(arguments)") == "")
        let request: PendingRequest = try #require(conversation.session.requests.first)
        #expect(request.bucket.isAccount && request.bucket.plan == plan.map { PlanID(name: $0) } ?? PlanID.none)
        #expect(request.cost == cost && request.bucket.priority == priority)
    }

    @Test(arguments: [
        ("sold ann 1 PLAN gold", "-ERR rule 'sold' has no plan 'gold'; use one of pro, team"),
        ("plain ann 1 PLAN pro", "-ERR rule 'plain' has no plan 'pro'; omit PLAN"),
        ("sold ann 1 PLAN", "-ERR wrong number of"), ("sold ann PLAN pro PLAN pro", "-ERR wrong number of"),
        ("sold ann 100", "-ERR a cost of 100 is above the most that rule 'sold' admits at a time, which is 99;"),
    ])
    func wrongRequestsAreToldWhatToWrite(arguments: String, error: String) throws {
        var conversation = Conversation(try Self.node())
        conversation.node.limiter.isHolding = false
        let answer: String = conversation.send("MR.ACQUIRE \(arguments)")
        #expect(answer.hasPrefix(error), "\(answer)")
    }

    @Test(arguments: [(50, ["0", "60", "45"]), (Overage.unlimited, ["0", "10", "0"])] as [(Int64, [String])])
    func theLimitIncludesOverageThatHasANumber(overage: Int64, figures: [String]) throws {
        var conversation = Conversation(try TestNode())
        let quota = try Quota(tokens: 10, per: .calendar(.month))
        try conversation.node.limiter.put([
            Rule(name: "sold", limit: .unlimited).with(quotas: [quota], overage: overage)
        ])
        conversation.node.limiter.isHolding = false
        for cost in [15, 0] {
            let answer: String = conversation.send("MR.ACQUIRE sold ann \(cost)")
            #expect(answer.matches(of: #/:(-?\d+)/#).prefix(3).map { String($0.1) } == figures, "\(answer)")
        }
    }

    @Test func theLimitIncludesTheKeysCredits() throws {
        var conversation = Conversation(try Self.node())
        conversation.node.limiter.isHolding = false
        try conversation.node.limiter.apply(.credit(300), to: "ann", of: "sold")
        let answer: String = conversation.send("MR.ACQUIRE sold ann")
        #expect(answer.matches(of: #/:(-?\d+)/#).prefix(3).map { String($0.1) } == ["0", "310", "309"], "\(answer)")
    }
}
