import MillraceBasics
import TestSupport
import Testing

@testable import MillraceDiscovery

/// Answers of name servers, byte by byte as RFC 1035 has them.
@Suite("SRV records")
struct ServiceAnswerTests {
    private static func number(_ value: Int) -> [UInt8] { [UInt8(value >> 8), UInt8(value & 0xFF)] }

    /// The labels of a name, without its end.
    private static func labels(_ name: String) -> [UInt8] {
        name.split(separator: ".").flatMap { [UInt8($0.utf8.count)] + Array($0.utf8) }
    }

    /// A record for the name in the question.
    private static func record(type: Int, _ data: [UInt8]) -> [UInt8] {
        [0xC0, 12] + number(type) + number(1) + [0, 0, 0, 60] + number(data.count) + data
    }

    private static func service(port: Int, _ target: [UInt8]) -> [UInt8] {
        record(type: 33, number(10) + number(5) + number(port) + target)
    }

    /// An answer to the question for `_millrace._tcp.internal`.
    private static func answer(_ records: [[UInt8]]) -> [UInt8] {
        number(7) + [0x81, 0x80] + number(1) + number(records.count) + number(0) + number(0)
            + labels("_millrace._tcp.internal") + [0] + number(33) + number(1) + records.joined()
    }

    /// The place of `internal` in the question.
    private static let domain = 12 + 10 + 5

    private static let good = answer([
        service(port: 7101, labels("node-1.internal") + [0]),
        record(type: 46, Array("a signature".utf8)),
        service(port: 7102, labels("node-2") + [0xC0, UInt8(domain)]),
        service(port: 7101, labels("node-1.internal") + [0]),
        service(port: 0, [0]),
    ])

    @Test(
        "Each target is a node, once; other records do not matter, nor does the one that says that there is no service")
    func targets() throws {
        let found = try ServiceAnswer.addresses(in: Self.good)
        #expect(found.map(\.description) == ["node-1.internal:7101", "node-2.internal:7102"])
        #expect(try ServiceAnswer.addresses(in: Self.answer([])).isEmpty)
    }

    @Test("An answer that ends too early is refused")
    func truncated() {
        for length in Self.good.indices {
            #expect(throws: DiscoveryError.self) { try ServiceAnswer.addresses(in: Self.good.prefix(length)) }
        }
    }

    @Test("A name has at most 255 bytes, and one that leads back to itself is refused")
    func names() throws {
        let label = String(repeating: "x", count: 50)
        let longest = [label, label, label, label, String(repeating: "y", count: 49)].joined(separator: ".")
        #expect((Self.labels(longest) + [0]).count == 255)
        #expect(
            try ServiceAnswer.addresses(in: Self.answer([Self.service(port: 1, Self.labels(longest) + [0])])).count == 1
        )
        for target in [
            Self.labels(longest + "y") + [0], Self.labels("a") + [0xC0, 61], [0xC0, 61], [0xC0, 255], [0x40],
        ] {
            #expect(throws: DiscoveryError.self) {
                try ServiceAnswer.addresses(in: Self.answer([Self.service(port: 1, target)]))
            }
        }
    }

    @Test("Whatever a name server sends, reading it comes to an end")
    func fuzz() {
        var generator = SplitMix64(seed: 1)
        for _ in FuzzRun("DNS answers", usually: 20_000) {
            var bytes = Self.good
            for _ in 0...generator.next(below: 4) {
                bytes[Int(generator.next(below: UInt64(bytes.count)))] = UInt8(truncatingIfNeeded: generator.next())
            }
            if generator.chance(oneIn: 4) { generator.change(&bytes) }
            _ = try? ServiceAnswer.addresses(in: bytes)
        }
    }
}
