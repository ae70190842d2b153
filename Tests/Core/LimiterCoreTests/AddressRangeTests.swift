import Foundation
import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@Suite("Ranges of addresses")
struct AddressRangeTests {
    /// What the C library makes of a text, with IPv4 as `::ffff:a.b.c.d`.
    private func reference(_ text: String) -> UInt128? {
        var bytes: [UInt8] = Array(repeating: 0, count: 16)
        func value(of count: Int) -> UInt128 { bytes.prefix(count).reduce(0) { $0 << 8 | UInt128($1) } }
        if inet_pton(AF_INET, text, &bytes) == 1 { return 0xFFFF << 32 | value(of: 4) }
        return inet_pton(AF_INET6, text, &bytes) == 1 ? value(of: 16) : nil
    }

    /// An address, or something close to one.
    private func address(_ random: inout SplitMix64) -> String {
        let four: String = (0..<4).map { _ in String(random.pick([0, 1, 10, 99, 255, 255, 256])) }.joined(
            separator: ".")
        var groups: [String] = (0..<random.pick([0, 1, 2, 5, 6, 6, 7, 8, 8, 9])).map { _ in
            String(random.below(1 << random.pick([1, 8, 16])), radix: 16, uppercase: random.chance(oneIn: 4))
        }
        if groups.isEmpty || random.chance(oneIn: 4) { groups.append(four) }
        let gap: Int = random.below(2 * groups.count + 1)
        var text: [Character] = Array(
            gap > groups.count
                ? groups.joined(separator: ":")
                : groups[..<gap].joined(separator: ":") + "::" + groups[gap...].joined(separator: ":"))
        if random.chance(oneIn: 4) {
            text.insert(random.pick(Array(":.0fg+- %é")), at: random.below(text.count + 1))
        }
        if random.chance(oneIn: 8) { text.remove(at: random.below(text.count)) }
        return String(text)
    }

    @Test func addressesAreReadAsTheCLibraryReadsThem() throws {
        var random = SplitMix64(seed: 6)
        let count: Int = Tier.isLong ? 300_000 : 3_000
        var valid: Int = 0
        for _ in 0..<count {
            let text: String = address(&random)
            let (range, expected) = (AddressRange(text.utf8), reference(text))
            try #require((range == nil) == (expected == nil), "'\(text)'")
            guard let range, let expected else { continue }
            valid += 1
            try #require(range.length == 128 && range.contains(address: expected), "'\(text)'")
            let width: Int = text.contains(":") ? 128 : 32
            let fixed: Int = random.below(width + 1)
            let wider: AddressRange = try #require(AddressRange("\(text)/\(fixed)".utf8))
            let bit: Int = random.below(width)
            func fitsFamily(_ address: UInt128) -> Bool { wider.length >= 96 || address >> 32 != 0xFFFF }
            let other: UInt128 = expected ^ 1 << bit
            try #require(
                wider.contains(address: other) == (bit < width - fixed && fitsFamily(other)), "\(wider), bit \(bit)")
            try #require(
                wider.contains(range) == fitsFamily(expected) && range.contains(wider) == (fixed == width), "\(wider)")
        }
        #expect((count / 5...count * 4 / 5).contains(valid), "both kinds of text must occur")
    }

    @Test(arguments: [
        "", "/", "/8", "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0.0/+8", "10.0.0.0/8/8", "10.0.0.0/255.0.0.0",
        "::/129", "10.0.0/8", "010.0.0.1", "[::1]", "fe80::1%eth0", "10.0.0.1:80", "10.0.0.1-10.0.0.9", ":", ":::",
    ])
    func invalid(text: String) { #expect(AddressRange(text.utf8) == nil) }

    @Test func theLongestTextFits() {
        #expect(AddressRange("ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255/128".utf8)?.length == 128)
    }

    @Test func allOfIPv4HasMappedAddressesButNoOthers() throws {
        let all: AddressRange = try #require(AddressRange("0.0.0.0/0".utf8))
        #expect(all.contains(try #require(AddressRange("::ffff:1.2.3.4".utf8))))
        #expect(!all.contains(try #require(AddressRange("::1.2.3.4".utf8))))
    }
}
