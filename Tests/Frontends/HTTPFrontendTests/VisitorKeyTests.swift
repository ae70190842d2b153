import MillraceBasics
import MillraceLimiterCore
import NIOCore
import NIOHTTP1
import Testing

@testable import MillraceHTTPFrontend

/// Where the key of a proxy's visitor comes from.
struct VisitorKeyTests {
    private func key(
        _ source: KeySource = .address, _ fields: [(String, String)], from peer: String = "127.0.0.1",
        trusting proxies: String = "127.0.0.1, 10.0.0.0/8, fd00::/8"
    ) throws -> String {
        let visitor = Visitor(
            fields: HTTPHeaders(fields), peer: try SocketAddress(ipAddress: peer, port: 1),
            proxies: try TrustedProxies(parsing: proxies))
        return String(decoding: visitor.key(from: source), as: UTF8.self)
    }

    @Test(
        arguments: [
            ([], "127.0.0.1"), (["192.0.2.7"], "192.0.2.7"),
            // What the visitor wrote is on the left.
            (["198.51.100.1, 192.0.2.7"], "192.0.2.7"), (["198.51.100.1", "192.0.2.7"], "192.0.2.7"),
            (["10.0.0.1,192.0.2.7"], "192.0.2.7"), (["\"\u{301}, ,[,\u{301},192.0.2.7"], "192.0.2.7"),
            // Several proxies.
            (["198.51.100.1, 192.0.2.7,\t10.1.2.3 , fd00::1"], "192.0.2.7"), (["10.0.0.1, 10.0.0.2"], "10.0.0.1"),
            // A proxy that does not know its visitor's address counts as the visitor.
            (["198.51.100.1, unknown, 10.0.0.2"], "10.0.0.2"), (["198.51.100.1,"], "127.0.0.1"), ([""], "127.0.0.1"),
            // Spellings.
            (["192.0.2.7:4711"], "192.0.2.7"), (["::FFFF:192.0.2.7"], "192.0.2.7"), (["::ffff:c000:207"], "192.0.2.7"),
            (["2001:DB8:0:1::5"], "2001:db8:0:1::/64"), (["[2001:db8:0:1:a:b:c:d]:443"], "2001:db8:0:1::/64"),
            (["fe80::1%eth0"], "fe80:0:0:0::/64"),
        ] as [([String], String)])
    func theAddressIsTheLastThatIsNoTrustedProxy(values: [String], expected: String) throws {
        #expect(try key(.address, values.map { ("x-forwarded-FOR", $0) }) == expected)
    }

    @Test func anyProxyAndOnlyOneFieldTellTheAddress() throws {
        let forwarded = [("X-Forwarded-For", "192.0.2.7")]
        #expect(try key(.address, forwarded, from: "11.0.0.0") == "192.0.2.7")
        #expect(try key(.address, forwarded, from: "10.255.255.255") == "192.0.2.7")
        #expect(try key(.address, forwarded, from: "::ffff:10.0.0.1") == "192.0.2.7")
        #expect(try key(.address, forwarded, trusting: "none") == "192.0.2.7")
        #expect(try key(.address, [("X-Forwarded-For", "192.0.2.7, 11.0.0.1")], from: "11.0.0.0") == "11.0.0.1")
        #expect(try key(.address, [("X-Real-IP", "192.0.2.7"), ("Forwarded", "for=192.0.2.7")]) == "127.0.0.1")
    }

    @Test(arguments: [
        ("abc", "abc"), (" a b\t", "a b"), ("abc, other", "abc"), ("", "address:192.0.2.7"),
        (",abc", "address:192.0.2.7"), ("address:192.0.2.8", "header:address:192.0.2.8"),
    ])
    func aHeaderFieldIsTheKey(value: String, expected: String) throws {
        #expect(try key(.header("X-Api-Key"), [("X-Forwarded-For", "192.0.2.7"), ("x-api-key", value)]) == expected)
    }

    @Test(arguments: ["Bearer aB", "bearer aB", "BEARER  \t aB"])
    func spellingsOfCredentialsAreOneKey(value: String) throws {
        #expect(try key(.header("authorization"), [("Authorization", value)]) == "Bearer aB")
    }

    @Test(arguments: [
        "Bearer a", "Basic a b", "bearer a", "BEARER a", "Bearer  a", "Bearer\ta", " Bearer a", "Bearer a,b",
        "ApiKey a", "Api-Key a",
    ])
    func anOperatorMustSpellAKeyAsItCounts(value: String) throws {
        for name in ["Authorization", "X-Api-Key"] {
            let counted: String = try key(.header(name), [(name, value)])
            #expect(KeySpelling.fault(of: Array(counted.utf8), from: .header(name)) == nil)
            let advice = "write \(KeyText.text(of: KeyFingerprint.name(of: Array(counted.utf8))))."
            let fault = KeySpelling.fault(of: Array(value.utf8), from: .header(name))
            #expect(counted == value ? fault == nil : fault?.contains(advice) == true)
        }
    }

    @Test(arguments: ["sk_1\r", "sk_1\n", "sk_1\r\n", "sk_1 ", "X-Api-Key: sk_1", "x-api-key:sk_1", "Bearer sk_1"])
    func whatIsCopiedWithAKeyIsRefused(text: String) {
        let (key, meant) = (Array(text.utf8), KeyFingerprint.name(of: Array("sk_1".utf8)))
        let fault = KeySpelling.fault(of: key, from: .header("X-Api-Key")) ?? KeySpelling.fault(of: key) { $0 == meant }
        #expect(fault?.contains("write \(KeyText.text(of: meant)).") == true && fault?.contains("sk_1") == false)
        #expect(KeySpelling.fault(of: key) { _ in false } == nil)
        #expect((KeySpelling.fault(of: key, from: .address) != nil) == (text.last?.isNewline == true))
    }

    @Test func networksAreReadAndWritten() throws {
        #expect(try TrustedProxies(parsing: TrustedProxies.loopback.description) == .loopback)
        #expect(try TrustedProxies(parsing: " 10.0.0.0/8,\n ::1 ").description == "10.0.0.0/8,::1")
        let all = try TrustedProxies(parsing: "0.0.0.0/0")
        #expect(all.contains(try SocketAddress(ipAddress: "255.0.0.1", port: 0)))
        #expect(!all.contains(try SocketAddress(ipAddress: "2001:db8::1", port: 0)))
        let most = Array(repeating: "::1", count: TrustedProxies.maximumNetworks).joined(separator: ",")
        _ = try TrustedProxies(parsing: most)
        #expect(throws: InvalidValue.self) { try TrustedProxies(parsing: most + ",::1") }
    }

    @Test(arguments: [
        "", ",", "localhost", "10/8", "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/-1", "::/129", "::/1/1", "/8", "fe80::1%1",
        "10.0.0.1:80", "none,::1", "10.0.0.1\0x",
    ])
    func otherTextIsNoNetwork(text: String) {
        #expect(throws: InvalidValue.self) { try TrustedProxies(parsing: text) }
    }
}
