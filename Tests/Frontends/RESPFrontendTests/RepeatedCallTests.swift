import FrontendTestSupport
import MillraceLimiterCore
import MillraceRESPFrontend
import Testing

/// `MR.ACQUIRE` with an `ID`.
@Suite struct RepeatedCallTests {
    @Test func anIDCountsOnceAndForOneCost() throws {
        let node = try TestNode()
        let quota = try Quota(tokens: 10, per: .duration(60_000_000_000))
        try node.limiter.put([Rule(name: "sold", limit: .unlimited).with(quotas: [quota], plans: [])])
        var conversation = Conversation(node)
        // The request with the id must wait for the one before it.
        #expect(conversation.send("MR.ACQUIRE sold k ID a\nMR.ACQUIRE sold k 9 id b").hasSuffix("|:0|:10|:0|:-1|:60"))
        #expect(conversation.send("MR.ACQUIRE sold k 9 NORMAL ID b").hasPrefix("*5|:0|"))
        #expect(conversation.send("MR.ACQUIRE sold k 2 ID b").hasPrefix("-ERR this ID was used for another"))
        #expect(conversation.send("MR.ACQUIRE sold k ID c").hasPrefix("*5|:1|"))
    }

    @Test func aRepeatPassesAlthoughItsPlanOrBurstIsGone() throws {
        let node = try TestNode()
        func rule(burst: Int64) throws -> Rule {
            try Rule(name: "sold", limit: Limit(tokens: burst, per: 3_600_000_000_000, burst: burst))
        }
        try node.limiter.put([rule(burst: 9).with(quotas: [], plans: [Plan(name: "pro", isUnlimited: true)])])
        var conversation = Conversation(node)
        let calls = [
            ("MR.ACQUIRE sold k PLAN pro ID ", "has no plan"), ("MR.ACQUIRE sold k 5 ID c", "above the burst"),
        ]
        for (call, _) in calls { #expect(conversation.send(call + "a").hasPrefix("*5|:0|")) }
        try node.limiter.put([rule(burst: 3)])
        for (call, error) in calls {
            #expect(conversation.send(call + "a").hasPrefix("*5|:0|"))
            #expect(conversation.send(call + "b").contains(error))
        }
    }

    @Test func aRuleOfTheOwnersTakesNoID() throws {
        let node = try TestNode()
        let limit = try Limit(tokens: 1, per: 3_600_000_000_000, burst: 1)
        try node.limiter.put([Rule(name: "kept", limit: limit).counted(by: .owners)])
        var conversation = Conversation(node)
        #expect(conversation.send("MR.ACQUIRE kept k ID a").hasPrefix("-ERR rule 'kept' says countedBy: owners"))
        #expect(conversation.send("MR.ACQUIRE kept k").hasPrefix("*5|:0|"))
    }

    @Test(arguments: ["ID", "ID ''", "ID a ID b", "ID " + String(repeating: "x", count: 256)])
    func aWrongIDTakesNothing(arguments: String) throws {
        var conversation = Conversation(try TestNode())
        #expect(conversation.send("MR.ACQUIRE api k \(arguments)").hasPrefix("-ERR "))
        #expect(conversation.session.counts[.submitted] == 0)
    }
}
