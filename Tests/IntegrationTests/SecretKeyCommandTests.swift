import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// An operator's change reaches the secret key that was meant, or is refused.
    @Suite(.timeLimit(.minutes(5)))
    struct SecretKeyCommandTests {
        /// The SHA-256 of `sk_1`.
        private static let hash: String = "92493e6fad3e4152df1bd7fe5c168d281fd1e0817f9a07c6e51d49d3c88f144a"
        private static let fingerprint: String = "sha256:" + hash.prefix(32)

        private static func rules(key: String) -> String {
            #"{"rules":[{"name":"api","quota":"10/720h","plans":{"pro":{"quota":"100/720h"}},"key":\#(key)}]}"#
        }

        private func withShop(key: String, _ body: (CommandDesk) throws -> Void) throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                try cluster.apply(Self.rules(key: key))
                try body(CommandDesk(cluster: cluster))
            }
        }

        /// The limit that a proxy's visitor with this header field has.
        private func limit(with field: String, _ value: String, at shop: CommandDesk) throws -> Int? {
            try HTTPCall.send("GET /v1/check/api", port: shop.cluster.nodes[0].httpPort, headers: [field: value])
                .headers["x-ratelimit-limit"].flatMap { Int($0) }
        }

        @Test func aWholeHashIsRefusedBeforeAnyRowIsStored() throws {
            try withShop(key: #"{"header":"X-Api-Key"}"#) { shop in
                let others: String = (1...1_000).map { "other-\($0),pro\n" }.joined()
                let wrong: String = try shop.cluster.folder.write("wrong.csv", others + "sha256:\(Self.hash),pro\n")
                let refusal: String = try shop.run("key load api \(wrong)", code: 1)
                #expect(refusal.contains("wrong.csv:1001") && refusal.contains("write \(Self.fingerprint)."))
                #expect(try shop.status("other-1").plan == nil && limit(with: "X-Api-Key", "sk_1", at: shop) == 10)
                for key in [Self.hash, "sha256:" + Self.hash, Self.fingerprint.uppercased()] {
                    #expect(try shop.run("key block api \(key) 1h", code: 1).contains("write \(Self.fingerprint)."))
                }
                try shop.run("key plan api \(Self.fingerprint) pro")
                #expect(try limit(with: "X-Api-Key", "sk_1", at: shop) == 100)

                // A node refuses a credential in a URL.
                for line in ["key grant api sk_1 5", "key reset api sk_1", "key unblock api sk_1"] {
                    try shop.run(line)
                }
                #expect(try shop.status("sk_1").key == Self.fingerprint && shop.rows("sk_1").contains("pro 1"))
                #expect(try shop.run("key history api sk_1").contains(Self.fingerprint))
                #expect(try !shop.run("key history api sk_2").contains(Self.fingerprint))
                try shop.run("key delete api sk_1")
                #expect(try limit(with: "X-Api-Key", "sk_1", at: shop) == 10)
            }
        }

        @Test func aKeyFromAuthorizationNeedsItsScheme() throws {
            try withShop(key: #"{"header":"Authorization"}"#) { shop in
                for line in ["key plan api sk_1 pro", "key delete api sk_1", "usage api --key sk_1"] {
                    let refusal: String = try shop.run(line, code: 1)
                    #expect(refusal.contains("'Bearer KEY'") && !refusal.contains("sk_1"), "\(refusal)")
                }
                try shop.run(#"key plan api Bearer\x20sk_1 pro"#)
                #expect(try limit(with: "Authorization", "bearer sk_1", at: shop) == 100)
                #expect(try limit(with: "Authorization", "sk_1", at: shop) == 10)
                try shop.run("key plan api \(Self.fingerprint) pro")
                #expect(try limit(with: "Authorization", "sk_1", at: shop) == 100)
            }
        }

        @Test func anApplicationsKeyNeedsTheSchemeWithWhichItIsKnown() throws {
            try withShop(key: #"{"secret":true}"#) { shop in
                try shop.spend(1, of: "Bearer sk_1")
                #expect(try shop.run("key block api sk_1 1h", code: 1).contains("'Bearer KEY'"))
                try shop.run("key block api sk_2 1h")
            }
        }

        @Test func customersAreRenamedOnlyWithForce() throws {
            try withShop(key: #"{"header":"X-Team"}"#) { shop in
                func apply(_ key: String, _ options: String = "", code: Int32 = 0) throws -> String {
                    let file: String = try shop.cluster.folder.write("next.json", Self.rules(key: key))
                    return try shop.run("rules apply \(file) \(options)", code: code)
                }
                func names() throws -> [String?]? {
                    try shop.read("key list api", as: CommandDesk.Listed.self).keys?.map(\.key)
                }
                try shop.spend(1, of: "sk_1")
                let secret: String = #"{"header":"X-Auth-Team"}"#
                #expect(try apply(secret, code: 1).contains("fingerprints would replace the names of 1 key"))
                _ = try apply(#"{"header":"X-Auth-Team","secret":false}"#)
                #expect(try names() == ["sk_1"])
                _ = try apply(secret, "--force")
                #expect(try names() == [Self.fingerprint])
                #expect(try apply(#"{"header":"Authorization"}"#, code: 1).contains("would count under other names"))
            }
        }
    }
}
