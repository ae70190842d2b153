import MillraceBasics
import MillraceDescriptors
import TestSupport
import Testing

@Suite struct DomainCodingTests {
    static let domain = Domain(
        name: "web",
        descriptors: [
            Descriptor(key: "user", limit: DescriptorLimit(.rule("envoy.web.user"), name: "users", isQuota: true)),
            Descriptor(parent: 0, key: "path", value: "/a*", sharesBucket: true),
            Descriptor(parent: 1, key: "verb", limit: DescriptorLimit(.unlimited, name: "verbs", replaces: ["users"])),
            Descriptor(key: "spam", limit: DescriptorLimit(.nothing(per: .week))),
        ])

    func bytes(_ domain: Domain) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(domain)
        return writer.bytes
    }

    @Test(arguments: Counting.allCases, ["web", ""]) func domainsSurviveARoundTrip(way: Counting, name: String) throws {
        let domain = Domain(name: name, descriptors: Self.domain.descriptors, counting: way)
        var reader = ByteReader(bytes(domain))
        #expect(try reader.readDomain() == domain)
        try reader.finish()
    }

    @Test func aDomainInBucketsHasTheBytesOfEarlierReleases() {
        var writer = ByteWriter()
        writer.write("web")
        writer.write(UInt32(0))
        #expect(bytes(Domain(name: "web", descriptors: [], counting: .separateBuckets)) == writer.bytes)
    }

    /// Otherwise a search in the tree might never end.
    @Test func parentsStandBeforeTheirChildren() {
        var domain = Self.domain
        domain.descriptors[1].parent = 1
        #expect(throws: DecodingFailure("a descriptor precedes its parent")) {
            var reader = ByteReader(bytes(domain))
            _ = try reader.readDomain()
        }
    }

    @Test func changedBytesNeverTrap() {
        var generator = SplitMix64(seed: 1)
        var valid = 0
        let original = bytes(Self.domain)
        for _ in FuzzRun("encoded domains", usually: 5_000) {
            var bytes = original
            generator.change(&bytes)
            var reader = ByteReader(bytes)
            guard let domain = try? reader.readDomain() else { continue }
            valid += 1
            _ = DescriptorTree(domain).match([.init(key: "user", value: "1"), .init(key: "path", value: "/a")])
        }
        #expect(valid > FuzzRun.share(of: 100))
    }
}
