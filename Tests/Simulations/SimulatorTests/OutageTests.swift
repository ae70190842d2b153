import MillraceClusterState
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceSimulator

struct OutageTests {
    enum Move: CaseIterable { case stop, crash, rejoin }

    private let second: Int64 = 1_000_000_000

    /// All nodes crash at some step between an assignment and the moment at which they have stored its epoch.
    @Test(.slow, arguments: Move.allCases, Tier.sample([false, true]))
    func anOutageRefillsRangesThatAreMoving(move: Move, reboots: Bool) throws {
        let delays: [Int] = [0, 300, 1_000, 2_000, 4_000, 8_000, 12_000]
        for (seed, microseconds) in delays.enumerated() where Tier.isLong || seed == 5 {
            let cluster = SimulatedCluster(seed: UInt64(seed))
            cluster.judge(by: Invariant.all(rho: cluster.parameters.rho), until: 130 * second)
            cluster.form()
            cluster.run(for: second)
            let (start, axes) = (cluster.time, RangeID.all.map(cluster.axis))
            let node = seed % 3
            if move == .stop { cluster.stop([node]) } else { cluster.crash(node) }
            if move == .rejoin {
                cluster.run(for: 2 * second)
                cluster.start(node)
            }
            let (takeovers, deadline) = (cluster.takeovers, cluster.time + 10 * second)
            while cluster.takeovers == takeovers, cluster.time < deadline { cluster.run(for: 100_000) }
            try #require(cluster.takeovers != takeovers)
            cluster.run(for: Int64(microseconds) * 1_000)

            for i in cluster.living { cluster.crash(i, parts: reboots ? nil : 3) }
            cluster.run(for: 100 * second)
            for i in cluster.nodes.indices {
                if reboots { cluster.reboot(i) }
                cluster.start(i)
            }
            try #require(cluster.run(atMost: 10 * second) { $0.isServedOnce })

            let lost = try RangeID.all.map {
                cluster.time - start - (try #require(cluster.axis(of: $0)) - axes[$0.index]!)
            }
            #expect(lost.max()! < second / 4 + (reboots ? second : 0), "a crash after \(microseconds) µs")
            #expect(lost.min()! >= 0)
            #expect(cluster.verdict().isEmpty)
        }
    }

    @Test func aWindowEndsDuringAnOutageWhileTheClusterIgnoresItsWallClocks() throws {
        let tariff = Tariff(name: "short", windows: [Tariff.Window(tokens: 1, kind: .duration, length: 20 * second)])
        var options = SimulatedCluster.Options()
        options.rules = [try tariff.rule()]
        let cluster = SimulatedCluster(seed: 1, options: options)
        cluster.form()
        let key = cluster.newKey(tariff)
        func ask() -> Decision.Outcome? {
            let request: QuotaLedger.Request? = cluster.ask(key, at: 0)
            cluster.run(for: second)
            return request?.decision?.outcome
        }
        #expect(ask() == .allowed)
        for i in cluster.nodes.indices { cluster.jumpWallClock(of: i, by: 365 * Tariff.day) }
        cluster.run(for: 2 * second)
        #expect(ask() == .limited)
        for i in cluster.living { cluster.crash(i, parts: 3) }
        cluster.run(for: 20 * second)
        for i in cluster.nodes.indices { cluster.start(i) }
        try #require(cluster.run(atMost: 10 * second) { $0.isServedOnce })
        #expect(ask() == .allowed)
    }
}
