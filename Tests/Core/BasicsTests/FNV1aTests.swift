import MillraceBasics
import Testing

@Suite struct FNV1aTests {
    /// Rule names in the log and greetings between nodes contain this hash, so it must never change.
    @Test func matchesThePublishedValues() {
        #expect(FNV1a.hash([]) == 0xCBF2_9CE4_8422_2325)
        #expect(FNV1a.hash(Array("a".utf8)) == 0xAF63_DC4C_8601_EC8C)
        #expect(FNV1a.hash(Array("foobar".utf8)) == 0x8594_4171_F739_67E8)
    }
}
