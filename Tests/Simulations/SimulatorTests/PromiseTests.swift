import MillraceClusterState
import MillraceLimiterCore
import Testing

@testable import MillraceSimulator

/// The invariants of the first promise pass a key that has used its whole limit, and notice one token more.
///
/// The bucket holds ten tokens, and one comes back every minute.
@Suite struct PromiseTests {
    private let second: Int64 = 1_000_000_000
    private let token: Int64 = 60_000_000_000
    private let cluster: SimulatedCluster

    init() throws {
        var options = SimulatedCluster.Options()
        options.rules = [try Rule(name: "r", limit: Limit(tokens: 1, per: token, burst: 10))]
        cluster = SimulatedCluster(seed: 1, options: options)
        cluster.form()
    }

    private func take(_ tokens: Int64) {
        cluster.request(0, rule: "r", key: "k", cost: tokens)
        cluster.run(for: second / 2)
    }

    /// The ledger of the rule's latest version.
    private var place: Int { get throws { try #require(cluster.known(0, rule: "r", key: "k")).ledger } }

    /// Books tokens as if an owner had admitted them now.
    private func plant(_ tokens: Int64, reserve: Int64 = 0) throws {
        let (place, number) = (try place, cluster.books.nextAdmission())
        cluster.books.ledgers[place].spentByOwner(
            Ledger.Admission(time: cluster.time, span: tokens * token, number: number, reserve: reserve * token))
    }

    @Test func anOwnerMayAdmitAgainWhatHasComeBack() throws {
        take(10)
        cluster.charge(node: 0, rule: "r", key: "k", cost: -2)
        cluster.run(for: second)
        try plant(2)
        #expect(cluster.problems() == [])
        try plant(1)
        #expect(cluster.problems().count == 1)
    }

    @Test func normalRequestsLeaveTheReserve() throws {
        try plant(7, reserve: 3)
        try plant(2)
        #expect(cluster.problems() == [])
        try plant(1, reserve: 3)
        #expect(cluster.problems().map { $0.hasSuffix("for normal requests") } == [true])
    }

    @Test func aBucketWithoutALedgerKeepsItsLimitToo() throws {
        let terms: BucketTerms = try #require(cluster.bucket(0, rule: "r", key: "k")).terms
        for (tokens, problems) in [(10, 0), (1, 1)] as [(Int64, Int)] {
            cluster.books.unnamed[BucketID(high: 1, low: 1), default: Ledger(terms: terms)]
                .spentByOwner(tokens * token, at: cluster.time)
            #expect(cluster.problems().count == problems)
        }
    }

    @Test func aMoveKeepsWhatOwnersHaveAdmitted() throws {
        take(6)
        cluster.gather(node: 1, [("r", "k", 3)], .reserve(actual: 1, after: second / 10))
        cluster.run(for: second)
        for i in 0..<6 { cluster.request(i % 3, rule: "r", key: "k") }
        cluster.run(for: second / 2)
        #expect(cluster.marks[.ruleMoved] > 0 && cluster.marks[.returned] == 1)
        #expect(cluster.ledger(rule: "r", key: "k").grants.map(\.cost) == [6, 3, 1, 1, 1])
        #expect(cluster.problems() == [])

        let place: Int = try place
        cluster.books.ledgers[place].uses.append(
            TokenUse(kind: .take(.normal), tokens: 1, earliest: cluster.time, latest: cluster.time))
        #expect(cluster.problems().count == 1)
    }

    /// The check allows one token for the rounding of a conversion.
    @Test(arguments: [(12, 0), (14, 1)] as [(Int64, Int)])
    func aNewVersionStartsWithTheUsageOfTheOld(tokens: Int64, violations: Int) throws {
        take(8)
        cluster.change(0, [.put(try Rule(name: "r", limit: Limit(tokens: 1, per: token, burst: 20)))])
        try plant(tokens)
        let carried = CarriedTokens(rho: 500_000)
        carried.ended(cluster)
        #expect(carried.violations.count == violations && cluster.problems() == [])
    }
}
