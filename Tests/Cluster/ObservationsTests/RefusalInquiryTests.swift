import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceObservations

struct RefusalInquiryTests {
    private let peers: Set<NodeID> = [NodeID(2), NodeID(3)]

    private func refusal(at time: Int64, _ cause: PastRefusal.Cause = .rate) -> PastRefusal {
        PastRefusal(at: ClockTime(ns: time), cost: 3, cause: cause)
    }

    @Test func theAnswersOfAllNodesAreSortedByThisNodesClock() {
        var (inquiries, now) = (RefusalInquiries(), ClockTime(ns: 100))
        #expect(inquiries.begin(1, own: [refusal(at: 50)], asking: peers, now: now) == nil)
        #expect(inquiries.receive([refusal(at: -70)], to: 1, from: NodeID(2), now: now) == nil)
        let all = inquiries.receive([refusal(at: -10)], to: 1, from: NodeID(3), now: now)
        #expect(all?.map(\.at.ns) == [90, 50, 30])
    }

    @Test func aSilentNodeDelaysOnlyOneInquiry() {
        var (inquiries, now) = (RefusalInquiries(), ClockTime(ns: 0))
        #expect(inquiries.begin(1, own: [refusal(at: 0)], asking: peers, now: now) == nil)
        #expect(inquiries.receive([], to: 1, from: NodeID(2), now: now) == nil)
        #expect(inquiries.expire(now: now + 299_000_000).isEmpty)
        #expect(inquiries.expire(now: now + 300_000_000).map(\.refusals) == [[refusal(at: 0)]])
        #expect(inquiries.begin(2, own: [], asking: peers, now: now) == nil)
        #expect(inquiries.receive([], to: 2, from: NodeID(2), now: now) == [])
        // After its late answer, inquiries wait for it again.
        #expect(inquiries.receive([], to: 2, from: NodeID(3), now: now) == nil)
        #expect(inquiries.begin(3, own: [], asking: peers, now: now) == nil)
        #expect(inquiries.receive([], to: 3, from: NodeID(2), now: now) == nil)
    }

    @Test func messagesSurviveTheirEncodingAndNoPartOfOneIsTaken() throws {
        let causes: [PastRefusal.Cause] = [
            .rate, .block, .room, .quota(nil), .quota(.calendar(.month)), .cap(.calendar(.month)),
        ]
        let messages: [RefusalMessage] = [
            .question(number: 7, [BucketID(high: 1, low: 2)]), .answer(number: 7, causes.map { refusal(at: -5, $0) }),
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
