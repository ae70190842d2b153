import Foundation
import MillraceLimiterCore
import Testing

@testable import MillraceClient

extension SystemTests {
    /// `api` has a quota of 10, and its plan `pro` one of 100.
    private func withCustomers(_ body: (MillraceClient) async throws -> Void) async throws {
        try await TestCluster.with(nodes: 1, [try rule("api", quota: 10, plans: plans(pro: 100))]) { cluster in
            try await withClient(of: cluster) { try await body($0) }
        }
    }

    @Test func aSecretKeyAndItsFingerprintAreOneCustomer() async throws {
        let fingerprint: String = "sha256:992621cb15795f3e17e7e637aad64ef2"
        let rules: [Rule] = [
            try rule("api", quota: 10, plans: plans(pro: 100)), try rule("slow", 1, per: 3_600 * second, burst: 1),
        ]
        try await TestCluster.with(nodes: 1, rules.map(\.withSecretKeys)) { cluster in
            try await withClient(of: cluster) { client in
                try await client.setPlan("api", key: "sk_live_1", to: "pro")
                #expect(try await client.tryAcquire("api", key: "sk_live_1", cost: 60).isAllowed)
                #expect(try await client.tryAcquire("api", key: "sk_live_1", cost: 30, idempotencyKey: "a").isAllowed)
                #expect(try await client.peek("api", key: fingerprint).remaining == 10)
                #expect(try await client.tryAcquire("slow", key: "sk_live_1").isAllowed)
                #expect(try await !client.tryAcquire("slow", key: fingerprint).isAllowed)
                try await client.reset("slow", key: "sk_live_1")
                #expect(try await client.tryAcquire("slow", key: "sk_live_1").isAllowed)
                let error = await #expect(throws: MillraceClientError.self) {
                    try await client.setPlan("api", key: fingerprint + String(repeating: "0", count: 32), to: "pro")
                }
                #expect(error?.code == .refused && error?.message.contains("write \(fingerprint)") == true)
            }
        }
    }

    @Test func aPlanEndsByItself() async throws {
        try await withCustomers { client in
            let tomorrow = Int(Date().timeIntervalSince1970) + 86_400
            try await client.setPlan("api", key: "ann", to: "pro", until: .at(unixTime: tomorrow), then: "staff")
            var state: MillraceClient.KeyState = try await client.keyState("api", key: "ann")
            #expect(state.plan == "pro" && state.nextPlan == "staff" && state.planEndsIn ?? .zero > .seconds(80_000))

            try await client.setPlanEnd("api", key: "ann", until: nil)
            state = try await client.keyState("api", key: "ann")
            #expect(state.plan == "pro" && state.nextPlan == nil && state.planEndsIn == nil)

            try await client.setPlanEnd("api", key: "ann", until: .windowEnd)
            #expect(try await client.keyState("api", key: "ann").planEndsIn != nil)

            try await client.setPlanEnd("api", key: "ann", until: .after(.milliseconds(200)), then: "staff")
            #expect(try await eventually { try await client.tryAcquire("api", key: "ann").plan == "staff" })
        }
    }

    @Test(arguments: [nil, true, false] as [Bool?])
    func anEndBeginsANewWindowUnlessToldOtherwise(thenNewWindow: Bool?) async throws {
        try await withCustomers { client in
            _ = try await client.tryAcquire("api", key: "ann", cost: 7)
            try await client.setPlan(
                "api", key: "ann", to: "pro", until: .after(.milliseconds(100)), thenNewWindow: thenNewWindow)
            try #require(await eventually { try await client.keyState("api", key: "ann").plan == nil })
            #expect(try await client.keyState("api", key: "ann").remaining == (thenNewWindow == false ? 3 : 10))
        }
    }

    @Test func aCapLowersTheOverage() async throws {
        let plan = try Plan(name: "pro", quotas: [Quota(tokens: 100, per: longWindow)], overage: Overage.unlimited)
        try await TestCluster.with(nodes: 1, [try rule("api", quota: 10, plans: [plan])]) { cluster in
            try await withClient(of: cluster) { client in
                try await client.setPlan("api", key: "ann", to: "pro")
                let decision: MillraceClient.Decision = try await client.tryAcquire("api", key: "ann", cost: 150)
                let quota: MillraceClient.LimitState = try #require(decision.limits?.last)
                #expect(decision.isAllowed && quota.hasUnlimitedOverage && quota.overageLimit == nil)
                #expect(quota.limit == 100 && quota.remaining == 0 && quota.overage == 50)

                #expect(await code { try await client.setCap("api", key: "ann", to: -1) } == .refused)
                try await client.setCap("api", key: "ann", to: 70)
                let refusal: MillraceClient.Decision = try await client.tryAcquire("api", key: "ann", cost: 21)
                #expect(refusal.outcome == .limited && refusal.isCapped && !decision.isCapped)
                let state: MillraceClient.KeyState = try await client.keyState("api", key: "ann")
                #expect(state.cap == 70 && state.overage == 50 && state.remaining == 20)
                #expect(state.limits.map(\.limit) == [170] && state.limits.map(\.overageLimit) == [70])
            }
        }
    }

    @Test func onlyCallsThatCanBeBilledAreWorthUndoing() async throws {
        let rules: [Rule] = [try rule("sold", quota: 10), try rule("fast", 1, per: second, burst: 10)]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { client in
                let isSold: Bool = try await client.isWorthUndoing([.init("sold", key: "k")])
                let isFast: Bool = try await client.isWorthUndoing([.init("fast", key: "k")])
                #expect(isSold && !isFast)
            }
        }
    }

    @Test func aMistakeInAChangeChangesNothing() async throws {
        try await withCustomers { client in
            let ends: [MillraceClient.PlanEnd] = [
                .at(unixTime: 1), .at(unixTime: .min), .at(unixTime: .max), .after(.zero),
            ]
            for end in ends {
                #expect(await code { try await client.setPlan("api", key: "ann", to: "pro", until: end) } == .refused)
            }
            #expect(await code { try await client.setPlan("api", key: "ann", to: "pro", then: "staff") } == .refused)
            #expect(await code { try await client.setPlan("api", key: "ann", to: "pro", startDay: 32) } == .refused)
            #expect(
                await code { try await client.setPlanEnd("api", key: "ann", until: .windowEnd, then: "x") }
                    == .unknownPlan)
            for cost in [0, -1, Int.max] {
                #expect(await code { try await client.refund("api", key: "ann", cost: cost) } == .refused)
            }
            #expect(await code { try await client.grant("api", key: "ann", tokens: .min, lasting: true) } == .refused)
            let state = try await client.keyState("api", key: "ann")
            #expect(state.plan == nil)
        }
    }

    @Test func anUpgradeBeginsAWholeWindowOnce() async throws {
        try await withCustomers { client in
            _ = try await client.tryAcquire("api", key: "ann", cost: 7)
            for left in [97, 94] {
                try await client.setPlan("api", key: "ann", to: "pro", newWindow: true, idempotencyKey: "order")
                #expect(try await client.tryAcquire("api", key: "ann", cost: 3).remaining == left)
            }
            #expect(try await client.keyState("api", key: "ann").limits.map(\.previousUsed) == [7])
            try await client.beginNewWindow("api", key: "ann")
            let quota: MillraceClient.LimitState = try await client.keyState("api", key: "ann").limits[0]
            #expect(quota.used == 0 && quota.previousUsed == 6 && quota.limit == 100)
        }
    }

    @Test func refundsOfTokensAndCreditsAreSafeToRepeat() async throws {
        try await withCustomers { client in
            _ = try await client.tryAcquire("api", key: "ann", cost: 10)
            #expect(try await client.tryAcquire("api", key: "ann").outcome == .limited)
            for _ in 0..<2 { #expect(try await client.refund("api", key: "ann", cost: 4, idempotencyKey: "a") == 4) }
            #expect(try await client.tryAcquire("api", key: "ann").remaining == 3)
            #expect(
                await code { try await client.refund("api", key: "ann", idempotencyKey: "a") } == .idempotencyKeyReused)
            #expect(try await client.refund("api", key: "ann", cost: 50) == 7)

            try await client.grant("api", key: "ann", tokens: 50, lasting: true)
            for (id, credits) in [("b", 20), ("b", 20), ("c", 0)] {
                try await client.grant("api", key: "ann", tokens: -30, lasting: true, idempotencyKey: id)
                #expect(try await client.keyState("api", key: "ann").credits == credits)
            }
        }
    }

    @Test func anErasedKeyIsLikeANewOne() async throws {
        try await withCustomers { client in
            try await client.setPlan("api", key: "ann", to: "pro", until: .windowEnd)
            try await client.grant("api", key: "ann", tokens: 5, lasting: true)
            _ = try await client.tryAcquire("api", key: "ann", cost: 30)
            try await client.block("api", key: "ann", for: .seconds(600))
            try await client.deleteKey("api", key: "ann")
            let erased: MillraceClient.KeyState = try await client.keyState("api", key: "ann")
            #expect(try await client.keyState("api", key: "new") == erased)
            #expect(try await client.tryAcquire("api", key: "ann").remaining == 9)
        }
    }
}
