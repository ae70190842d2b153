import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceObservations

struct RefusalInquiryTests {
    private let peers: Set<NodeID> = [NodeID(2), NodeID(3)]

    private func refusal(at time: Int64, _ cause: PastRefusal.Cause = .rate) -> PastRefusal {
        PastRefusal(at: ClockTime(ns: time), cost: 3, cause: cause)
    }

    private func trace(at time: Int64) -> KeyTrace { KeyTrace(refusals: RefusalHistory(refusal(at: time))) }

    @Test func theAnswersOfAllNodesAreSortedByThisNodesClock() throws {
        var (inquiries, now) = (RefusalInquiries(), ClockTime(ns: 100))
        let named = KeyTrace(hasState: true, partyNames: [7: "web"])
        #expect(inquiries.begin(1, own: [trace(at: 50), KeyTrace()], asking: peers, now: now) == nil)
        // Neither a repeat counts, nor a key that nobody has asked about.
        for _ in 0..<2 {
            #expect(inquiries.receive([0: trace(at: -70), 2: named], to: 1, from: NodeID(2), now: now) == nil)
        }
        let answer = inquiries.receive([0: trace(at: -10), 1: named], to: 1, from: NodeID(3), now: now)
        let all = try #require(answer)
        #expect(all.traces[0].refusals?.last.map(\.at.ns) == [30, 50, 90] && all.traces[0].refusals?.count == 3)
        #expect(all.traces[1] == named && all.isComplete)
    }

    @Test func aSilentNodeDelaysOnlyOneInquiry() {
        var (inquiries, now) = (RefusalInquiries(), ClockTime(ns: 0))
        #expect(inquiries.begin(1, own: [trace(at: 0)], asking: peers, now: now) == nil)
        #expect(inquiries.receive([:], to: 1, from: NodeID(2), now: now) == nil)
        #expect(inquiries.expire(now: now + 299_000_000).isEmpty)
        let partial = KeyFindings(traces: [trace(at: 0)], isComplete: false)
        #expect(inquiries.expire(now: now + 300_000_000).map(\.findings) == [partial])
        #expect(inquiries.begin(2, own: [], asking: peers, now: now) == nil)
        #expect(inquiries.receive([:], to: 2, from: NodeID(2), now: now) == KeyFindings(unknown: 0))
        // After its late answer, inquiries wait for it again.
        #expect(inquiries.receive([:], to: 2, from: NodeID(3), now: now) == nil)
        #expect(inquiries.begin(3, own: [], asking: peers, now: now) == nil)
        #expect(inquiries.receive([:], to: 3, from: NodeID(2), now: now) == nil)
    }

    @Test func theQuestionAboutOneKeyAndItsAnswerHaveTheBytesOfTheLastRelease() {
        func word(_ low: UInt8, bytes: Int = 8) -> [UInt8] { [low] + Array(repeating: 0, count: bytes - 1) }
        let question: [[UInt8]] = [[0x46, 0], word(7), word(1, bytes: 4), word(1), word(2)]
        #expect(RefusalMessage.question(number: 7, [BucketID(high: 1, low: 2)]).bytes == Array(question.joined()))
        let answer: [[UInt8]] = [[0x46, 1], word(7), word(1, bytes: 4), [5, 3, 1]]
        #expect(RefusalMessage.answer(number: 7, [refusal(at: -5, .block)]).bytes == Array(answer.joined()))
    }

    @Test func messagesSurviveTheirEncodingAndNoPartOfOneIsTaken() throws {
        let causes: [PastRefusal.Cause] = [
            .rate, .block, .room, .quota(nil), .quota(.calendar(.month)), .cap(.calendar(.month)), .slots,
        ]
        let (id, refusals) = (BucketID(high: 1, low: 2), causes.map { refusal(at: -5, $0) })
        let flood = KeyTrace(refusals: RefusalHistory(last: refusals, count: 5_000, since: ClockTime(ns: -90)))
        let messages: [RefusalMessage] = [
            .question(number: 7, [id]), .answer(number: 7, refusals),
            .search(number: 7, [KeyIdentities(rule: 3, range: RangeID(63), own: id, rates: [], slots: id)]),
            .traces(number: 7, [0: flood, 255: KeyTrace(hasState: true, partyNames: [1: "", 2: "web"])]),
        ]
        for message in messages {
            let bytes: [UInt8] = message.bytes
            #expect(try RefusalMessage(decoding: bytes[...]) == message && RefusalMessage.isOne(bytes[...]))
            for end in bytes.indices {
                #expect(throws: DecodingFailure.self) { try RefusalMessage(decoding: bytes[..<end]) }
            }
        }
    }
}
