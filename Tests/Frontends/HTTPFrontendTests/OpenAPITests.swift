import Foundation
import HTTPTypes
import MillraceAccessTokens
import MillraceConnections
import MillraceLimiterCore
import MillraceRuleFiles
import TestSupport
import Testing

@testable import MillraceEnvoyRateLimit
@testable import MillraceHTTPFrontend

/// `/openapi.json` describes what the server does.
@Suite(.inRealTime) struct OpenAPITests {
    private typealias Object = [String: Any]

    private func description() throws -> Object {
        try #require(try JSONSerialization.jsonObject(with: Data(OpenAPI.text.utf8)) as? Object)
    }

    @Test("It has the paths and methods that the router knows, and no others")
    func routes() throws {
        let paths = try #require(try description()["paths"] as? [String: Object])
        let described = paths.flatMap { path, item in
            item.keys.filter { $0 != "parameters" }.map { "\($0.uppercased()) \(path)" }
        }
        let known = Route.allCases.flatMap { route in route.methods.map { "\($0.rawValue) \(route.rawValue)" } }
        #expect(described.sorted() == known.sorted())
    }

    @Test("Every path has a name for each of its variable parts, and its operations say what they answer")
    func operations() throws {
        let paths = try #require(try description()["paths"] as? [String: Object])
        var names: Set<String> = []
        for (path, item) in paths {
            let parameters = (item["parameters"] as? [Object] ?? []).compactMap { $0["name"] as? String }
            #expect(parameters == path.split(separator: "/").filter { $0.hasPrefix("{") }.map { $0.filter(\.isLetter) })
            for (method, operation) in item where method != "parameters" {
                let operation = try #require(operation as? Object)
                let name = try #require(operation["operationId"] as? String)
                #expect(names.insert(name).inserted, "\(name)")
                let responses = try #require(operation["responses"] as? Object)
                #expect(responses["200"] != nil)
                let isPublic = (operation["security"] as? [Any])?.isEmpty ?? false
                #expect(isPublic == (Route(rawValue: path)?.isPublic), "\(path)")
                if !isPublic { #expect(responses["401"] != nil && responses["403"] != nil, "\(path)") }
            }
        }
    }

    @Test("All references lead somewhere, and everything under the components is used")
    func references() throws {
        let components = try #require(try description()["components"] as? [String: Object])
        let defined = ["schemas", "responses", "parameters"].flatMap { kind in
            components[kind]!.keys.map { "\(kind)/\($0)" }
        }
        let used = Set(OpenAPI.text.matches(of: #/"#\/components\/([^"]+)"/#).map { String($0.1) })
        #expect(defined.sorted() == used.sorted())
    }

    @Test("Its limits are those of the code")
    func limits() throws {
        let schemas = try #require((try description()["components"] as? Object)?["schemas"] as? Object)
        let expected: [(path: String, value: Int)] = [
            ("Key/maxLength", Rule.maximumKeyBytes), ("Batch/properties/calls/maxItems", BatchScanner.maximumCalls),
            ("AcquireSeveral/properties/permits/maxItems", AcquireBody.maximumPermits),
            ("Reserve/properties/ttlMs/maximum", Int(Call.maximumTTL)),
            ("Reserve/properties/ttlMs/default", Int(Call.defaultTTL)),
            ("Descriptors/properties/descriptors/maxItems", DescriptorCheck.maximumDescriptors),
            ("RateLimits/properties/requests/maxItems", GubernatorRoutes.maximumRequests),
            ("Rule/properties/burst/maximum", Int(RuleFile.maximumTokens)),
            ("Rule/properties/concurrency/maximum", Int(Concurrency.maximumSlots)),
            ("Rule/properties/weights/maxProperties", Concurrency.maximumWeights),
            ("Rule/properties/weights/additionalProperties/maximum", Int(Concurrency.maximumWeight)),
            ("Rule/properties/overrides/maxProperties", Rule.maximumOverrides),
            ("Rule/properties/plans/maxProperties", Plan.maximumCount), ("Quotas/maxItems", Quota.maximumPeriods),
            ("KeyChanges/properties/keys/maxProperties", KeyRequest.maximumItems),
            ("Grant/properties/tokens/maximum", Int(Quota.maximumTokens)),
            ("Refund/properties/cost/maximum", Int(Quota.maximumTokens)),
            ("Rule/properties/keepWindows/maximum", Bookkeeping.maximumWindows),
            ("Rule/properties/notifyAt/maxItems", Bookkeeping.maximumShares),
            ("Rule/properties/notifyAtCredits/maxItems", Bookkeeping.maximumShares),
            ("Labels/maxProperties", CallNote.maximumLabels),
            ("Replay/properties/lines/maxItems", LostLine.maximumCount),
            ("Notice/properties/percent/maximum", Bookkeeping.percentages.upperBound),
            ("RuleFile/properties/rules/maxItems", RuleDirectory.maximumRules),
        ]
        for (path, value) in expected {
            let found = path.split(separator: "/").reduce(schemas as Any?) { ($0 as? Object)?[String($1)] }
            #expect(found as? Int == value, "\(path)")
        }
        #expect((schemas["RuleName"] as? Object)?["pattern"] as? String == "^[a-z0-9._-]{1,\(Rule.maximumNameLength)}$")
    }

    @Test("Anybody can read it, without a token")
    func isServed() async throws {
        try await Bench.run(.init(port: 0, access: .init(password: "x", setting: "--token"))) { bench in
            let answer = try await bench.call("GET", "/openapi.json")
            #expect(answer.status == 200 && answer.headers["content-type"] == "application/json")
            #expect(answer.body == OpenAPI.text)
        }
    }
}
