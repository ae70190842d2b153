import MillraceRuleFiles
import TestSupport
import Testing

/// Files of rules and domains with a few fields each. They are quick to parse, and together they have every field.
@Suite struct ShortFileFuzzTests {
    private static let rules = [
        #""rate": {"tokens": 5, "per": "1s"}, "burst": 9"#,
        #""rate": {"tokens": 1, "per": "2h"}, "onLimit": {"delay": "15ms"}"#,
        #""rate": {"tokens": 9, "per": "1d"}, "reserveForCritical": "20%""#,
        #""rate": {"tokens": 5, "per": "1s"}, "overrides": {"\u00e9": {"rate": {"tokens": 1, "per": "1s"}}}"#,
        #""rate": "5 per 15 min", "key": {"header": "X-Key"}"#,
        #""concurrency": 4, "lease": "30s", "weights": {"w": 3}"#,
        #""rate": {"tokens": 5, "per": "1s"}, "tries": "b", "exact": true"#,
        #""rate": {"tokens": 5, "per": "1s"}, "shadow": true, "onIsolation": "allow""#,
    ]
    private static let descriptors = [
        #""rate_limit": {"unit": "day", "requests_per_unit": 3}"#, #""value": "a*", "share_threshold": true"#,
        #""rate_limit": {"unlimited": true, "name": "n"}"#, #""descriptors": [{"key": "b"}], "shadow_mode": true"#,
        #""rate_limit": {"unit": "week", "replaces": [{"name": "n"}]}, "quota_mode": true"#,
    ]
    private static let blocks = [
        "rules:\n- name: a\n  rate: {tokens: 5, per: 1s} # five\n",
        "rules:\n- &a {name: a, rate: {tokens: 1, per: 1s}}\n- <<: *a\n  name: 'b'\n",
        "domain: d\ndescriptors:\n  - key: |\n      k\n",
    ]
    private static let words = [
        "&a ", "*a ", "!!str ", "? ", "- ", ": ", "\"", "'", "|\n", "#", "\n", "\t", "---\n", "{", "}", "[", "]", ",",
        "\\ud800", "\u{0}", "\u{85}", "\u{FEFF}", "\u{301}", "1e999", "1_0", "null", "<<: ", "😀", "ms", "/",
    ]

    @Test(arguments: [RuleFile.Format.json, .yaml]) func changedFilesNeverTrap(format: RuleFile.Format) throws {
        var corpus = Self.rules.map { #"{"rules": [{"name": "a", \#($0)}]}"# }
        corpus += Self.descriptors.map { #"{"domain": "d", "descriptors": [{"key": "k", \#($0)}]}"# }
        if format == .yaml { corpus += Self.blocks + Self.blocks }
        for text in corpus { _ = try RuleFile.contents(text, file: "f", format: format) }
        var mutator = Mutator(corpus: corpus, words: Self.words, seed: 1, nests: true)
        var valid = 0
        for _ in FuzzRun("short \(format) files", usually: 2_000) {
            let text = String(decoding: mutator.nextChanged(), as: UTF8.self)
            if (try? RuleFile.contents(text, file: "f", format: format)) != nil { valid += 1 }
        }
        #expect(valid > FuzzRun.share(of: 10))
    }
}
