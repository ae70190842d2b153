import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// Costs that are known only afterwards: what a reservation left, charges, and tokens that are given back.
@Suite struct SettlementTests {
    private func cluster(seed: UInt64, _ tokens: Int64 = 100, per period: Int64 = 3_600 * second) throws
        -> SimulatedCluster
    {
        NodeRuntimeTests.cluster(
            seed: seed, [try Rule(name: "llm", limit: limit(tokens, per: period, burst: tokens))])
    }

    @Test(
        "What a reservation did not use can be used at any node within a second, and once",
        arguments: Tier.sample(0..<6))
    func reservationsLeaveTokens(seed: UInt64) throws {
        let cluster = try cluster(seed: seed)
        let at = Int(seed % 3)
        cluster.gather(node: at, [(rule: "llm", key: "k", cost: 100)], .reserve(actual: 10, after: second / 2))
        cluster.run(for: second / 4)
        // All nodes know that nothing is left.
        for node in 0..<3 { #expect(cluster.decide(node, rule: "llm", key: "k")?.isAllowed == false) }
        cluster.run(for: second / 4 + second)
        let other = cluster.decide((at + 1) % 3, rule: "llm", key: "k", cost: 60)
        #expect(other?.isAllowed == true && other?.remaining == 30, "\(String(describing: other))")
        #expect(cluster.decide((at + 2) % 3, rule: "llm", key: "k", cost: 31)?.isAllowed == false)
        #expect(cluster.decide(at, rule: "llm", key: "k", cost: 30)?.isAllowed == true)
        for node in 0..<3 { #expect(cluster.decide(node, rule: "llm", key: "k")?.isAllowed == false) }
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("Small reservations that are cancelled at once leave no allowance at their node", arguments: [3, 12, 25])
    func quickReservations(millisecondsApart: Int64) throws {
        let cluster = try cluster(seed: 9, 1_000)
        cluster.keepsDecisions = true
        for _ in 0..<6 {
            cluster.gather(node: 0, [(rule: "llm", key: "k", cost: 50)], .reserve(actual: 0, after: millisecond))
            cluster.run(for: millisecondsApart * millisecond)
        }
        cluster.run(for: second)
        #expect(cluster.decide(2, rule: "llm", key: "k", cost: 1_000)?.isAllowed == true)
    }

    @Test("Neither does a charge that is paid from what such a reservation has put back")
    func chargesBetweenReservations() throws {
        let cluster = try cluster(seed: 9, 1_000, per: 86_400 * second)
        cluster.keepsDecisions = true
        for _ in 0..<20 {
            cluster.gather(node: 0, [(rule: "llm", key: "k", cost: 50)], .reserve(actual: 0, after: millisecond))
            cluster.run(for: 7 * millisecond)
            cluster.charge(node: 0, rule: "llm", key: "k", cost: 10)
        }
        cluster.run(for: second)
        #expect(cluster.decide(2, rule: "llm", key: "k", cost: 800)?.isAllowed == true)
    }

    @Test("Reservations that use a tenth use the whole bucket in the end")
    func reservationsInTurn() throws {
        let cluster = try cluster(seed: 8, 1_000)
        cluster.keepsDecisions = true
        // Each holds 300 for a fifth of a second and uses 30. Three fit at a time.
        for i in 0..<60 {
            cluster.after(Int64(i) * 120 * millisecond) {
                $0.gather(
                    node: i % 3, [(rule: "llm", key: "k", cost: 300)], .reserve(actual: 30, after: 200 * millisecond))
            }
        }
        cluster.run(for: 10 * second)
        let left = cluster.decide(0, rule: "llm", key: "k", cost: 0)?.remaining
        // 300 or more would be enough for another one.
        #expect(left.map { $0 < 300 } == true, "\(String(describing: left)) left")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// How many tokens all nodes together still admit.
    private func left(_ cluster: SimulatedCluster, of rule: String, key: String) -> Int64 {
        var left: Int64 = 0
        var refusals = 0
        while refusals < 6 {
            for node in 0..<3 {
                let isAllowed = cluster.decide(node, rule: rule, key: key)?.isAllowed == true
                left += isAllowed ? 1 : 0
                refusals = isAllowed ? 0 : refusals + 1
            }
            // A node may know more when it has heard the owner again.
            if refusals > 0 { cluster.run(for: 300 * millisecond) }
        }
        return left
    }

    @Test("Many reservations that end together give back all that they did not use")
    func manyReservations() throws {
        let cluster = try cluster(seed: 11, 10_000, per: 1_000_000 * second)
        for i in 0..<200 {
            cluster.after(Int64(i / 20) * 300 * millisecond) {
                $0.gather(
                    node: 1, [(rule: "llm", key: "k", cost: 100)], .reserve(actual: 10, after: 200 * millisecond))
            }
        }
        cluster.run(for: 5 * second)
        let left = left(cluster, of: "llm", key: "k")
        #expect((7_990...8_000).contains(left), "\(left) of 8000 tokens can be used")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("Requests for two limits that one of them refuses use nothing of the other", .slow, arguments: [1, 8])
    func refusedPermits(together: Int) throws {
        let year = 31_536_000 * second
        let cluster = NodeRuntimeTests.cluster(
            seed: 12,
            [
                try Rule(name: "shared", limit: limit(50, per: year, burst: 50)),
                try Rule(name: "own", limit: limit(2, per: year, burst: 2)),
            ])
        for i in 0..<400 {
            cluster.after(Int64(i / together) * 5 * millisecond) {
                $0.gather(
                    node: i % 3, [(rule: "shared", key: "all", cost: 1), (rule: "own", key: "k", cost: 1)], .spend)
            }
        }
        cluster.run(for: 5 * second)
        #expect(cluster.decide(0, rule: "own", key: "k", cost: 0)?.remaining == 0)
        #expect(left(cluster, of: "shared", key: "all") == 48)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("A charge takes the bucket into debt, and requests are refused until it is paid")
    func debts() throws {
        let cluster = try cluster(seed: 9, 10, per: 10 * second)
        #expect(cluster.decide(1, rule: "llm", key: "k", cost: 8)?.isAllowed == true)
        cluster.charge(node: 2, rule: "llm", key: "k", cost: 25)
        cluster.run(for: second)
        // 33 of 10 are used, so the next one is due when 24 have come back.
        let refused = try #require(cluster.decide(1, rule: "llm", key: "k"))
        #expect(!refused.isAllowed && (22 * second..<23 * second + second / 2).contains(refused.retryAfter))
        #expect(refused.remaining == 0)
        // The debt survives its owner.
        cluster.crash(cluster.owner(rule: "llm", key: "k"))
        cluster.run(for: 10 * second)
        let node = cluster.living[0]
        #expect(cluster.decide(node, rule: "llm", key: "k")?.isAllowed == false)
        cluster.run(for: 15 * second)
        #expect(cluster.decide(node, rule: "llm", key: "k")?.isAllowed == true)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("A busy key gets back what its callers give back")
    func givingBackOften() throws {
        let cluster = try cluster(seed: 13, 1_000, per: 1_000_000 * second)
        for _ in 0..<200 {
            #expect(cluster.decide(1, rule: "llm", key: "k")?.isAllowed == true)
            cluster.charge(node: 1, rule: "llm", key: "k", cost: -1)
            cluster.run(for: 5 * millisecond)
        }
        #expect(cluster.decide(1, rule: "llm", key: "k", cost: 0)?.remaining == 1_000)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("Tokens that are given back can be used at any node, and no more than were taken")
    func givingBack() throws {
        let cluster = try cluster(seed: 10)
        #expect(cluster.decide(0, rule: "llm", key: "k", cost: 70)?.isAllowed == true)
        #expect(cluster.decide(1, rule: "llm", key: "k", cost: 31)?.isAllowed == false)
        cluster.charge(node: 2, rule: "llm", key: "k", cost: -40)
        cluster.run(for: second)
        #expect(cluster.decide(1, rule: "llm", key: "k", cost: 0)?.remaining == 70)
        #expect(cluster.decide(1, rule: "llm", key: "k", cost: 70)?.isAllowed == true)
        cluster.charge(node: 2, rule: "llm", key: "k", cost: -1_000)
        cluster.run(for: second)
        #expect(try #require(cluster.decide(0, rule: "llm", key: "k", cost: 0)).remaining <= 100)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("Requests between reservations do not keep their rests apart", .slow, arguments: [1, 3], 0..<3)
    func restsGrowTogether(count: Int, node: Int) throws {
        let cluster = try cluster(seed: 14, 1_000, per: 86_400 * second)
        for i in 0..<count {
            cluster.gather(
                node: (node + i) % 3, [(rule: "llm", key: "k", cost: 300)], .reserve(actual: 10, after: second / 2))
            cluster.run(for: 100 * millisecond)
            #expect(cluster.decide(node, rule: "llm", key: "k")?.isAllowed == true)
        }
        cluster.run(for: second)
        let rest = Int64(1_000 - 11 * count)
        for (cost, left) in [(rest + 1, rest), (rest, 0)] {
            cluster.gather(node: node, [(rule: "llm", key: "k", cost: cost)], .reserve(actual: cost, after: 0))
            cluster.run(for: second)
            #expect(cluster.decide(node, rule: "llm", key: "k", cost: 0)?.remaining == left)
        }
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("A request that waits does not pass together with the rest of a later reservation")
    func waitingBehindReservations() throws {
        let rule = try Rule(name: "llm", limit: limit(100, burst: 100), onLimit: .delay(2 * second))
        let cluster = NodeRuntimeTests.cluster(seed: 16, [rule])
        for after in [100 * millisecond, 600 * millisecond] {
            cluster.gather(node: 0, [(rule: "llm", key: "k", cost: 50)], .reserve(actual: 0, after: after))
        }
        cluster.run(for: 200 * millisecond)
        let decision = try #require(cluster.decide(1, rule: "llm", key: "k", cost: 100, wait: 2 * second))
        // It is due when the second reservation has drained, which then has nothing to give back.
        #expect(decision.isAllowed && decision.dueIn > 390 * millisecond, "\(decision)")
        cluster.load(0, rule: "llm", key: "k", perSecond: 200, cost: 10, until: cluster.time + second)
        cluster.run(for: 2 * second)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("A small, slow limit of a caller or of Envoy gets back all of a quick series", arguments: [false, true])
    func givingBackASeries(isEnvoys: Bool) throws {
        let hourly = try limit(1_000, per: 3_600 * second, burst: 1_000)
        let cluster = NodeRuntimeTests.cluster(seed: 15, [try Rule(name: "envoy.web.user", limit: hourly)])
        let known = try #require(
            isEnvoys ? cluster.known(1, rule: "envoy.web.user", key: "k") : cluster.known(1, limit: hourly, key: "k"))
        cluster.keepsDecisions = true
        func take(_ cost: Int64) throws -> Bool {
            let number = try #require(cluster.request(1, known, cost: cost))
            _ = cluster.run(atMost: second) { $0.decisions[number] != nil }
            return cluster.decisions[number]?.isAllowed == true
        }
        for _ in 0..<30 { #expect(try take(10)) }
        cluster.charge(node: 1, known, cost: -300)
        cluster.run(for: 100 * millisecond)
        #expect(try take(1_000))
        #expect(try !take(1))
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("An open reservation does not keep the next one from the tokens on both sides", arguments: 0..<3)
    func aroundAnOpenReservation(node: Int) throws {
        let cluster = try cluster(seed: 17, 1_000, per: 86_400 * second)
        func reserve(_ cost: Int64, actual: Int64, for time: Int64) -> Int64? {
            cluster.gather(node: node, [(rule: "llm", key: "k", cost: cost)], .reserve(actual: actual, after: time))
            cluster.run(for: 200 * millisecond)
            return cluster.decide(node, rule: "llm", key: "k", cost: 0)?.remaining
        }
        #expect(reserve(450, actual: 10, for: 300 * millisecond) == 550)
        #expect(reserve(100, actual: 100, for: 60 * second) == 890)
        #expect(reserve(891, actual: 891, for: 0) == 890)
        #expect(reserve(890, actual: 90, for: 300 * millisecond) == 0)
        cluster.run(for: second)
        // What it has left lies on both sides again.
        #expect(reserve(800, actual: 790, for: 0) == 10)
        #expect(left(cluster, of: "llm", key: "k") == 10)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("Whoever looks at a bucket knows that the owner has what was put back before", arguments: 0..<3)
    func lookingAfterAReturn(node: Int) throws {
        let cluster = try cluster(seed: 18)
        cluster.gather(node: node, [(rule: "llm", key: "k", cost: 100)], .reserve(actual: 0, after: 903 * millisecond))
        // The owner's last answer is about another range.
        for key in 0..<8 { _ = cluster.decide(node, rule: "llm", key: "\(key)", cost: 0) }
        for _ in 0..<2_000 where cluster.marks[.returned] == 0 { cluster.run(for: millisecond / 2) }
        #expect(cluster.decide(node, rule: "llm", key: "k", cost: 0)?.remaining == 100)
        #expect(cluster.decide((node + 1) % 3, rule: "llm", key: "k", cost: 100)?.isAllowed == true)
    }

    @Test("A large limit gets back what nodes have spent from allowances", arguments: [[0], [1], [0, 1, 2]])
    func givingBackWhatWasLent(nodes: [Int]) throws {
        let cluster = try cluster(seed: 19)
        let large = try limit(20_000, per: 100_000 * second, burst: 20_000)
        let known = try (0..<3).map { try #require(cluster.known($0, limit: large, key: "k")) }
        cluster.keepsDecisions = true
        var inPlace = 0
        func take(_ cost: Int64, at node: Int) throws -> Bool {
            let number = try #require(cluster.request(node, known[node], cost: cost))
            if cluster.decisions[number] != nil { inPlace += 1 }
            _ = cluster.run(atMost: second) { $0.decisions[number] != nil }
            return cluster.decisions[number]?.isAllowed == true
        }
        for i in 0..<300 {
            cluster.run(for: millisecond)
            #expect(try take(10, at: nodes[i % nodes.count]))
        }
        #expect(inPlace > 100, "the test needs allowances")
        cluster.charge(node: 0, known[0], cost: -3_000)
        cluster.run(for: 100 * millisecond)
        // Other nodes may still have allowances.
        var left: Int64 = 0
        for cost: Int64 in nodes == [0] ? [20_000, 1] : [1_000, 30, 1] {
            for node in 0..<3 { while try take(cost, at: node) { left += cost } }
        }
        #expect(left == 20_000)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }
}
