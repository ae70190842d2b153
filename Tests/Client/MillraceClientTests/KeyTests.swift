import Foundation
import MillraceAccessTokens
import MillraceLimiterCore
import Testing

@testable import MillraceClient
@testable import MillraceServer

extension SystemTests {
    @Test("A change of a key acts at once at its caller, and reaches a client that has an allowance")
    func changesReachAllClients() async throws {
        let rules: [Rule] = [
            try rule("quota", quota: 1_000_000, plans: plans(pro: 2_000_000)).lending(),
            try rule("rate", 1_000_000, burst: 1_000_000), try rule("scarce", 1, per: 3_600 * second, burst: 2),
        ]
        try await TestCluster.with(rules) { cluster in
            try await withClient(of: cluster) { caller in
                try await withClient(of: cluster) { other in
                    /// Makes a change while both decide locally. Then each must give the expected answer.
                    func expect(
                        _ name: String, after change: () async throws -> Void,
                        _ isExpected: (MillraceClient.Decision) -> Bool, at place: SourceLocation = #_sourceLocation
                    ) async throws {
                        for client in [other, caller] {
                            let decidesLocally: Bool = try await eventually {
                                _ = try await admissions { try await client.tryAcquire(name, key: "k").isAllowed }
                                guard try client.tryAcquireNow(name, key: "k") == nil else { return true }
                                return try await client.peek(name, key: "k").isBlocked
                            }
                            try #require(decidesLocally, sourceLocation: place)
                        }
                        try await change()
                        let end: ContinuousClock.Instant = .now + .seconds(1)
                        let atOnce: MillraceClient.Decision = try await caller.tryAcquire(name, key: "k")
                        #expect(isExpected(atOnce), "\(atOnce)", sourceLocation: place)
                        // The client stays busy, so that it would renew an allowance.
                        while ContinuousClock.now < end {
                            _ = try await other.tryAcquire(name, key: "k")
                            try await Task.sleep(for: .milliseconds(2))
                        }
                        let later: MillraceClient.Decision = try await other.tryAcquire(name, key: "k")
                        #expect(isExpected(later), "\(later)", sourceLocation: place)
                    }
                    try await expect("quota", after: { try await caller.setPlan("quota", key: "k", to: "pro") }) {
                        $0.plan == "pro" && $0.limit == 2_000_000
                    }
                    for name in ["quota", "rate"] {
                        try await expect(name, after: { try await caller.block(name, key: "k", for: .seconds(600)) }) {
                            $0.outcome == .limited && $0.isBlocked
                        }
                        try await expect(name, after: { try await caller.reset(name, key: "k") }) { $0.isAllowed }
                    }
                    // Both clients know that the bucket is empty, and must forget that.
                    for client in [other, other, other, caller] { _ = try await client.tryAcquire("scarce", key: "k") }
                    #expect(try await other.tryAcquire("scarce", key: "k").outcome == .limited)
                    try await caller.reset("scarce", key: "k")
                    #expect(try await caller.tryAcquire("scarce", key: "k").isAllowed)
                    try await Task.sleep(for: .seconds(1))
                    #expect(try await other.tryAcquire("scarce", key: "k").isAllowed)
                }
            }
        }
    }

    @Test("A good login resets its key, bad ones lock it out, and support can help")
    func oneKeysState() async throws {
        let rules: [Rule] = [
            try rule("login", quota: 3, blockFor: 3_600 * second), try rule("api", quota: 2, plans: plans(pro: 5)),
        ]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { client in
                for _ in 0..<10 {
                    #expect(try await client.tryAcquire("login", key: "ann").remaining == 2)
                    try await client.reset("login", key: "ann")
                }
                var outcomes: [Bool] = []
                for _ in 0..<4 { outcomes.append(try await client.tryAcquire("login", key: "ann").isAllowed) }
                #expect(outcomes == [true, true, true, false])
                let locked: MillraceClient.KeyState = try await client.keyState("login", key: "ann")
                #expect(locked.blockedFor ?? .zero > .seconds(3_000) && locked.remaining == 0)
                try await client.unblock("login", key: "ann")
                let unblocked: MillraceClient.KeyState = try await client.keyState("login", key: "ann")
                #expect(unblocked.blockedFor == nil && unblocked.limits.map(\.used) == [3])

                #expect(try await client.tryAcquire("api", key: "bob", cost: 2).isAllowed)
                try await client.grant("api", key: "bob", tokens: 1)
                #expect(try await client.tryAcquire("api", key: "bob").isAllowed)
                try await client.setPlan("api", key: "bob", to: "pro")
                // The stored plan wins.
                let state: MillraceClient.KeyState = try await client.keyState("api", key: "bob", plan: "staff")
                #expect(state.plan == "pro" && state.isPlanStored && state.remaining == 3)
                try await client.setPlan("api", key: "bob", to: nil)
                #expect(try await client.keyState("api", key: "bob").plan == nil)

                #expect(await code { try await client.reset("nothing", key: "k") } == .unknownRule)
                #expect(await code { try await client.reset("api", key: "") } == .invalidKey)
                #expect(await code { try await client.setPlan("api", key: "k", to: "gold") } == .unknownPlan)
                #expect(await code { try await client.grant("api", key: "k", tokens: 0) } == .refused)
                #expect(await code { try await client.grant("api", key: "k", plan: "staff", tokens: 1) } == .refused)
                #expect(await code { try await client.block("api", key: "k", for: .seconds(-1)) } == .refused)
                #expect(await cluster.nodes[0].driver.keyChanges().first?.origin.author == "client:client")
            }
        }
    }

    @Test("A change of a key needs a token with its scope, whose name is the author")
    func changesNeedAScope() async throws {
        let file: URL = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-tokens-\(UUID())")
        let tokens: [AccessToken] = [
            AccessToken(name: "web", secret: "w", scopes: [.decide]),
            AccessToken(name: "logins", secret: "l", scopes: [.decide, .keys(prefix: "log")]),
        ]
        try tokens.map(TokenList.line).joined(separator: "\n").write(to: file, atomically: true, encoding: .utf8)
        defer { try? FileManager.default.removeItem(at: file) }
        let rules: [Rule] = [try rule("login", quota: 3), try rule("api", quota: 3)]
        try await TestCluster.with(nodes: 1, rules, options: { $0.tokensFile = file.path }) { cluster in
            try await withClient(of: cluster, { $0.token = "w" }) { client in
                let decision: MillraceClient.Decision = try await client.tryAcquire("login", key: "k")
                #expect(decision.isAllowed)
                let error = await #expect(throws: MillraceClientError.self) {
                    try await client.reset("login", key: "k")
                }
                #expect(error?.code == .refused && error?.message.contains("'reset:login'") == true)
                #expect(try await client.keyState("login", key: "k").remaining == 2)
            }
            try await withClient(of: cluster, { $0.token = "l" }) { client in
                #expect(await code { try await client.block("api", key: "k", for: .seconds(60)) } == .refused)
                try await client.block("login", key: "k", for: .seconds(60))
            }
            #expect(await cluster.nodes[0].driver.keyChanges().map(\.origin.author) == ["logins"])
        }
    }
}
