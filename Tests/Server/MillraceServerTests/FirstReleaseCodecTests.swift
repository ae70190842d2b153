import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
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
}
