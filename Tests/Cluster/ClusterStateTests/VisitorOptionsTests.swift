import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import Testing

/// `addressFrom`, `ipv6Prefix` and `methods` reach only those who can read them.
struct VisitorOptionsTests {
    @Test func theyStayOutOfMessagesToClients() throws {
        let plain = try Rule(name: "r", limit: Limit(tokens: 1, per: 1_000_000_000, burst: 1))
        let rule: Rule = try plain.keyed(
            by: .address, visitors: VisitorOptions(addressField: "A", ipv6Prefix: 128, methods: ["PUT"]))
        let command: Command = .rules([.put(rule)], RequestID(incarnation: 1, number: 1))
        #expect(try Command(decoding: command.encoded()) == command)
        var writer = ByteWriter()
        writer.write(VersionedRule(rule: rule, version: 1))
        var reader = ByteReader(writer.bytes)
        #expect(try reader.readVersionedRule().rule == plain)
    }
}
