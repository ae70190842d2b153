import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceSimulator

/// Allowances and crashes must not cost a caller within its rate the burst, let alone lock it out.
struct WholeBurstTests {
    private static let second = Tariff.second
    private static let quota = Tariff.Window(tokens: 10_000, kind: .duration, length: Tariff.day)
    private let besideQuota = Tariff(name: "quota-beside", windows: [quota], rate: (10, 10))
    private let locking = Tariff(name: "quota-locking", windows: [quota], rate: (10, 10), locksOut: true)
    private let fastLocking = Tariff(name: "quota-fast", windows: [quota], rate: (50, 50), locksOut: true)

    /// Three nodes, and an embedded client at place 3.
    private func cluster(seed: UInt64) throws -> SimulatedCluster {
        var options = SimulatedCluster.Options()
        options.rules = try [besideQuota, locking, fastLocking].map { try $0.rule() }
        let cluster = SimulatedCluster(seed: seed, options: options)
        cluster.form()
        cluster.addClient()
        cluster.run(for: Self.second)
        return cluster
    }

    /// Makes requests one after the other, at these places in turn.
    private func ask(
        _ count: Int, of key: QuotaLedger, at places: [Int], _ use: SimulatedCluster.Use = .spend,
        in cluster: SimulatedCluster
    ) throws {
        for i in 0..<count {
            let request = try #require(cluster.ask(key, at: places[i % places.count], use))
            for _ in 0..<10_000 where request.decision == nil { cluster.run(for: 100_000) }
        }
    }

    private func isBlocked(_ key: QuotaLedger) -> Bool {
        key.requests.contains { $0.decision?.account?.blockedUntil != nil }
    }

    @Test(.slow, arguments: 0...4, [0, 6])
    func aRateBesideAQuotaGivesItsBurst(place: Int, reservations: Int) throws {
        let cluster = try cluster(seed: 1)
        if place == 4 {
            // This client passes calls to its node.
            cluster.addClient()
            cluster.run(for: Self.second)
        }
        for _ in 0..<(Tier.isLong ? 6 : 2) {
            let key = cluster.newKey(besideQuota)
            try ask(10 - reservations, of: key, at: [place], in: cluster)
            try ask(reservations, of: key, at: [place], .reserve(actual: 1, after: Self.second), in: cluster)
            #expect(key.requests.count(where: \.isAdmitted) == 10)
        }
    }

    @Test(.slow, arguments: Tier.sample([[3], [0, 1, 2, 3], [0], [0, 1, 2]], first: 2))
    func onlyACallerOverItsRateIsLockedOut(places: [Int]) throws {
        let cluster = try cluster(seed: 3)
        for _ in 0..<(Tier.isLong ? 6 : 2) {
            let key = cluster.newKey(fastLocking)
            try ask(50, of: key, at: places, in: cluster)
            #expect(key.requests.count(where: \.isAdmitted) == 50 && !isBlocked(key))
            try ask(40, of: key, at: places, in: cluster)
            #expect(isBlocked(key))
        }
    }

    @Test(.slow, arguments: Tier.sample(0..<3), [false, true])
    func aCrashRefusesNobody(victim: Int, atClient: Bool) throws {
        let cluster = try cluster(seed: 4)
        let (place, keys) = (atClient ? 3 : (victim + 1) % 3, (0..<12).map { _ in cluster.newKey(locking) })
        for round in 0..<12 {
            if round == 2 { cluster.crash(victim, parts: 3) }
            for key in keys { for _ in 0..<6 { cluster.ask(key, at: place) } }
            cluster.run(for: 7 * Self.second / 10)
        }
        #expect(!keys.contains { $0.requests.contains { $0.decision?.outcome == .limited } })
        for key in keys {
            try ask(20, of: key, at: [place], in: cluster)
            #expect(isBlocked(key), "a caller over its rate is still locked out")
        }
    }

    @Test func aBlockEndsAClientsAllowanceOfAQuota() throws {
        var options = SimulatedCluster.Options()
        options.rules = [try Tariff.ample.rule()]
        let cluster = SimulatedCluster(seed: 1, options: options)
        cluster.form()
        cluster.addClient()
        cluster.run(for: Self.second)
        let key = cluster.newKey(.ample)
        try ask(200, of: key, at: [3], in: cluster)
        cluster.run(for: Self.second / 50)
        #expect(cluster.ask(key, at: 3)?.decision?.isAllowed == true, "it has an allowance")
        cluster.change(key, .block(Tariff.day), at: 0)
        cluster.run(for: Self.second / 20)
        try ask(1, of: key, at: [3], in: cluster)
        #expect(isBlocked(key))
    }
}
