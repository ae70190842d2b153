import MillraceBasics
import MillraceRuleFiles
import TestSupport
import Testing

/// The times in `since` and `until`.
@Suite struct TimeTextTests {
    private static let second: Int64 = 1_000_000_000
    private static let newYear: Int64 = 1_798_761_600 * second

    @Test(
        arguments: [
            ("2027-01-01", 0), ("2027-01-01T00:00:01Z", 1_000), ("2027-01-01t00:00:00.25z", 250),
            ("2027-01-01T09:00:00+09:00", 0), ("2027-01-01 09:00:00 09:00", 0), ("2026-12-31T20:30:00-03:30", 0),
            ("2027-01-01T00:00:00.00100000000000000000000009Z", 1), ("2028-02-29", 424 * 86_400_000),
        ] as [(String, Int64)])
    func spellings(text: String, milliseconds: Int64) {
        #expect(TimeText.parse(text) == Self.newYear + milliseconds * 1_000_000)
    }

    @Test(arguments: [
        "", "2027", "2027-01", "2027-1-1", "2027-02-29", "2027-04-31", "2027-13-01", "2027-00-10", "0000-00-00",
        "2027-01-01T", "2027-01-01T09:00:00", "2027-01-01T24:00:00Z", "2027-01-01T09:00:00.Z", "2027-01-01T09:00Z",
        "2027-01-01T09:00:00+9", "2027-01-01T09:00:00Z ", "２０２７-01-01", "1798761600",
        "2027-01-01T09:61:00Z", "2027-01-01T09:00:00+09:61", "2027-01-01T09:00:00+09:0x", "2027-01-01T09:00:00.1.2Z",
        "2027-01-01T09:00:00+09:0９", "27-01-01T09:00:00Z",
    ])
    func mistakes(text: String) { #expect(TimeText.parse(text) == nil) }

    @Test func farTimesDoNotOverflow() {
        #expect(TimeText.parse("0001-01-01") == .min && TimeText.parse("9999-12-31T23:59:59-12:00") == .max)
    }

    @Test func aFractionKeepsEachNanosecond() {
        #expect(TimeText.parse("2027-01-01T00:00:00.123456789Z") == Self.newYear + 123_456_789)
    }

    @Test func whatIsWrittenIsReadAgain() {
        var random = SplitMix64(seed: 1)
        for _ in 0..<1_000 {
            let time: Int64 = Int64(random.below(4_000_000_000)) * Self.second
            #expect(TimeText.parse(TimeText.render(time)) == time)
        }
    }
}
