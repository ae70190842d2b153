import MillraceBasics
import MillraceDataPlaneShares
import MillraceLimiterCore
import TestSupport
import Testing

/// What nodes tell each other of their data planes.
@Suite struct DemandNoticeTests {
    private static func notice(_ count: Int) -> DemandNotice {
        DemandNotice(
            (0..<count).map {
                DemandNotice.Item(bucket: BucketID(high: 1, low: UInt64($0)), demand: Double($0) / 4)
            })
    }

    @Test(arguments: [0, 1, DemandNotice.maximumItems]) func noticesSurviveTheirEncoding(count: Int) throws {
        let notice = Self.notice(count)
        #expect(DemandNotice.isOne(notice.bytes[...]))
        #expect(try DemandNotice(decoding: notice.bytes[...]) == notice)
    }

    @Test func wrongNoticesAreRefused() throws {
        let valid = Self.notice(2).bytes
        let wrong: [[UInt8]] = [
            Self.notice(DemandNotice.maximumItems + 1).bytes, valid.dropLast(), valid + [0], [], [0x57, 0, 0, 0, 0],
        ]
        for bytes in wrong {
            #expect(throws: DecodingFailure.self) { try DemandNotice(decoding: bytes[...]) }
        }
        for demand in [-1, -0.0, .infinity, .nan] as [Double] {
            let notice = DemandNotice([.init(bucket: BucketID(high: 1, low: 1), demand: demand)])
            #expect(throws: DecodingFailure.self) { try DemandNotice(decoding: notice.bytes[...]) }
        }
    }

    /// Changed notices are refused or valid, and no demand confuses the division.
    @Test func hostileNoticesEndNothing() throws {
        let valid = Self.notice(3).bytes
        let division = TestDivision(try ModelTests.limit(10, per: 1))
        var (random, accepted) = (SplitMix64(seed: 3), 0)
        for i in FuzzRun("demand notices", usually: 5_000) {
            var bytes = valid
            random.change(&bytes)
            guard let notice = try? DemandNotice(decoding: bytes[...]) else { continue }
            accepted += 1
            let now = ClockTime(ns: 1_000_000_000_000 + Int64(i) * 100_000_000)
            _ = division.report(QuotaUsage(denied: 100), from: DataPlaneID(1), at: now)
            for item in notice.items { division.hear(item.demand, from: NodeID(UInt32(1 + i % 50)), at: now) }
            if let cost = division.next(at: now).cost {
                if !(1...10).contains(cost) { Issue.record("notice \(i) leads to a cost of \(cost)") }
                _ = division.bought(remaining: 5, at: now)
            }
        }
        #expect(accepted > FuzzRun.share(of: 100))
    }
}
