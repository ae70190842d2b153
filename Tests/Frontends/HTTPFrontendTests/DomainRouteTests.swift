import FrontendTestSupport
import MillraceAccessTokens
import MillraceHTTPFrontend
import TestSupport
import Testing

/// Files of Envoy's rate limit service.
@Suite(.inRealTime) struct DomainRouteTests {
    static let file = "{domain: web, descriptors: [{key: user, rate_limit: {unit: hour, requests_per_unit: 5}}]}"
    static let yaml = ["Content-Type: application/yaml"]

    @Test func aDomainComesAndGoes() async throws {
        try await Bench.run { (bench) async throws in
            let answer = try await bench.call("PUT", "/v1/rules", Self.file, headers: Self.yaml)
            #expect(answer.status == 200 && answer.body.contains(#""applied":1"#))
            #expect(try await bench.call("GET", "/v1/rules/envoy.web.user").status == 200)
            #expect(
                try await bench.call("GET", "/v1/domains").body
                    == #"{"domains":[{"counting":"windows","descriptors":["#
                    + #"{"descriptor":"user","effect":"rule envoy.web.user"}],"domain":"web"}]}"#
            )
            #expect(
                try await bench.call("GET", "/v1/history").body.contains(
                    #""descriptors":[{"after":"rule envoy.web.user","before":null,"descriptor":"user"}],"domain":"web""#
                ))
            #expect(try await bench.call("DELETE", "/v1/domains/web").status == 200)
            #expect(try await bench.call("DELETE", "/v1/domains/web").status == 404)
            #expect(try await bench.call("GET", "/v1/domains/web").status == 405)
        }
    }

    @Test func aTokenCanBeForOneDomain() async throws {
        let token = AccessToken(name: "web-team", secret: "x", scopes: [.rules(prefix: "envoy.web.")])
        let access = PortAccess(tokens: ValidTokens(try TokenList(TokenList.line(of: token))))
        try await Bench.run(.init(port: 0, access: access)) { (bench) async throws in
            let headers = Self.yaml + ["Authorization: Bearer x"]
            #expect(try await bench.call("PUT", "/v1/rules", Self.file, headers: headers).status == 200)
            let other = Self.file.replacing("web", with: "mail")
            #expect(try await bench.call("PUT", "/v1/rules", other, headers: headers).status == 403)
            #expect(try await bench.call("DELETE", "/v1/domains/mail", headers: headers).status == 403)
            #expect(try await bench.call("DELETE", "/v1/domains/web", headers: headers).status == 200)
        }
    }
}
