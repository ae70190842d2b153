import MillraceBasics
import MillraceDataPlaneShares
import MillraceLimiterCore
import TestSupport
import Testing

/// What data planes admit in the course of time, with requests and delays by chance.
@Suite struct ModelTests {
    static func limit(_ tokens: Int64, per seconds: Int64, burst: Int64? = nil) throws -> Limit {
        try Limit(tokens: tokens, per: seconds * 1_000_000_000, burst: burst ?? tokens)
    }

    /// The parts of the data planes in what is admitted, as tenths.
    static func tenths(_ model: inout Model, seconds: Double, demand: [Double]) -> [Int] {
        let before = model.counts
        model.run(seconds: seconds, demand: demand)
        let counts = zip(model.counts, before).map { Double($0.admitted - $1.admitted) }
        return counts.map { Int(($0 / counts.reduce(0, +) * 10).rounded()) }
    }

    @Test func theLimitIsDividedByDemandWithinTwoReports() throws {
        var model = Model(try Self.limit(1000, per: 1), planes: 3, seed: 1)
        // The first report comes with the first request, and the second after up to five seconds.
        model.run(seconds: 6, demand: [1600, 200, 200])
        #expect(Self.tenths(&model, seconds: 5, demand: [1600, 200, 200]) == [8, 1, 1])
        model.run(seconds: 11, demand: [200, 1600, 200])
        #expect(Self.tenths(&model, seconds: 5, demand: [200, 1600, 200]) == [1, 8, 1])
    }

    @Test(arguments: [1, 3], [1, 2] as [UInt64]) func aLargeBucketIsDividedByDemandToo(nodes: Int, seed: UInt64) throws
    {
        var model = Model(try Self.limit(1000, per: 60), planes: 3, nodes: nodes, seed: seed)
        // The burst lasts for about twelve seconds.
        model.run(seconds: 20, demand: [80, 10, 10])
        #expect(Self.tenths(&model, seconds: 15, demand: [80, 10, 10]) == [8, 1, 1])
        model.run(seconds: 10, demand: [10, 80, 10])
        #expect(Self.tenths(&model, seconds: 10, demand: [10, 80, 10]) == [1, 8, 1])
    }

    @Test(arguments: [1, 3], [false, true]) func aBurstThatRunsOutIsDividedByDemand(nodes: Int, swaps: Bool) throws {
        var model = Model(try Self.limit(3_000, per: 60), planes: 3, nodes: nodes, seed: 1)
        // The burst lasts for about twenty seconds.
        if swaps { model.run(seconds: 8, demand: [20, 160, 20]) }
        model.run(seconds: 10, demand: [160, 20, 20])
        for _ in 0..<4 { #expect(Self.tenths(&model, seconds: 5, demand: [160, 20, 20]) == [8, 1, 1]) }
        #expect(Double(model.admitted) > 0.8 * (3_000 + 50 * (swaps ? 38 : 30)))
    }

    @Test(arguments: Tier.sample([(30, 1), (600, 20), (1_000, 1)] as [(Int64, Int64)], first: 2), [1, 3])
    func windowsAreUsedAndDividedByDemand(limit: (tokens: Int64, seconds: Int64), nodes: Int) throws {
        for load in [0.7, 3] {
            var model = Model(
                try Self.limit(limit.tokens, per: limit.seconds), inWindows: true, planes: 3, nodes: nodes, seed: 1)
            let rate = Double(limit.tokens / limit.seconds)
            let demand: [Double] = [0.8, 0.1, 0.1].map { $0 * load * rate }
            model.run(seconds: 20, demand: demand)
            let before: Int = model.admitted
            let parts: [Int] = Self.tenths(&model, seconds: 20, demand: demand)
            let used = Double(model.admitted - before) / (20 * rate * min(1, load))
            #expect(used > 0.8 && (7...9).contains(parts[0]), "load \(load): \(used), \(parts)")
            #expect(model.admitted <= model.bought)
        }
    }

    @Test func whatABucketHasSavedFollowsTheDemandToAnotherNode() throws {
        var model = Model(try Self.limit(10_000, per: 3_600), planes: 3, nodes: 3, seed: 1)
        model.run(seconds: 35, demand: [80, 10, 10])
        model.run(seconds: 25, demand: [10, 80, 10])
        let requests = model.counts.map(\.requests).reduce(0, +)
        #expect(Double(model.admitted) > 0.95 * Double(requests), "\(model.admitted) of \(requests)")
    }

    /// Each data plane is connected to another node.
    @Test(arguments: [(1000, 1), (20, 1), (1, 1)] as [(Int64, Int64)], [2.0, 20])
    func theLimitIsDividedByDemandAmongNodesToo(limit: (Int64, Int64), load: Double) throws {
        let (tokens, seconds) = limit
        var model = Model(try Self.limit(tokens, per: seconds), planes: 3, nodes: 3, seed: 1)
        let rate = Double(tokens) / Double(seconds)
        for parts in [[8.0, 1, 1], [1, 8, 1]] {
            let demand = parts.map { $0 / 10 * rate * load }
            // Two reports, and what the data planes still have from before.
            model.run(seconds: 11 + Double(seconds), demand: demand)
            let tenths = Self.tenths(&model, seconds: max(5, 200 / rate), demand: demand)
            #expect(zip(tenths, parts).allSatisfy { abs($0 - Int($1)) <= 1 }, "\(tenths) instead of \(parts)")
        }
    }

    @Test(arguments: [(1000, 1), (20, 1), (600, 60), (20, 60), (1, 60)] as [(Int64, Int64)], Tier.sample([3, 1]))
    func mostOfTheLimitIsUsed(limit: (Int64, Int64), nodes: Int) throws {
        let (tokens, seconds) = limit
        var model = Model(try Self.limit(tokens, per: seconds), planes: 3, nodes: nodes, seed: 2)
        let rate = Double(tokens) / Double(seconds)
        // With fewer requests, a slow limit has tokens at one data plane while the requests come to another.
        let demand = [2, 1, 1].map { $0 * max(rate, 0.2) }
        model.run(seconds: 20 + Double(seconds), demand: demand)
        let before = model.admitted
        let length = max(60, 10 / rate)
        model.run(seconds: length, demand: demand)
        let part = Double(model.admitted - before) / (length * rate)
        #expect(part > 0.8, "\(part) of the limit was used")
    }

    @Test(arguments: [1, 3]) func fewRequestsBelowTheLimitAreDenied(nodes: Int) throws {
        var model = Model(try Self.limit(100, per: 1), planes: 3, nodes: nodes, seed: 3)
        model.run(seconds: 60, demand: [30, 10, 10])
        let requests = model.counts.map(\.requests).reduce(0, +)
        #expect(Double(model.admitted) > 0.95 * Double(requests), "\(model.admitted) of \(requests)")
    }

    /// The promise, whatever happens to messages.
    @Test(arguments: Tier.sample(1...30, first: 10)) func nobodyAdmitsMoreThanWasBought(seed: UInt64) throws {
        var random = SplitMix64(seed: seed)
        let tokens = random.within(1...200)
        let limit = try Self.limit(tokens, per: [1, 1, 10, 60][random.below(4)], burst: random.within(1...400))
        let delay: Int64 = [1_000_000, 50_000_000, 500_000_000, 4_000_000_000][random.below(4)]
        var model = Model(limit, planes: 4, nodes: 1 + random.below(3), delay: delay, seed: seed)
        for _ in 0..<5 {
            model.run(seconds: 6, demand: (0..<4).map { _ in Double([0, 0, 3, 50, 300][random.below(5)]) })
            #expect(model.admitted <= model.bought)
        }
        // In any period: the burst, and what comes back in it and in the life of one assignment.
        let late = Double(model.life) + Double(delay) / 1e9
        let most = Double(limit.burst) + late * 1e9 / Double(limit.emissionInterval)
        #expect(model.excess <= most + 1, "seed \(seed)")
    }
}
