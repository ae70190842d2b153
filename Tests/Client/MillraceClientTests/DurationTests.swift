import MillraceClient
import Testing

struct DurationTests {
    @Test(arguments: [Duration(attoseconds: .max), .seconds(1e19), .seconds(Int64.max), .nanoseconds(Int64.max)])
    func aDurationForNoLimitIsClamped(long: Duration) {
        #expect(long.nanoseconds == 1 << 61 && (.zero - long).nanoseconds == -(1 << 61))
    }

    @Test func otherDurationsKeepTheirWholeNanoseconds() {
        #expect([Duration.seconds(1.5), .milliseconds(-3)].map(\.nanoseconds) == [1_500_000_000, -3_000_000])
    }
}
