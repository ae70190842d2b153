import MillraceBasics
import MillraceDataPlaneShares
import MillraceLimiterCore
import Testing

/// Scripts of what happens to one bucket, step by step.
@Suite struct QuotaDivisionTests {
    private static func at(_ seconds: Double) -> ClockTime { ClockTime(ns: 1_000_000_000_000 + Int64(seconds * 1e9)) }

    private static func division(_ tokens: Int64, per seconds: Int64) throws -> TestDivision {
        TestDivision(try ModelTests.limit(tokens, per: seconds))
    }

    private let a = DataPlaneID(1)
    private let b = DataPlaneID(2)
    private let first = QuotaUsage(denied: 1, isFirst: true)

    /// What data planes are told, as text.
    private func text(_ orders: [QuotaDivision.Order]) -> [String] {
        orders.map { plane, order in
            let name = plane == a ? "a" : "b"
            switch order {
            case .allowAll: return "\(name) all"
            case .abandon: return "\(name) abandon"
            case .assign(let assignment): return "\(name) \(assignment.tokens) for \(assignment.seconds) s"
            }
        }
    }

    @Test func nothingIsAssignedBeforeItIsBought() throws {
        let division = try Self.division(60, per: 60)
        #expect(division.next(at: Self.at(0)).cost == nil)
        #expect(division.report(first, from: a, at: Self.at(0)))
        let step = division.next(at: Self.at(0))
        // The other half is for others.
        #expect(step.cost == 30 && step.orders.isEmpty)
        #expect(division.next(at: Self.at(0.1)).cost == nil)
        let orders = division.bought(remaining: 30, at: Self.at(0.1))
        #expect(text(orders) == ["a 30 for 60 s"])
        // It has enough for now.
        #expect(division.next(at: Self.at(1)).cost == nil)
    }

    @Test func whenTheBucketHasLessItIsAskedForLess() throws {
        let division = try Self.division(60, per: 60)
        _ = division.report(first, from: a, at: Self.at(0))
        #expect(division.next(at: Self.at(0)).cost == 30)
        division.refused(remaining: 10, at: Self.at(0))
        #expect(division.next(at: Self.at(0)).cost == 5)
        division.refused(remaining: 0, at: Self.at(0))
        // Now nothing is allowed, and the data plane hears it once.
        let step = division.next(at: Self.at(0))
        #expect(step.cost == nil && text(step.orders) == ["a 0 for 60 s"])
        #expect(division.next(at: Self.at(0.5)).orders.isEmpty)
        #expect(division.next(at: Self.at(1)).cost == 1)
    }

    @Test func aWrongAnswerOfTheBucketEndsNowhere() throws {
        let division = try Self.division(60, per: 60)
        _ = division.report(first, from: a, at: Self.at(0))
        var costs: [Int64] = []
        while let cost = division.next(at: Self.at(0)).cost, costs.count < 100 {
            costs.append(cost)
            division.refused(remaining: .max, at: Self.at(0))
        }
        #expect(costs == [30, 14, 6, 2, 1])
    }

    @Test func withoutTheOwnerNothingIsAllowed() throws {
        let division = try Self.division(60, per: 60)
        _ = division.report(first, from: a, at: Self.at(0))
        #expect(division.next(at: Self.at(0)).cost == 30)
        division.refused(remaining: nil, at: Self.at(0))
        #expect(text(division.next(at: Self.at(0)).orders) == ["a 0 for 60 s"])
        #expect(division.next(at: Self.at(0.9)).cost == nil)
        #expect(division.next(at: Self.at(1)).cost == 30)
    }

    /// A single token goes round, by demand.
    @Test func singleTokensAreDividedToo() throws {
        let division = try Self.division(1, per: 1)
        for plane in [a, b] { _ = division.report(first, from: plane, at: Self.at(0)) }
        _ = division.report(QuotaUsage(denied: 30), from: a, at: Self.at(5))
        _ = division.report(QuotaUsage(denied: 10), from: b, at: Self.at(5))
        var tokens = [a: Int64(0), b: 0]
        for second in 5..<45 {
            #expect(division.next(at: Self.at(Double(second))).cost == 1)
            for (plane, order) in division.bought(remaining: 0, at: Self.at(Double(second))) {
                if case .assign(let assignment) = order { tokens[plane]? += assignment.tokens }
            }
        }
        #expect(tokens == [a: 30, b: 10])
    }

    @Test func whatOtherNodesWantStaysInTheBucket() throws {
        let division = try Self.division(60, per: 60)
        _ = division.report(first, from: a, at: Self.at(0))
        _ = division.report(QuotaUsage(denied: 500), from: a, at: Self.at(5))
        division.hear(300, from: NodeID(2), at: Self.at(5))
        // A quarter of the half, and one for the beginning.
        #expect(division.next(at: Self.at(5)).cost == 8)
        _ = division.bought(remaining: 10, at: Self.at(5))
        // A quarter of the tokens that come back, and a little more.
        _ = division.report(QuotaUsage(allowed: 8, denied: 492), from: a, at: Self.at(10))
        #expect(division.next(at: Self.at(10)).cost == 1)
        _ = division.bought(remaining: 52, at: Self.at(10))
        // Nothing has been heard of the other node for a long time.
        _ = division.report(QuotaUsage(allowed: 1, denied: 699), from: a, at: Self.at(17))
        #expect(division.next(at: Self.at(17)).cost == 29)
    }

    @Test func whatWasAllowedWithoutATokenIsPaidFirst() throws {
        let division = try Self.division(60, per: 60)
        _ = division.report(QuotaUsage(allowed: 12, isFirst: true), from: a, at: Self.at(0))
        #expect(division.next(at: Self.at(0)).cost == 30)
        #expect(text(division.bought(remaining: 30, at: Self.at(0))) == ["a 18 for 60 s"])
    }

    /// After a change of nodes, a data plane still has its last assignment.
    @Test func aDataPlaneThatHasEnoughKeepsIt() throws {
        let division = try Self.division(86_400, per: 86_400)
        _ = division.report(QuotaUsage(allowed: 1), from: a, at: Self.at(0))
        #expect(division.next(at: Self.at(0)).cost == nil)
        _ = division.report(QuotaUsage(allowed: 1, denied: 1), from: a, at: Self.at(5))
        #expect(division.next(at: Self.at(5)).cost == 7_200)
    }

    @Test func anIdleDataPlaneIsAbandoned() throws {
        let division = try Self.division(10, per: 1)
        _ = division.report(first, from: a, at: Self.at(0))
        var orders: [QuotaDivision.Order] = []
        for second in 0...60 {
            if second > 0 { _ = division.report(QuotaUsage(), from: a, at: Self.at(Double(second))) }
            let step = division.next(at: Self.at(Double(second)))
            orders += step.orders
            if step.cost != nil { _ = division.bought(remaining: 5, at: Self.at(Double(second))) }
            #expect(division.isEmpty == (second == 60))
        }
        #expect(text(orders) == ["a abandon"])
        _ = division.report(first, from: a, at: Self.at(61))
        division.leave(a)
        #expect(division.isEmpty)
    }

    @Test func theNumberOfDataPlanesIsLimited() throws {
        let division = try Self.division(60, per: 60)
        for i in 0..<QuotaDivision.maximumPlanes {
            #expect(division.report(first, from: DataPlaneID(UInt64(i)), at: Self.at(0)))
        }
        #expect(!division.report(first, from: DataPlaneID(.max), at: Self.at(0)))
        #expect(division.report(QuotaUsage(), from: DataPlaneID(0), at: Self.at(1)))
    }

    @Test func extremeNumbersEndNothing() throws {
        for limit in [
            try Limit(tokens: 1, per: 365 * 86_400_000_000_000, burst: 1),
            try ModelTests.limit(4_000_000_000, per: 1), try ModelTests.limit(1 << 40, per: 86_400),
        ] {
            let division = TestDivision(limit)
            for second in 0..<30 {
                let now = Self.at(Double(second))
                for plane in [a, b] {
                    _ = division.report(QuotaUsage(allowed: .max, denied: .max), from: plane, at: now)
                }
                guard let cost = division.next(at: now).cost else { continue }
                #expect((1...limit.burst).contains(cost))
                for (_, order) in division.bought(remaining: second % 2 == 0 ? .max : .min, at: now) {
                    guard case .assign(let assignment) = order else { continue }
                    #expect((0...cost).contains(assignment.tokens) && assignment.seconds >= 10)
                }
            }
        }
    }
}
