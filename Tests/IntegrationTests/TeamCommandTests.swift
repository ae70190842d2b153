import Foundation
import MillraceGRPCMessages
import SwiftProtobuf
import TestSupport
import Testing

extension SystemTests {
    /// A team's work with its own token.
    @Suite(.timeLimit(.minutes(3)))
    struct TeamCommandTests {
        @Test("A team tries, prunes and rolls back its own rules, and hears of no others")
        func pruning() throws {
            try TwoTeams.run { teams in
                func apply(_ file: String, _ more: String...) throws -> (code: Int32?, text: String) {
                    let result: Binary.Result = try Binary.run(
                        program: Binary.path(),
                        [
                            "rules", "apply", "-f", teams.folder.write("rules.json", file), "--http",
                            "127.0.0.1:\(teams.node.httpPort)",
                        ] + more,
                        environment: ["MILLRACE_TOKEN": teams.search])
                    return (result.code, result.output + result.errors)
                }
                func names() throws -> [String] {
                    (try teams.node.get("/v1/rules").json["rules"] as? [[String: Any]] ?? []).compactMap {
                        $0["name"] as? String
                    }
                }
                let all: [String] = try names()
                let version = try #require(try teams.node.get("/v1/rules/zebra-api").json["version"] as? Int)
                let file: String = #"{"rules":[{"name":"search-api","quota":"1000/month","notifyAt":["1%"]}]}"#

                let kept = try apply(file, "--prefix", "search-", "--dry-run")
                #expect(kept.code == 0 && kept.text.contains("'millrace rules delete': search-slots\n"), "\(kept)")
                let tried = try apply(file, "--prefix", "search-", "--prune", "--dry-run")
                #expect(
                    tried.code == 0 && tried.text.hasPrefix("- search-slots") && !tried.text.contains("zebra"),
                    "\(tried)")
                #expect(try apply(file, "--prune").code == 64)
                #expect(try apply(file, "--prefix", "", "--prune").code == 1)
                #expect(try apply(file, "--prefix", "search-s", "--prune").text.contains("'search-api' does not begin"))
                #expect(try apply(file, "--prefix", "s", "--prune").text.contains("'rules:s'"))
                let folder = try TemporaryFolder()
                _ = try [folder.write("api.json", file), folder.write("slots.yaml", "")]
                let emptied = try teams.command("rules", "apply", "--prefix", "search-", "--prune", folder.path)
                #expect(emptied.code == 78 && emptied.errors.contains("slots.yaml is empty"), "\(emptied)")
                let mistyped = try teams.command("rules", "rollback", "\(version)", "--prefix", "search-x")
                #expect(mistyped.code == 1 && mistyped.errors.contains("no rule begins with"), "\(mistyped)")
                let whole = try teams.command("rules", "rollback", "\(version)")
                #expect(whole.errors.contains("its prefix") && !whole.errors.contains("token new"), "\(whole)")
                #expect(try names() == all)

                let pruned = try apply(file, "--prefix", "search-", "--prune")
                #expect(pruned.code == 0 && pruned.text.contains("rule search-slots deleted"), "\(pruned)")
                #expect(try names() == all.filter { $0 != "search-slots" })
                let history: Binary.Result = try teams.command("rules", "history")
                #expect(history.output.contains("- search-slots") && !history.output.contains("zebra"), "\(history)")
                #expect(try teams.command("rules", "rollback", "\(version)", "--prefix", "search-").code == 0)
                #expect(try names() == all)

                // The rule is in use, so nothing of the change happens.
                #expect(try teams.send("POST /v1/slots", #"{"rule":"search-slots","key":"k"}"#).status == 200)
                let more: String = file.replacing("}]}", with: #"},{"name":"search-new","rate":"1/s"}]}"#)
                for refused in try [
                    apply(more, "--prefix", "search-", "--prune", "--dry-run"),
                    apply(more, "--prefix", "search-", "--prune"),
                ] {
                    #expect(refused.code == 1 && refused.text.contains("search-slots: it has had calls"), "\(refused)")
                }
                #expect(try names() == all)
                #expect(try apply(more, "--prefix", "search-", "--prune", "--force").code == 0)
                #expect(try names().filter { $0.hasPrefix("search-") } == ["search-api", "search-new"])

                let domain = try apply(#"{"rules":[]}"#, "--prefix", "envoy.search.", "--prune")
                #expect(domain.code == 0 && domain.text.contains("domain search deleted"), "\(domain)")
                #expect(try names().filter { $0.hasPrefix("envoy.") } == ["envoy.zebra.user"])
            }
        }

        @Test("Rejected calls are counted on every protocol, and a flood of them gets one line in the log")
        func rejectedCalls() throws {
            try TwoTeams.run { teams in
                func counts() throws -> [Double] {
                    try ["unknown_rule", "access_token", "invalid_input"].map {
                        try teams.node.metric("millrace_rejected_total{reason=\"\($0)\"}")
                    }
                }
                #expect(try teams.send("GET /v1/rules/search-none").status == 404)
                #expect(try counts() == [0, 0, 0])
                let calls: [String] = [#""search-none","key":"k""#, #""zebra-api","key":"k""#, #""search-api""#].map {
                    #"{"rule":\#($0)}"#
                }
                for call in calls { #expect(try teams.send("POST /v1/acquire", call).status != 200) }
                #expect(try counts() == [1, 1, 1])
                let flood: String = (0..<100).flatMap { _ in calls }.joined(separator: ",")
                #expect(try teams.send("POST /v1/batch", #"{"calls":[\#(flood)]}"#).status == 200)
                #expect(try counts() == [101, 101, 101])
                #expect(try teams.send("GET /v1/check/search-none").status == 500)
                #expect(try teams.send("GET /v1/check/search-api", as: "wrong").status == 401)
                #expect(try teams.send("GET /v1/check/search-slots").status == 500)
                #expect(try counts() == [102, 102, 102])

                let client: RESPClient = try teams.node.client()
                #expect(try client.ask("PING").errorText != nil && client.ask("AUTH", "wrong").errorText != nil)
                _ = try client.ask("AUTH", teams.search)
                _ = try client.ask(all: [
                    ["MR.ACQUIRE", "search-\u{1b}[2J\n", "k"], ["MR.ACQUIRE", "search-api", "k", "x"],
                ])
                #expect(try counts() == [103, 103, 103])

                let path: String = "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"
                let request = RateLimitRequest.with { ($0.domain, $0.descriptors) = ("gone", [RateLimitDescriptor()]) }
                #expect(try teams.call(path, request, as: teams.admin).status == 0)
                #expect(try teams.call(path, request, as: "wrong").status == 16)
                #expect(try teams.call(path, RateLimitRequest()).status == 3)
                #expect(try counts() == [104, 104, 104])
                let unnamed = GubernatorGetRateLimitsReq.with { $0.requests = [GubernatorRateLimitReq()] }
                #expect(try teams.call("/pb.gubernator.V1/GetRateLimits", unnamed, as: teams.admin).status == 0)
                #expect(try teams.send("POST /v1/GetRateLimits", #"{"requests":[{}]}"#, as: teams.admin).status == 200)
                #expect(try counts() == [104, 104, 106])

                let lines: [Substring] = teams.node.logText.split(separator: "\n").filter {
                    $0.contains("a call was rejected")
                }
                #expect((9...18).contains(lines.count), "\(lines)")
                #expect(lines.contains { $0.contains("'search-none'") && $0.contains("token_name=search") }, "\(lines)")
                #expect(!teams.node.logText.contains("\u{1b}") && !teams.node.logText.contains(teams.search))
            }
        }
    }
}
