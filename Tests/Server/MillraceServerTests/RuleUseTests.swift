import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceServer

/// How the nodes find out which rules have had calls lately.
struct RuleUseTests {
    private let start = ClockTime(ns: 5)

    @Test func aCallCountsForTenMinutesAfterItsCounterHasGrown() {
        var calls = RecentCalls()
        let once = RuleDecisions(allowed: 1)
        calls.read([("quiet", once), ("busy", once), ("deleted", once)], now: start)
        let last: ClockTime = start + (RecentCalls.span - 1)
        #expect(calls.used(of: ["quiet", "unused"], now: last) == ["quiet"])
        calls.read([("quiet", once), ("busy", once), ("busy", RuleDecisions(limited: 1))], now: last)
        #expect(calls.used(of: ["quiet", "busy", "deleted"], now: last) == ["quiet", "busy"])
        #expect(calls.used(of: ["quiet", "busy"], now: start + 600_000_000_000) == ["busy"])
    }

    @Test func anInquiryEndsWhenAllHaveAnsweredOrWithoutTheSilent() {
        var inquiries = RuleUseInquiries()
        #expect(inquiries.begin(1, own: ["a"], asking: [], now: start) == ["a"])
        for number: UInt64 in [2, 3] {
            #expect(inquiries.begin(number, own: ["a"], asking: [NodeID(2), NodeID(3)], now: start) == nil)
            #expect(inquiries.receive(["b"], to: number, from: NodeID(2)) == nil)
        }
        #expect(inquiries.receive(["c"], to: 2, from: NodeID(3)) == ["a", "b", "c"])
        #expect(inquiries.expire(now: start + (RuleUseInquiries.patience - 1)).isEmpty)
        #expect(inquiries.expire(now: start + RuleUseInquiries.patience) == [3: ["a", "b"]])
        #expect(inquiries.receive(["c"], to: 3, from: NodeID(3)) == nil)
    }

    @Test func aMessageIsReadOnlyWhole() throws {
        let message = RuleUseMessage(kind: .answer, number: 7, rules: ["api", "login"])
        let bytes: [UInt8] = message.bytes
        #expect(try RuleUseMessage(decoding: bytes[...]) == message)
        for broken in bytes.indices.map({ bytes[..<$0] }) + [(bytes + [0])[...]] {
            #expect(throws: DecodingFailure.self) { try RuleUseMessage(decoding: broken) }
        }
    }
}
