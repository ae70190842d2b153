import MillraceBasics
@testable import MillraceClusterState
import MillraceLimiterCore
import Testing

/// The numbers that safety depends on.
struct ClusterParametersTests {
    @Test("The margin is twice rho over the horizon and the grace, rounded up: about 10 ms by default")
    func margin() {
        var parameters = ClusterParameters()
        #expect(parameters.margin == 10_750_001)
        parameters.rho = 0
        #expect(parameters.margin == 1)
        // The largest that are allowed do not overflow.
        parameters.rho = 100_000_000
        parameters.horizon = 75_000_000_000
        parameters.grace = 600_000_000_000
        #expect(parameters.refusal == nil && parameters.margin == 135_000_000_001)
    }

    @Test("The wide slack is the whole tolerance up to 250 ms, then 250 ms or a tenth, and nothing for an exact rule")
    func slack() {
        let parameters = ClusterParameters()
        let cases: [(tolerance: Int64, slack: Int64)] = [
            (1, 1), (249_999_999, 249_999_999), (250_000_000, 250_000_000), (250_000_001, 250_000_000),
            (2_500_000_000, 250_000_000), (2_500_000_010, 250_000_001), (86_400_000_000_000, 8_640_000_000_000),
            (Limit.maximumTolerance, Limit.maximumTolerance / 10),
        ]
        for (tolerance, slack) in cases {
            #expect(parameters.wideSlack(tolerance: tolerance, exact: false) == slack)
            #expect(parameters.wideSlack(tolerance: tolerance, exact: true) == 0)
        }
    }

    @Test("Slack is at most five seconds, and nothing if a token takes longer")
    func shortSlack() throws {
        func slack(_ tokens: Int64, per seconds: Int64) throws -> Int64 {
            ClusterParameters().slack(
                of: BucketTerms(try Limit(tokens: tokens, per: seconds * 1_000_000_000, burst: tokens)))
        }
        #expect(try slack(100, per: 10) == 1_000_000_000)
        #expect(try slack(720, per: 3_600) == 5_000_000_000)
        #expect(try slack(719, per: 3_600) == 0)
    }

    @Test("Slack never exceeds the tolerance, whatever the log says")
    func slackIsBounded() {
        var parameters = ClusterParameters()
        parameters.minimumSlack = .max
        #expect(parameters.refusal == nil)
        #expect(parameters.wideSlack(tolerance: 5_000_000_000, exact: false) == 5_000_000_000)
    }

    @Test("Each limit, at its edges and one past them")
    func limits() {
        func check<Value: FixedWidthInteger>(
            _ field: WritableKeyPath<ClusterParameters, Value>, _ range: ClosedRange<Value>
        ) {
            var parameters = ClusterParameters()
            for good in [range.lowerBound, range.upperBound] {
                parameters[keyPath: field] = good
                #expect(parameters.refusal == nil)
            }
            for bad in [range.lowerBound - 1, range.upperBound + 1] {
                parameters[keyPath: field] = bad
                #expect(parameters.refusal != nil)
            }
        }
        check(\.rho, 0...100_000_000)
        check(\.horizon, 1_000_000...75_000_000_000)
        check(\.grace, 0...600_000_000_000)
        check(\.boundsPerRange, 16...16_777_216)
        check(\.bucketsPerRange, 16...16_777_216)
        var parameters = ClusterParameters()
        parameters.minimumSlack = -1
        #expect(parameters.refusal != nil)
        parameters.minimumSlack = 0
        #expect(parameters.refusal == nil)
        parameters.slackDivisor = 0
        #expect(parameters.refusal != nil)
    }
}

extension ClusterParameters {
    /// Why it is refused; nil if it is valid.
    fileprivate var refusal: String? {
        do { try validate() } catch { return error.description }
        return nil
    }
}
