import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import NIOCore
import Testing

@testable import MillraceServer

@Suite struct EncodedRulesTests {
    private func message(version: UInt64, part: UInt16 = 0, of parts: UInt16 = 2, tokens: Int64) throws -> ClientRules {
        let rule = try Rule(name: "api", limit: Limit(tokens: tokens, per: 1_000_000_000, burst: 5))
        return ClientRules(
            node: NodeProcessID(node: NodeID(1), incarnation: 2),
            cluster: ClientRules.Cluster(id: 3, secretHigh: 4, secretLow: 5, rho: 6), version: version, part: part,
            parts: parts, rules: [VersionedRule(rule: rule, version: 1)])
    }

    @Test func clientsThatConnectLaterShareTheSameBytes() throws {
        var encoded = EncodedRules()
        func address(_ bytes: ByteBuffer) -> UnsafeRawPointer? { bytes.withUnsafeReadableBytes { $0.baseAddress } }
        let first = encoded.bytes(of: try message(version: 7, tokens: 10))
        let other = encoded.bytes(of: try message(version: 7, part: 1, tokens: 20))
        let later = try message(version: 9, tokens: 10)
        #expect(address(encoded.bytes(of: later)) == address(first))
        #expect(address(encoded.bytes(of: try message(version: 9, part: 1, tokens: 20))) == address(other))
        let whole = ClientCodec.encodeBeginning(of: later) + Array(buffer: first)
        #expect(try ClientCodec.decode(whole[...]) == .rules(later))
        #expect(encoded.bytes(of: try message(version: 10, tokens: 11)) != first)
    }
}
