import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceSimulator

/// The first promise for rules in the log, as callers see it.
@Suite struct LoggedRatesTests {
    private let second: Int64 = 1_000_000_000

    @Test func theFullestIntervalIsThatOfASearchOfAll() throws {
        var draws = Draws(seed: 7)
        for _ in 0..<60 {
            let uses: [TokenUse] = (0..<20).map { i in
                let (start, tokens) = (draws.within(0...60, .tests), draws.within(1...9, .tests))
                let kind: TokenUse.Kind = i % 7 == 6 ? .giveBack : .take(.normal)
                var use = TokenUse(
                    kind: kind, tokens: tokens, earliest: start, latest: start + draws.within(0...8, .tests))
                if i % 7 == 3 { use.rest = (tokens - 1, use.latest + draws.within(0...20, .tests)) }
                return use
            }
            func level(_ from: Int64, _ to: Int64) -> Int64 {
                uses.reduce(from - to) { sum, use in
                    if use.isGiveBack { return sum - (use.latest >= from && use.earliest <= to ? use.tokens : 0) }
                    guard use.earliest >= from, use.latest <= to else { return sum }
                    return sum + use.tokens - (use.rest.map { $0.since <= to ? $0.tokens : 0 } ?? 0)
                }
            }
            let taken: [TokenUse] = uses.filter { !$0.isGiveBack }
            let levels: [Int64] = taken.flatMap { first in
                taken.filter { $0.latest >= first.latest }.map { level(first.earliest, $0.latest) }
            }
            #expect(uses.fullestInterval(refillPerNanosecond: 1)?.tokens == Double(try #require(levels.max())))
        }
    }

    /// The bucket holds ten tokens, and one comes back every minute.
    @Test func aMoveKeepsWhatOwnersHaveAdmittedAndOneMoreTokenIsNoticed() throws {
        var options = SimulatedCluster.Options()
        options.rules = [try Rule(name: "r", limit: Limit(tokens: 1, per: 60 * second, burst: 10))]
        let cluster = SimulatedCluster(seed: 1, options: options)
        cluster.form()
        cluster.request(0, rule: "r", key: "k", cost: 6)
        cluster.run(for: second / 2)
        cluster.gather(node: 1, [("r", "k", 3)], .reserve(actual: 1, after: second / 10))
        cluster.run(for: second)
        for i in 0..<6 { cluster.request(i % 3, rule: "r", key: "k") }
        cluster.run(for: second / 2)
        #expect(cluster.marks[.ruleMoved] > 0 && cluster.marks[.returned] == 1)
        #expect(cluster.ledger(rule: "r", key: "k").grants.map(\.cost) == [6, 3, 1, 1, 1])
        #expect(cluster.problems() == [])

        let known = try #require(cluster.known(0, rule: "r", key: "k"))
        cluster.books.ledgers[known.ledger].uses.append(
            TokenUse(kind: .take(.normal), tokens: 1, earliest: cluster.time, latest: cluster.time))
        #expect(cluster.problems().count == 1)
    }
}
