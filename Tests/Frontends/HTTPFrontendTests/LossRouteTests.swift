import Foundation
import MillraceAccessTokens
import MillraceLimiterCore
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// The answers to changes of rules that would lose data.
@Suite(.inRealTime) struct LossRouteTests {
    private static let rules: String = #"{"rules":[{"name":"api","rate":"1/s"}]}"#

    private static var loss: RuleLoss {
        var loss = RuleLoss(rule: "api", kind: .credits)
        loss.add(Array("ann".utf8))
        return loss
    }

    @Test(arguments: [
        ("PUT", "/v1/rules?", rules), ("PUT", "/v1/rules/api?", #"{"rate":"1/s"}"#), ("DELETE", "/v1/rules/api?", ""),
        ("PUT", "/v1/rollback?version=1&", ""), ("DELETE", "/v1/domains/web?", ""),
    ])
    func eachRouteRefusesUnlessItIsForced(method: String, path: String, body: String) async throws {
        try await Bench.run { bench in
            #expect(try await bench.call("PUT", "/v1/rules", #"{"domain":"web","descriptors":[]}"#).status == 200)
            bench.control.state.withLock { $0.losses = [Self.loss] }
            let refusal = try await bench.call(method, path + "force=false", body)
            #expect(refusal.status == 409 && refusal.body.contains("would-lose-data"), "\(refusal)")
            #expect(refusal.body.contains("api: the credits of 1 key would be lost ('ann')"))
            #expect(try await bench.call(method, path + "force=yes", body).status == 400)
            #expect(try await bench.call(method, path + "force=true", body).status == 200)
        }
    }

    @Test(arguments: [
        RuleLoss.Kind.usage(.calendar(.month, zone: .utc)), .olderUsage(.calendar(.month, zone: .utc)), .credits,
    ])
    func aLossOfUsageNamesTheFieldForRulesThatBillNobody(kind: RuleLoss.Kind) async throws {
        try await Bench.run { bench in
            bench.control.state.withLock { $0.losses = [RuleLoss(rule: "api", kind: kind)] }
            let refusal = try await bench.call("PUT", "/v1/rules", Self.rules)
            #expect(refusal.status == 409 && refusal.body.contains("keepWindows: 0") == (kind != .credits))
        }
    }

    @Test func aRuleInUseHasItsOwnTypeUnlessDataIsAtStakeToo() async throws {
        try await Bench.run { bench in
            let calls = RuleLoss(rule: "api", kind: .calls)
            for (losses, type) in [([calls], "rule-in-use"), ([calls, Self.loss], "would-lose-data")] {
                bench.control.state.withLock { $0.losses = losses }
                let refusal = try await bench.call("DELETE", "/v1/rules/api")
                #expect(
                    refusal.status == 409 && refusal.body.contains(type) && refusal.body.contains(#""kind":"calls""#))
            }
        }
    }

    @Test func onlyThoseWhoMayListKeysSeeTheirNames() async throws {
        let tokens = ["rules:", "read"].map { AccessToken(name: "t", secret: $0, scopes: [Scope($0)!]) }
        let list = try TokenList(tokens.map(TokenList.line(of:)).joined(separator: "\n"))
        try await Bench.run(.init(port: 0, access: PortAccess(tokens: ValidTokens(list)))) { bench in
            func call(_ method: String, _ path: String, as scope: String) async throws -> Answer {
                try await bench.call(method, path, Self.rules, headers: ["Authorization: Bearer \(scope)"])
            }
            bench.control.state.withLock { $0.losses = [Self.loss] }
            let refusal: Answer = try await call("PUT", "/v1/rules", as: "rules:")
            #expect(refusal.status == 409 && refusal.body.contains("1 key") && !refusal.body.contains("ann"))
            let own: Answer = try await call("POST", "/v1/dry-run", as: "rules:")
            #expect(own.status == 200 && own.body.contains("1 key") && !own.body.contains("ann"), "\(own)")
            let preview: Answer = try await call("POST", "/v1/dry-run", as: "read")
            #expect(preview.status == 200 && preview.body.contains(#""examples":["ann"]"#), "\(preview)")
        }
    }
}
