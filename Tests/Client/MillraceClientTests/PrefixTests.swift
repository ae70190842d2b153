import Foundation
import MillraceAccessTokens
import MillraceLimiterCore
import Testing

@testable import MillraceClient
@testable import MillraceServer

extension SystemTests {
    @Test("A client knows only the rules of its token's prefixes, also after those have changed")
    func aPrefixIsABoundary() async throws {
        let file: URL = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-tokens-\(UUID())")
        func allow(_ prefix: String) throws {
            let token = AccessToken(
                name: "team", secret: "t", scopes: [.decide(prefix: prefix), .reset(prefix: prefix)])
            try TokenList.line(of: token).write(to: file, atomically: true, encoding: .utf8)
        }
        try allow("search-")
        defer { try? FileManager.default.removeItem(at: file) }
        let rules: [Rule] = try ["search-", "zebra-"].flatMap {
            [
                try rule($0 + "quota", quota: 3), try rule($0 + "lent", quota: 1_000).lending(),
                try rule($0 + "rate", 1_000, burst: 1_000),
            ]
        }
        try await TestCluster.with(nodes: 1, rules, options: { $0.tokensFile = file.path }) { cluster in
            try await withClient(of: cluster, { $0.token = "t" }) { client in
                func expectOnly(_ own: String, not other: String) async throws {
                    for name in ["quota", "lent", "rate"] {
                        #expect(try await client.tryAcquire(own + name, key: "k").isAllowed)
                        let error = await #expect(throws: MillraceClientError.self) {
                            try await client.tryAcquire(other + name, key: "k")
                        }
                        #expect(error?.code == .unknownRule && error?.message.ranges(of: other).count == 1)
                    }
                    try await client.reset(own + "quota", key: "k")
                    #expect(try await client.keyState(own + "quota", key: "k").remaining == 3)
                    await #expect(throws: MillraceClientError.self) {
                        try await client.keyState(other + "quota", key: "k")
                    }
                    await #expect(throws: MillraceClientError.self) {
                        try await client.block(own + "quota", key: "k", for: .seconds(1))
                    }
                }
                try await expectOnly("search-", not: "zebra-")
                try allow("zebra-")
                #expect(try await eventually { (try? await client.peek("zebra-rate", key: "k")) != nil })
                try await expectOnly("zebra-", not: "search-")
            }
        }
    }
}
