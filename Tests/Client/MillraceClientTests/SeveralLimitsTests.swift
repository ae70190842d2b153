import MillraceLimiterCore
import Testing

@testable import MillraceClient

extension MillraceClient.ChargeResult {
    var refusal: MillraceClient.Decision? { if case .refused(let decision) = self { decision } else { nil } }
}

extension MillraceClient.ReserveResult {
    fileprivate var refusal: MillraceClient.Decision? {
        if case .refused(let decision) = self { decision } else { nil }
    }
    var reservation: MillraceClient.Reservation? {
        if case .reserved(let held) = self { held } else { nil }
    }
}

extension SystemTests {
    /// `user` has a quota of 100, `team` one of 50, and `hourly` a rate of one token an hour with a burst of 10.
    private func withSeveralLimits(_ body: (MillraceClient) async throws -> Void) async throws {
        let rules: [Rule] = [
            try rule("user", quota: 100), try rule("team", quota: 50),
            try rule("hourly", 1, per: 3_600 * second, burst: 10),
        ]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { try await body($0) }
        }
    }

    private func permits(_ user: Int, _ team: Int, _ hourly: Int) -> [MillraceClient.Permit] {
        [
            .init("user", key: "k", cost: user), .init("team", key: "k", cost: team),
            .init("hourly", key: "k", cost: hourly),
        ]
    }

    /// The rules come in reverse, so that a look at the last permit would overtake a commit if it could.
    private func remaining(at client: MillraceClient) async throws -> [Int] {
        var left: [Int] = []
        for name in ["hourly", "team", "user"] { left.insert(try await client.peek(name, key: "k").remaining, at: 0) }
        return left
    }

    @Test func oneReservationCoversSeveralLimits() async throws {
        try await withSeveralLimits { client in
            let first: MillraceClient.ReserveResult = try await client.reserveAll(
                permits(40, 30, 4), for: .seconds(600))
            let held: MillraceClient.Reservation = try #require(first.reservation)
            let again: MillraceClient.ReserveResult = try await client.reserveAll(
                permits(40, 30, 4), for: .seconds(600))
            let refusal: MillraceClient.Decision = try #require(again.refusal)
            #expect(refusal.permit == 1 && refusal.rule == "team")
            #expect(refusal.refusedBy == refusal.limits.map { .quota($0[0]) })
            #expect(refusal.permits?.map(\.isAllowed) == [true, false, true])

            #expect(await code { try held.commit([1, 2]) } == .actualOfWrongLength)
            #expect(await code { try held.commit([1, 2, -3]) } == .invalidCost)
            #expect(try await remaining(at: client) == [60, 20, 6])
            #expect(await code { try held.commit([12, 31, 1]) } == .actualAboveReserved)
            let afterCommit: [Int] = try await remaining(at: client)
            #expect(afterCommit == [88, 20, 9])

            var repeats: [MillraceClient.Reservation] = []
            for _ in 0..<2 {
                let result: MillraceClient.ReserveResult = try await client.reserveAll(
                    permits(8, 9, 4), for: .seconds(600), idempotencyKey: "a")
                repeats.append(try #require(result.reservation))
            }
            #expect(repeats.map(\.decision.isReplayed) == [false, true])
            #expect(await code { try repeats[1].commit(3) } == .actualOfWrongLength)
            try repeats[1].commit([3, 3, 3])
            #expect(try await remaining(at: client) == [85, 17, 6])
            #expect(await code { _ = try await client.reserveAll(permits(1, 0, 1), for: .seconds(1)) } == .invalidCost)
            #expect(await code { _ = try await client.reserveAll([], for: .seconds(1)) } == .tooManyPermits)
        }
    }

    /// `hourly` can pay 10 tokens, and owe 10.
    @Test func oneChargeCoversSeveralLimits() async throws {
        try await withSeveralLimits { client in
            for _ in 0..<2 {
                let result: MillraceClient.ChargeResult = try await client.chargeAll(
                    permits(10, 0, 15), idempotencyKey: "a")
                guard case .charged(let debt) = result else {
                    Issue.record("\(result)")
                    return
                }
                #expect(debt > .seconds(4 * 3_600))
            }
            // The quotas count it, although the rate cannot owe so much.
            let result: MillraceClient.ChargeResult = try await client.chargeAll(permits(10, 20, 21))
            #expect(result.refusal == nil)
            let hopeless: MillraceClient.ChargeResult = try await client.charge("hourly", key: "k", cost: 21)
            #expect(hopeless.refusal?.outcome == .limited && hopeless.refusal?.retryAfter == nil)
            #expect(await code { _ = try await client.chargeAll(permits(1, .max, 0)) } == .invalidCost)
            #expect(await code { _ = try await client.chargeAll(permits(1, -1, 0)) } == .invalidCost)
            #expect(
                await code { _ = try await client.chargeAll(permits(1, 1, 1), idempotencyKey: "a") }
                    == .idempotencyKeyReused)
            #expect(try await remaining(at: client) == [80, 30, 0])
        }
    }

    /// The client decides a plain call itself, and passes one with an id to its node.
    @Test func aRefusalNamesItsLimit() async throws {
        try await withSeveralLimits { client in
            #expect(try await client.acquireAll(permits(1, 50, 10)).refusedBy == nil)
            try await client.block("user", key: "k", for: .seconds(600))
            var named: [String] = []
            for name in ["user", "team", "hourly"] {
                let plain: MillraceClient.Decision = try await client.tryAcquire(name, key: "k")
                let passed: MillraceClient.Decision = try await client.tryAcquire(name, key: "k", idempotencyKey: "a")
                for decision in [plain, passed] {
                    switch decision.refusedBy {
                    case .rate: named.append("rate")
                    case .quota(let quota): named.append("quota of \(quota.limit)")
                    case .block: named.append("block")
                    case nil: named.append("\(decision)")
                    }
                }
            }
            #expect(named == ["block", "block", "quota of 50", "quota of 50", "rate", "rate"])
            let all: MillraceClient.Decision = try await client.acquireAll(permits(1, 1, 1), details: true)
            #expect(all.permit == 1 && all.permits?.map(\.isBlocked) == [true, false, false])
        }
    }
}
