import MillraceClusterState
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceSimulator

/// One key of 5,000 tokens a second with a quota, so that the log counts its rate. Embedded clients of the weights 1,
/// 1 and 2 ask for it at a cluster of three nodes.
@Suite struct BusyQuotaKeyTests {
    private static let perSecond: Int64 = 5_000
    private static let weights: [UInt32] = [1, 1, 2]
    private static let seconds: Int64 = 3

    /// The requests of three seconds in which the clients together ask for `load` times the rate. The two seconds
    /// before those use up the burst.
    private func requests(burst: Int64, load: Double) throws -> [QuotaLedger.Request] {
        let quota = Tariff.Window(tokens: 1_000_000, kind: .duration, length: Tariff.day)
        let tariff = Tariff(name: "busy", windows: [quota], rate: (Self.perSecond, burst))
        var options = SimulatedCluster.Options()
        options.rules = [try tariff.rule()]
        let cluster = SimulatedCluster(seed: 1, options: options)
        cluster.invariants = [QuotaCounts(), QuotaWindows(rho: cluster.parameters.rho, lag: Tariff.second)]
        cluster.form()
        let clients: [Int] = Self.weights.map { cluster.addClient(weight: $0) }
        cluster.run(for: Tariff.second / 2)
        let (key, start) = (cluster.newKey(tariff), cluster.time + 2 * Tariff.second)
        let end: Int64 = start + Self.seconds * Tariff.second
        for i in clients {
            cluster.clientLoad(i, perSecond: load * Double(Self.perSecond) / Double(clients.count), until: end) {
                $0.ask(key, at: $0.nodes.count + i)
            }
        }
        cluster.run(until: end + Tariff.second / 2)
        let violations: [Invariant.Violation] = cluster.verdict()
        #expect(violations.isEmpty && cluster.failures.isEmpty, "\(violations) \(cluster.failures)")
        return key.requests.filter { $0.asked >= start }
    }

    @Test(.slow, arguments: Tier.sample([500, 5_000] as [Int64]))
    func clientsUseTheLimitAndShareItByWeight(burst: Int64) throws {
        let admitted: [QuotaLedger.Request] = try requests(burst: burst, load: 2.4).filter(\.isAdmitted)
        let use = Double(admitted.count) / Double(Self.perSecond * Self.seconds)
        let shares: [Double] = Self.weights.enumerated().map { i, weight in
            let fair = Double(admitted.count) * Double(weight) / Double(Self.weights.reduce(0, +))
            return Double(admitted.count { $0.caller == 3 + i }) / fair
        }
        print("burst \(burst): \(use) of the limit, \(shares) of the fair shares")
        #expect(use >= 0.97)
        #expect(shares.allSatisfy { abs($0 - 1) <= 0.05 }, "\(shares)")
    }

    @Test(.slow, arguments: Tier.sample([500, 5_000] as [Int64]))
    func belowTheLimitLoansDecideAndNobodyIsRefused(burst: Int64) throws {
        let requests: [QuotaLedger.Request] = try requests(burst: burst, load: 0.9)
        let refused: Int = requests.count { !$0.isAdmitted }
        let local = Double(requests.count { $0.heard == $0.asked }) / Double(requests.count)
        print("burst \(burst): \(refused) of \(requests.count) refused, \(local) decided from loans")
        #expect(refused == 0)
        #expect(local >= 0.95)
    }
}
