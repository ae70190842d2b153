import MillraceBasics
import MillraceLimiterCore
import MillraceRuleFiles
import TestSupport
import Testing

/// Malicious files are refused quickly, and never trap.
@Suite struct HostileFileTests {
    func refusal(_ text: String, format: RuleFile.Format = .yaml) -> String? {
        do {
            _ = try RuleFile.parse(text, file: "f", format: format)
            return nil
        } catch {
            return error.description
        }
    }

    @Test func aFileMayHaveManyAliases() throws {
        func file(_ aliases: Int) -> String {
            "rules:\n- {name: r, rate: &r {tokens: 1, per: 1s}}\n"
                + (0..<aliases).map { "- {name: r\($0), rate: *r}\n" }.joined()
        }
        let rules = try RuleFile.parse(file(100), file: "f")
        #expect(rules.count == 101 && rules.allSatisfy { $0.limit == rules[0].limit })
        #expect(refusal("rules: &x [*x]")?.contains("not valid YAML") == true)
        #expect(refusal("&k rules: []")?.contains("must be plain text") == true)
    }

    @Test func aMappingMayTakeOverFieldsOfAnother() throws {
        let rules = try RuleFile.parse(
            "rules:\n- &a {name: a, rate: {tokens: 1, per: 1s}, burst: 5}\n- {<<: *a, name: b}", file: "f")
        #expect(rules.map(\.name) == ["a", "b"] && rules[1].limit == rules[0].limit)
        #expect(refusal("rules: []\n<<: {a: b}")?.contains("unknown field 'a'") == true)
        #expect(refusal("rules: []\n<<: a")?.contains("'<<' needs a mapping") == true)
    }

    @Test func numbersMayHaveUnderscoresAndFilesAByteOrderMark() throws {
        let rules = try RuleFile.parse("\u{FEFF}rules: [{name: a, rate: {tokens: 1_000, per: 1s}}]", file: "f")
        #expect(rules[0].limit.tokens == 1_000)
        #expect(refusal("rules: [{name: a, rate: {tokens: _1, per: 1s}}]")?.contains("a whole number") == true)
    }

    @Test func aliasesUpToTheirLimits() {
        func isTooMuch(_ value: String, times: Int) -> Bool {
            let text = "a: &a \(value)\nb: [\(String(repeating: "*a, ", count: times))]"
            return refusal(text)?.contains("the aliases stand for more") == true
        }
        let long = String(repeating: "x", count: 4_092)
        #expect(!isTooMuch(long, times: 1_024) && isTooMuch(long, times: 1_025))
        let deep = String(repeating: "[", count: 64) + String(repeating: "]", count: 64)
        #expect(!isTooMuch(deep, times: 1) && isTooMuch("[\(deep)]", times: 1))
    }

    @Test func exponentialAliasesAreRefused() {
        var text = "l0: &l0 [x,x,x,x,x,x,x,x,x]\n"
        for i in 1..<12 {
            let alias = "*l\(i - 1)"
            text += "l\(i): &l\(i) [\(Array(repeating: alias, count: 9).joined(separator: ","))]\n"
        }
        // As a key, it would be hashed with everything it refers to.
        text += "? *l11\n: y\n"
        #expect(refusal(text)?.contains("the aliases stand for more") == true)
    }

    @Test func starsMayAppearInCommentsAndQuotes() throws {
        let rules = try RuleFile.parse(
            """
            # *one* * and R&D
            rules:
              - {name: a, rate: {tokens: 1, per: 1s}, overrides: {"*": {rate: {tokens: 2, per: 1s}}}}
            """, file: "f")
        #expect(rules.first?.overrides.first?.key == "*")
    }

    @Test func onlyYAMLsOwnTagsAreAccepted() {
        #expect(refusal("!!map {rules: !!seq [{name: !!str null, rate: 1/s, burst: !!int '2'}]}") == nil)
        for text in ["rules: !!map []", "rules: !x []", "rules: [{name: !!binary a}]", "!!set {rules: []}"] {
            #expect(refusal(text)?.contains("is not supported: write the value without '!'") == true, "\(text)")
        }
    }

    /// Each tag stands for its whole prefix. The list never ends, so a parser that reads on reports that instead.
    @Test func theFirstTagEndsTheParsing() {
        let text = "%TAG ! \(String(repeating: "x", count: 1_000))\n---\nrules: [!a b,\n!a b,\n!a b,"
        #expect(refusal(text)?.hasPrefix("f:3:9: the tag 'xxx") == true)
    }

    @Test(arguments: ["\n", "\r", "\u{85}", "\u{2028}"]) func directivesUpToTheirLimit(lineBreak: String) {
        func file(_ count: Int) -> String {
            (0..<count).map { "%TAG !\($0)! x\(lineBreak)" }.joined() + "---\nrules: []"
        }
        #expect(refusal(file(16)) == nil)
        #expect(refusal(file(17))?.hasSuffix("remove the lines with %TAG") == true)
    }

    @Test(arguments: [RuleFile.Format.yaml, .json]) func combiningMarksUpToTheirLimit(format: RuleFile.Format) {
        for count in [30, 31] {
            let text = "{\"a\(String(repeating: "\\u0301", count: count))\": 1}"
            #expect(refusal(text, format: format)?.hasSuffix("combining marks in a row") == (count == 31))
        }
    }

    @Test func nestedMergesCountEachTime() {
        func file(_ levels: Int) -> String {
            String(repeating: "{<<: ", count: levels) + "{a: \(String(repeating: "x", count: 64_000))}"
                + String(repeating: "}", count: levels)
        }
        #expect(refusal(file(65))?.contains("unknown field 'a'") == true)
        #expect(refusal(file(66))?.contains("stand for more") == true)
    }

    @Test func yamlHasOneDocumentOfLimitedDepth() {
        #expect(refusal(String(repeating: "- ", count: 127) + "a")?.contains("expected a mapping") == true)
        #expect(refusal(String(repeating: "- ", count: 128) + "a") == "f:1:257: nested deeper than 128 levels")
        #expect(refusal("rules: []\n---\nrules: []")?.contains("a single document") == true)
    }

    @Test func jsonHasALimitedNumberOfValues() {
        let text = "[" + String(repeating: "0,", count: 500_000)
        #expect(refusal(text, format: .json) == "f:1:1000000: more than 500000 values: split the file")
    }

    @Test func theSearchForSimilarNamesIsBounded() {
        let (wanted, other) = (String(repeating: "a", count: 64), String(repeating: "b", count: 64))
        #expect(NearestName.near(wanted, among: Array(repeating: other, count: 15) + [wanted], limit: 1) == [wanted])
        #expect(NearestName.near(wanted, among: Array(repeating: other, count: 16) + [wanted], limit: 1).isEmpty)
    }

    @Test(arguments: Tier.sample(["[", "{a: ", "- ", "? ", "[[{a: ", "- - ? "], first: 4)) func nestingIsBounded(
        opening: String
    ) {
        #expect(refusal(String(repeating: opening, count: 200_000)) != nil)
        #expect(refusal(String(repeating: opening, count: 200_000), format: .json) != nil)
        #expect(refusal(String(repeating: "[", count: 900) + String(repeating: "]", count: 900)) != nil)
    }

    @Test func jsonHasALimitedDepth() {
        func nested(_ depth: Int) -> String {
            String(repeating: "[", count: depth) + String(repeating: "]", count: depth)
        }
        #expect(refusal(nested(128), format: .json)?.contains("expected a mapping") == true)
        #expect(refusal(nested(129), format: .json) == "f:1:129: nested deeper than 128 levels")
    }

    @Test func tooManyValuesAreRefusedBeforeTheyAreBuilt() {
        #expect(
            refusal("rules: [" + String(repeating: "[],", count: 300_000) + "]")?
                .contains("more than about 1000000 values") == true)
    }

    @Test func mutatedFilesNeverTrap() {
        let pieces: [[UInt8]] = [
            "&a ", "*a ", "!!str ", "? ", "- ", ": ", "\"", "'", "|\n", ">\n", "#", "\n", "\t", "---\n", "...\n",
            "%YAML 1.1\n",
            "{", "}", "[", "]", ",", "\\ud800", "\\x00", "\u{0}", "\u{85}", "\u{FEFF}", "-1", "1e999", "null", "<<: ",
            "é", "😀",
        ].map { Array($0.utf8) }
        for seed in FuzzRun("long rules files", usually: 3_000) {
            var generator = SplitMix64(seed: UInt64(seed))
            let rules = generator.rules()
            let isJSON = generator.bool()
            var bytes = Array((isJSON ? RuleFile.json(rules) : RuleFile.yaml(rules)).utf8)
            if generator.below(100) == 0 { generator.nest(&bytes, adding: 100_000) }
            for _ in 0...generator.below(4) {
                let at = generator.below(bytes.count + 1)
                switch generator.below(4) {
                case 0: bytes.insert(contentsOf: generator.pick(pieces), at: at)
                case 1: bytes.removeSubrange(at..<min(bytes.count, at + generator.below(12)))
                case 2 where at < bytes.count: bytes[at] = UInt8(generator.below(256))
                default: bytes.removeLast(generator.below(bytes.count / 4 + 1))
                }
            }
            let text = String(decoding: bytes, as: UTF8.self)
            // Parsing gives rules, or an error with a position inside the text.
            let lines = 2 + bytes.count { $0 == 0x0A || $0 == 0x0D || $0 >= 0x80 }
            for format in [RuleFile.Format.yaml, .json] {
                do {
                    let rules = try RuleFile.parse(text, file: "f", format: format)
                    #expect(try RuleFile.parse(RuleFile.yaml(rules), file: "f") == rules)
                } catch {
                    for problem in error.problems { #expect((1...lines).contains(problem.line), "seed \(seed)") }
                }
            }
        }
    }
}
