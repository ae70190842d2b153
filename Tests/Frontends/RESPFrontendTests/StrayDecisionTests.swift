import FrontendTestSupport
import MillraceBasics
import MillraceLimiterCore
import MillraceRESPFrontend
import TestSupport
import Testing

/// A client gets one reply for each command, even if the runtime repeats decisions or mixes them up.
@Suite struct StrayDecisionTests {
    /// A decision of a new owner that does not know the exact state of an empty bucket.
    static func allowedLater(_ seconds: Int64) -> Decision {
        Decision.admitted(
            limit: 5, remaining: 0, resetAfter: 200_000_000_000,
            dueIn: seconds * 1_000_000_000)
    }

    @Test func requestsAboveTheBurstAreAnsweredAtOnce() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        #expect(conversation.send("CL.THROTTLE k 4 1 40 6") == "")
        let place = conversation.place(try #require(conversation.session.requests.first))
        var decision: Decision = Self.allowedLater(4)
        conversation.session.requests[0].question.interpret(&decision)
        #expect(conversation.session.decided(place, decision) == 0, "the reply is complete")
        #expect(conversation.take() == "*5|:1|:5|:0|:-1|:200")
        conversation.session.due(place)
        #expect(conversation.send("PING") == "+PONG")
    }

    @Test func requestsForZeroTokensAreNeverDelayed() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        #expect(conversation.send("CL.THROTTLE k 4 1 3600 0\nPING") == "")
        let place = conversation.place(try #require(conversation.session.requests.first))
        var decision: Decision = Self.allowedLater(360)
        conversation.session.requests[0].question.interpret(&decision)
        #expect(conversation.session.decided(place, decision) == 0)
        #expect(conversation.take() == "*5|:0|:5|:0|:-1|:200|+PONG")
    }

    @Test func repeatedDecisionsAreCountedAndIgnored() throws {
        let node = try TestNode()
        node.limiter.isHolding = true
        var conversation = Conversation(node)
        #expect(conversation.send("CL.THROTTLE k 4 1 40\nPING") == "")
        let place = conversation.place(try #require(conversation.session.requests.first))
        #expect(conversation.session.decided(place, Self.allowedLater(4)) == 4_000_000_000)
        #expect(conversation.session.decided(place, Self.allowedLater(0)) == 0)
        #expect(conversation.session.decided(place &+ 1, Self.allowedLater(0)) == 0, "a PING waits there")
        #expect(conversation.session.decided(place &- 1, Self.allowedLater(0)) == 0)
        #expect(conversation.take() == "", "its turn has not come")
        conversation.session.due(place)
        conversation.session.due(place)
        #expect(conversation.take() == "*5|:0|:5|:0|:-1|:196|+PONG")
        #expect(conversation.session.counts[.strayDecisions] == 4)
    }

    /// Decisions with extreme numbers for requests that wait, are answered, or were never made.
    @Test(arguments: Tier.sample(0..<20, first: 6))
    func anyDecisionsInAnyOrder(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        let node = try TestNode()
        node.limiter.isHolding = true
        var options = RESPServer.Options()
        options.maximumWaiting = 1 + random.below(40)
        var conversation = Conversation(node, options)
        let commands = [
            "PING", "CL.THROTTLE a 4 1 40", "CL.THROTTLE a 4 1 40 0", "CL.THROTTLE a 4 1 40 6", "MR.ACQUIRE slow k",
            "CL.THROTTLE a 0 1 1152921504 9223372036854775807", "MR.ACQUIRE api k 0", "NOPE", "ECHO x",
            "INCREX a UBOUND 4 EX 9", "GET a", "INCR a", "DEL a b",
        ]
        var asked = 0
        var replies = 0
        var places: [UInt32] = [0]
        var later: [UInt32] = []
        // Each line begins a reply, unless it is an element of an array or the text of a bulk string.
        func read(_ text: String) {
            for line in text.split(separator: "|") {
                replies += 1 - (line.first == "*" ? Int(line.dropFirst())! : line.first == "$" && line != "$-1" ? 1 : 0)
            }
        }
        for _ in 0..<3000 {
            switch random.below(6) {
            case 0...1 where asked < 1000:
                asked += 1
                read(conversation.send(commands[random.below(commands.count)]))
                places += conversation.session.requests.map { UInt32(truncatingIfNeeded: $0.number) }
                conversation.session.requests = []
            case 2:
                _ = conversation.executePlainCommands()
                if !later.isEmpty { conversation.session.due(later.remove(at: random.below(later.count))) }
            default:
                let place = places[random.below(places.count)] &+ UInt32(random.below(3)) &- 1
                if conversation.session.decided(place, Self.anyDecision(&random)) > 0 { later.append(place) }
            }
            read(conversation.take())
        }
        // In the end, the runtime decides everything. Each command must have one reply.
        for _ in 0..<3000 where conversation.unreadCount > 0 || !conversation.session.isSettled {
            _ = conversation.executePlainCommands()
            places += conversation.session.requests.map { UInt32(truncatingIfNeeded: $0.number) }
            conversation.session.requests = []
            for place in places { _ = conversation.session.decided(place, Self.allowedLater(0)) }
            places = []
            for place in later { conversation.session.due(place) }
            read(conversation.take())
            conversation.feed([])
        }
        read(conversation.take())
        #expect(replies == asked, "seed \(seed)")
    }

    static let extremes: [Int64] = [.min, .min + 1, -1, 0, 1, 999_999, 1_000_000_000, .max - 1, .max]

    static func anyDecision(_ random: inout SplitMix64) -> Decision {
        func number() -> Int64 { extremes[random.below(extremes.count)] }
        let cause = Decision.Cause(rawValue: UInt8(1 + random.below(4)))!
        let result: CallResult = [.admitted, .refused(by: .rate), .undecided(cause)][random.below(3)]
        let wait: Wait? = [nil, .forever, .untilCredits, .nanoseconds(number()), .nanoseconds(number())][
            random.below(5)]
        var decision = Decision.admitted(limit: number(), remaining: number(), resetAfter: number(), dueIn: number())
            .showing(result, wait: wait)
        decision.isIsolated = random.below(2) == 0
        decision.isShadowed = random.below(2) == 0
        return decision
    }
}
