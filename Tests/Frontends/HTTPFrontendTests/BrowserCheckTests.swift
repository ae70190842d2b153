import FrontendTestSupport
import HTTPTypes
import MillraceAccessTokens
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// Any web page can make a browser on the node's machine send requests to the node.
@Suite(.inRealTime) struct BrowserCheckTests {
    static let rules = #"{"rules":[{"name":"a","rate":{"tokens":1,"per":"1s"}}]}"#

    @Test func otherSitesPagesAreRefused() async throws {
        try await Bench.run { bench in
            let port = bench.port
            for origin in [
                "https://evil.example", "http://localhost:1", "null", "http://localhost:\(port).evil.example",
            ] {
                for (method, path, body) in [
                    ("POST", "/v1/rules", Self.rules), ("PUT", "/v1/rules", Self.rules),
                    ("DELETE", "/v1/rules/api", ""),
                    ("POST", "/v1/acquire", AcquireTests.call), ("POST", "/v1/reserve", AcquireTests.call),
                ] {
                    let answer = try await bench.call(
                        method, path, body,
                        headers: ["Host: localhost:\(port)", "Origin: \(origin)", "Content-Type: application/json"])
                    #expect(answer.status == 403, "\(method) \(path) from \(origin)")
                }
            }
            #expect(bench.handler.submitted.isEmpty)
        }
    }

    /// If evil.example resolves to 127.0.0.1, its page has the same origin as the node.
    @Test func dnsRebindingIsRefused() async throws {
        try await Bench.run { bench in
            for headers in [["Host: evil.example:8080", "Origin: http://evil.example:8080"], ["Host: evil.example"]] {
                let answer = try await bench.call("GET", "/v1/rules", headers: headers)
                #expect(answer.status == 403)
                #expect(try await bench.call("POST", "/v1/acquire", AcquireTests.call, headers: headers).status == 403)
            }
        }
    }

    @Test func theNodesOwnPagesAreAllowed() async throws {
        try await Bench.run { bench in
            for host in ["127.0.0.1:8080", "localhost:8080", "[::1]:8080", "node.localhost"] {
                let headers = ["Host: \(host)", "Origin: http://\(host)"]
                let answer = try await bench.call("GET", "/v1/rules", headers: headers)
                #expect(answer.status == 200)
            }
        }
    }

    /// A form can send text to any address, but not with the content type of JSON.
    @Test func formsCannotChangeRules() async throws {
        try await Bench.run { bench in
            for type in ["text/plain", "application/x-www-form-urlencoded", "multipart/form-data; boundary=x"] {
                let answer = try await bench.call("POST", "/v1/rules", Self.rules, headers: ["Content-Type: \(type)"])
                #expect(answer.status == 415)
            }
            let answer = try await bench.call(
                "POST", "/v1/rules", Self.rules, headers: ["Content-Type: application/json"])
            #expect(answer.status == 200)
        }
    }

    @Test func requestsWithATokenMayComeFromAnyPage() async throws {
        try await Bench.run(.init(port: 0, access: PortAccess(password: "t", setting: "--token"))) { bench in
            let headers = ["Host: limits.example", "Origin: https://console.example", "Authorization: Bearer t"]
            let answer = try await bench.call("POST", "/v1/acquire", AcquireTests.call, headers: headers)
            #expect(answer.status == 200)
        }
    }

    @Test func thePageAndItsEventsRefuseOtherSitesEvenWithAToken() async throws {
        try await Bench.run(.init(port: 0, access: PortAccess(password: "t", setting: "--token"))) { bench in
            let headers = ["Host: localhost", "Origin: https://evil.example", "Authorization: Bearer t"]
            for path in ["/", "/v1/events"] {
                let answer = try await bench.call("GET", path, headers: headers)
                #expect(answer.status == 403)
            }
        }
    }

    @Test func thePageAndItsEventsRefuseForeignHostsEvenWithAToken() async throws {
        var configuration = HTTPServer.Configuration(port: 0, access: PortAccess(password: "t", setting: "--token"))
        configuration.names = ["Limits.example"]
        try await Bench.run(configuration) { bench in
            // The events ask for a token once the host is accepted.
            for (path, accepted) in [("/", 200), ("/v1/events", 401)] {
                let answer = try await bench.call(
                    "GET", path, headers: ["Host: evil.example", "Authorization: Bearer t"])
                #expect(answer.status == 403 && answer.body.contains("--http-names"))
                for headers in [
                    ["Host: limits.EXAMPLE:8080"], ["Host: 10.0.0.7"], ["Host: node-1", "Sec-Millrace-Program: x"],
                ] {
                    #expect(try await bench.call("GET", path, headers: headers).status == accepted)
                }
            }
            for (path, status) in [("/healthz", 200), ("/metrics", 401)] {
                #expect(try await bench.call("GET", path, headers: ["Host: node-1"]).status == status)
            }
        }
    }

    @Test func browsersReadOnlyUnderTheAddressOfANode() {
        for (authority, isRefused) in [("evil.example:8080", true), ("10.0.0.7:8080", false)] {
            var head = HTTPRequest(method: .get, scheme: "http", authority: authority, path: "/v1/keys")
            head.headerFields[.userAgent] = "Mozilla/5.0"
            #expect((BrowserCheck.problem(head, isLoopback: false) != nil) == isRefused)
        }
    }

    /// Programs on other machines may use any name for the node, but browsers only its address.
    @Test func programsMayUseTheNamesOfANode() {
        func status(_ authority: String, origin: String?) -> Int? {
            var head = HTTPRequest(method: .post, scheme: "http", authority: authority, path: "/v1/acquire")
            head.headerFields[.origin] = origin
            return BrowserCheck.problem(head, isLoopback: false)?.status.code
        }
        #expect(status("millrace-1:8080", origin: nil) == nil)
        #expect(status("millrace-1:8080", origin: "http://millrace-1:8080") == 403)
        #expect(status("10.0.0.7:8080", origin: "http://10.0.0.7:8080") == nil)
        #expect(status("10.0.0.7:8080", origin: "http://10.0.0.8:8080") == 403)
    }
}
