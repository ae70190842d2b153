import FrontendTestSupport
import MillraceLimiterCore
import MillraceRESPFrontend
import Testing

@Suite struct DatabaseTests {
    @Test func eachDatabaseHasItsOwnKeys() throws {
        var conversation = Conversation(try TestNode())
        for number in 0..<16 {
            #expect(conversation.send("SELECT \(number)\nCL.THROTTLE k 0 1 60") == "+OK|*5|:0|:1|:0|:-1|:60")
            #expect(conversation.send("GCRA k 0 1 60") == "*5|:1|:1|:0|:60|:60")
            #expect(conversation.send("CLIENT INFO").contains(" db=\(number) "))
        }
        #expect(conversation.send("RESET\nCLIENT INFO").contains(" db=0 "))
    }

    @Test(
        "The keys inside the cluster stay as they are, since usage is stored under them",
        arguments: [
            ("SELECT 0\nCL.THROTTLE k 0 1 60", "k"), ("SELECT 1\nCL.THROTTLE 2k 0 1 60", "⟦db1⟧2k"),
            ("SELECT 12\nGCRA k 0 1 60", "⟦db12⟧k"), ("SELECT 1\nCL.THROTTLE \"\" 0 1 60", "⟦db1⟧"),
            ("SELECT 1\nMR.ACQUIRE vip boss", "boss"),
        ])
    func storedKeys(commands: String, key: String) throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        #expect(conversation.send(commands) == "+OK")
        #expect(conversation.session.requests.map(\.key) == [Array(key.utf8)])
    }

    @Test func thePrefixCountsTowardsTheLengthOfAKey() throws {
        var conversation = Conversation(try TestNode())
        let key = String(repeating: "k", count: Rule.maximumKeyBytes - 10)
        #expect(conversation.send("SELECT 15\nCL.THROTTLE \(key) 0 1 60").hasPrefix("+OK|*5|:0"))
        #expect(conversation.send("CL.THROTTLE \(key)k 0 1 60").contains("the maximum is 4086"))
    }
}
