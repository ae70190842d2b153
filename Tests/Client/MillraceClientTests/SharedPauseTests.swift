import Foundation
import HTTPTypes
import MillraceAccessTokens
import MillraceClient
import MillraceLimiterCore
import MillraceOutgoing
import MillraceServer
import TestSupport
import Testing

extension SystemTests {
    /// Two processes share a partner's limit, and one of them gets `Retry-After`.
    struct SharedPauseTests {
        private static let request = HTTPRequest(method: .get, scheme: "https", authority: "partner.example", path: "/")

        private static func call(_ limiter: OutgoingLimiter, retryAfter: Int? = nil) async throws {
            _ = try await limiter.send(request) { _ in
                guard let retryAfter else { return (HTTPResponse(status: .ok), ()) }
                return (HTTPResponse(status: .tooManyRequests, headerFields: [.retryAfter: "\(retryAfter)"]), ())
            }
        }

        /// The wait that a call is refused with; nil if it is made.
        private static func wait(_ limiter: OutgoingLimiter) async throws -> Duration? {
            do { try await call(limiter) } catch let refused as OutgoingLimiter.Refused { return refused.retryAfter }
            return nil
        }

        /// Two clients at different nodes, with a token of these scopes.
        private func withClients(
            _ rule: Rule, scopes: [Scope] = [.decide(prefix: "partner"), .keys(prefix: "partner")],
            _ body: (MillraceClient, MillraceClient) async throws -> Void
        ) async throws {
            let file = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-tokens-\(UUID())")
            try TokenList.line(of: AccessToken(name: "worker", secret: "w", scopes: scopes))
                .write(to: file, atomically: true, encoding: .utf8)
            defer { try? FileManager.default.removeItem(at: file) }
            try await TestCluster.with([rule], options: { $0.tokensFile = file.path }) { cluster in
                try await withClient(of: cluster, { ($0.token, $0.nodes) = ("w", .list([cluster.addresses[0]])) }) {
                    a in
                    try await withClient(of: cluster, { ($0.token, $0.nodes) = ("w", .list([cluster.addresses[1]])) }) {
                        try await body(a, $0)
                    }
                }
            }
        }

        @Test(arguments: [false, true])
        func theOtherProcessPausesToo(hasQuota: Bool) async throws {
            let partner = try hasQuota ? rule("partner", quota: 1_000_000) : rule("partner", 10_000, burst: 10_000)
            try await withClients(partner) { a, b in
                let (first, other) = (
                    OutgoingLimiter(a, rule: "partner", key: .host), OutgoingLimiter(b, rule: "partner", key: .host)
                )
                // Under the rate, that earns it an allowance.
                for _ in 0..<200 { try await Self.call(other) }
                try await Self.call(first, retryAfter: 600)
                #expect(try await eventually { try await Self.wait(other) ?? .zero > .seconds(500) })
                #expect(try await Self.wait(OutgoingLimiter(b, rule: "partner", key: .shared("elsewhere"))) == nil)
            }
        }

        @Test func turnsThatComeDuringThePauseAreGivenUp() async throws {
            try await withClients(try rule("partner", 1, per: 2 * second, burst: 1)) { a, b in
                let other = OutgoingLimiter(b, rule: "partner", key: .host, maximumWait: .seconds(60))
                var waiting: Task<ContinuousClock.Instant, any Error>?
                var told = ContinuousClock.now
                _ = try await OutgoingLimiter(a, rule: "partner", key: .host).send(Self.request) { _ in
                    waiting = Task {
                        try await Self.call(other)
                        return .now
                    }
                    // The other process has its turn by then.
                    _ = try await eventually {
                        try await a.peek("partner", key: "partner.example").resetAfter > .seconds(2)
                    }
                    told = .now
                    return (HTTPResponse(status: .serviceUnavailable, headerFields: [.retryAfter: "5"]), ())
                }
                #expect(try await #require(waiting).value - told > .milliseconds(4_900))
            }
        }

        @Test func aPauseShortensNoBlock() async throws {
            try await withClients(try rule("partner", 100, burst: 100)) { a, b in
                _ = try await OutgoingLimiter(a, rule: "partner", key: .shared("k")).send(Self.request) { _ in
                    try await b.block("partner", key: "k", for: .seconds(86_400))
                    return (HTTPResponse(status: .tooManyRequests, headerFields: [.retryAfter: "1"]), ())
                }
                #expect(try await b.keyState("partner", key: "k").blockedFor ?? .zero > .seconds(80_000))
            }
        }

        @Test func withoutTheScopeOnlyOneProcessPauses() async throws {
            try await withClients(try rule("partner", 100, burst: 100), scopes: [.decide(prefix: "")]) { a, b in
                let first = OutgoingLimiter(a, rule: "partner", key: .host)
                try await Self.call(first, retryAfter: 600)
                #expect(try await Self.wait(first) ?? .zero > .seconds(500))
                #expect(try await Self.wait(OutgoingLimiter(b, rule: "partner", key: .host)) == nil)
            }
        }
    }
}
