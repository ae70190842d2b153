import MillraceBasics
import TestSupport
import Testing

@testable import MillraceDescriptors

@Suite struct PatternTests {
    @Test(arguments: [
        ("*", "", true), ("*", "anything", true), ("a*", "a", true), ("a*", "ba", false), ("*a", "ba", true),
        ("*a", "ab", false), ("a*a", "a", false), ("a*a", "aa", true), ("a*b*c", "a-b-c", true),
        ("a*b*c", "a-c-b", false), ("a**c", "abc", true), ("*ab*ab*", "ab", false), ("*ab*ab*", "abab", true),
        ("a", "a", true), ("a", "b", false), ("é*", "e\u{301}", false),
    ])
    func starsStandForAnyText(pattern: String, text: String, fits: Bool) {
        #expect(Pattern(pattern).matches(text) == fits)
    }

    /// The same as an obvious but slow algorithm.
    @Test func randomPatternsMatchAsTheyShould() {
        func slow(_ pattern: ArraySlice<UInt8>, _ text: ArraySlice<UInt8>) -> Bool {
            guard let first = pattern.first else { return text.isEmpty }
            if first == UInt8(ascii: "*") {
                return (text.startIndex...text.endIndex).contains { slow(pattern.dropFirst(), text[$0...]) }
            }
            return text.first == first && slow(pattern.dropFirst(), text.dropFirst())
        }
        var generator = SplitMix64(seed: 1)
        var fitting = 0
        for _ in 0..<20_000 {
            let pattern = (0..<generator.below(6)).map { _ in generator.pick(Array("ab*".utf8)) }
            let text = (0..<generator.below(8)).map { _ in generator.pick(Array("ab".utf8)) }
            let fits = Pattern(String(decoding: pattern, as: UTF8.self)).matches(String(decoding: text, as: UTF8.self))
            #expect(fits == slow(pattern[...], text[...]))
            if fits { fitting += 1 }
        }
        #expect(fitting > 1000)
    }
}
