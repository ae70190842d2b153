import Basics
import Holders
import LimiterCore
import Testing

@testable import MillraceServer

@Suite struct FirstReleaseCodecTests {
    @Test func readsFormatTwoOnly() throws {
        #expect(try FirstReleaseCodec.decode([2, 68]) == .goodbye)
        for bytes in [[3, 68], [2], []] as [ArraySlice<UInt8>] {
            #expect(throws: DecodingFailure.self) { try FirstReleaseCodec.decode(bytes) }
        }
    }

    @Test func answersDoNotSayThatTokensMayComeBack() throws {
        func answer(mayFall: Bool) -> ClientMessage {
            let item = AnswerItem(
                range: RangeID(5), id: BucketID(high: 1, low: 2), tat: AxisTime(ns: 3), mayFall: mayFall, allowance: nil
            )
            return .answer(
                Answer(
                    conversation: 1, number: 2, readings: [], items: [item],
                    verdicts: VerdictBatch(first: 0, verdicts: [])))
        }
        let bytes = FirstReleaseCodec.encode(answer(mayFall: true))
        #expect(try FirstReleaseCodec.decode(bytes[...]) == answer(mayFall: false))
    }

    @Test func rulesHaveNeitherTrialsNorSlots() throws {
        let plain = try Rule(name: "api", limit: Limit(tokens: 10, per: 1_000_000_000, burst: 5))
        let slots = try plain.limiting(to: Concurrency(slots: 2, lease: 10_000_000_000, weights: []))
        let trial = try Rule(name: "next", limit: plain.limit).trying(beside: "api")
        let known = FirstReleaseCodec.known(of: [slots, trial].map { VersionedRule(rule: $0, version: 1) })
        #expect(known == [VersionedRule(rule: plain, version: 1)])
    }
}
