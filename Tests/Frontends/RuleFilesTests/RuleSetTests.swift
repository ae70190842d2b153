import Foundation
import MillraceDescriptors
import MillraceLimiterCore
import MillraceRuleFiles
import TestSupport
import Testing

/// Files as people keep them.
@Suite final class RuleSetTests {
    private static let web: String = """
        domain: web
        descriptors:
          - key: user
            rate_limit: {unit: hour, requests_per_unit: 5}

        """
    private static let api: String = "rules: [{name: api, rate: 10/s}]\n"

    private let folder: String = NSTemporaryDirectory() + "/millrace-files-\(UUID().uuidString)"

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    @discardableResult private func write(_ name: String, _ text: String) throws -> String {
        let file = URL(filePath: "\(folder)/\(name)")
        try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
        try Data(text.utf8).write(to: file)
        return "\(folder)/\(name)"
    }

    private func link(_ name: String, to target: String) throws {
        try FileManager.default.createSymbolicLink(atPath: "\(folder)/\(name)", withDestinationPath: target)
    }

    /// The names of the rules. A node must find the same in the body that a command sends.
    private func names(_ set: RuleSet) throws -> [String] {
        #expect(try RuleSet(body: set.body.text, format: set.body.format).parts == set.parts)
        return set.rules.map(\.name)
    }

    private func names(in text: String) throws -> [String] { try names(RuleSet(TextFile(name: "f", text: text))) }

    private func problem(_ load: @autoclosure () throws -> some Any) -> String {
        do { return "accepted: \(try load())" } catch { return "\(error)".replacing(folder + "/", with: "") }
    }

    private static func configMap(_ entries: KeyValuePairs<String, String>) -> String {
        "apiVersion: v1\nkind: ConfigMap\ndata:\n"
            + entries.map { "  \($0): |\n" + $1.split(separator: "\n").map { "    \($0)\n" }.joined() }.joined()
    }

    // MARK: Documents and manifests

    @Test func severalDocumentsAndEmptyOnes() throws {
        #expect(try names(in: Self.web + "---\n") == ["envoy.web.user"])
        #expect(try names(in: "---\n# Source: a\n---\n\(Self.api)...\n---\n\(Self.web)") == ["api", "envoy.web.user"])
        #expect(try names(in: "\u{FEFF}\(Self.api)---\n\(Self.web)".replacing("\n", with: "\r\n")).count == 2)
        #expect(problem(try self.names(in: "\(Self.api)\u{FEFF}---\n\(Self.web)")).contains("byte order mark"))
        #expect(problem(try self.names(in: "---\n# nothing\n")).hasPrefix("f: it is empty"))
    }

    @Test func aManifestGivesItsLimitsAndNothingElse() throws {
        let others: KeyValuePairs<String, String> = [
            "mapper.yaml": "mappings: [{match: a}]", "start.sh": "{{ not YAML", "grafana.yaml": "domain: example.com",
            "adapter.yaml": "rules: [{seriesQuery: up, name: {as: x}}]",
            "users.yaml": "roles: [{name: admin, quota: 5}]", "routes.yaml": "rules: [{name: a, match: /a}]",
        ]
        let text: String = [
            "apiVersion: v1\nkind: Secret\nstringData: {password: hunter2}\n", Self.configMap(others),
            Self.configMap(["config.yaml": Self.web, "own": Self.api]),
        ].joined(separator: "---\n")
        let set = try RuleSet(TextFile(name: "f", text: text))
        #expect(try names(set) == ["envoy.web.user", "api"])
        #expect(!set.body.text.contains("hunter2"))
        #expect(
            set.warnings.map(\.message)
                == others.map { "'\($0.key)' is skipped, because it has neither rules nor a domain" })
        #expect(problem(try self.names(in: Self.configMap(others))).hasPrefix("f: no ConfigMap in it has limits"))
        #expect(try names(in: Self.configMap(["a": Self.web]) + "---\n" + Self.api) == ["envoy.web.user", "api"])
    }

    @Test func onlyRulesAreSentFromAFileWithManifests() throws {
        let secret: String = "apiVersion: v1\nkind: Secret\nstringData: {password: hunter2}\n"
        let rules: String = """
            rules:
              - &first
                name: 404
                rate: {tokens: 1_000, per: 1s}
                exact: yes
                burst:
                overrides:
                  a, b#c: {rate: 5/s}
                  "\(String(repeating: "é", count: 200))😀\\n": {rate: 6/s}
              - {<<: *first, name: "007"}

            """
        let map: String = Self.configMap(["own": Self.api])
        for documents in [[secret, rules], [rules, secret], [Self.web, secret, map, rules]] {
            let set = try RuleSet(TextFile(name: "f.yaml", text: documents.joined(separator: "---\n")))
            let (text, format) = set.body
            #expect(!text.contains("hunter2") && !text.contains("Secret"))
            #expect(try RuleSet(body: text, format: format).parts == set.parts)
        }
    }

    @Test func aListFromKubectl() throws {
        let item: String = #"{"kind":"ConfigMap","data":{"c.yaml":\#(RuleFile.quoted(Self.web))}}"#
        #expect(try names(in: #"{"apiVersion":"v1","kind":"List","items":[\#(item)]}"#) == ["envoy.web.user"])
    }

    @Test(arguments: [
        ("hour", "hours", "f:8:28: descriptor 'user': rate_limit: field 'unit'"),
        ("descriptors", "descriptor", "f:6:5: the file: unknown field 'descriptor'"),
        ("key: user", "key: user: x", "f:7:18: not valid YAML"),
    ])
    func aMistakeInAConfigMapHasItsPlaceInTheFile(right: String, wrong: String, message: String) {
        let text: String = Self.configMap(["config.yaml": Self.web.replacing(right, with: wrong)])
        #expect(problem(try self.names(in: text)).hasPrefix(message))
    }

    @Test(arguments: [
        "rules: [{name: api, rat: 10/s}]", "rules: [{name: api, Rate: 10/s}]", "rule: [{name: api, rate: 10/s}]",
        "Rules: [{name: api, rat: 10/s}]", "rules: {name: api, rate: 10/s}", "rules: [{name: api, shadow: true}]",
        "rules: [{name: api, concurency: 5}]", "Domain: a\nDescriptors: []",
    ])
    func aTypoBesideAValidEntryGetsTheErrorOfAPlainFile(text: String) throws {
        func messages(_ text: String) -> [String] {
            do throws(RuleFileError) { _ = try RuleSet(TextFile(name: "f", text: text)) } catch {
                return error.problems.map(\.message)
            }
            return []
        }
        try #require(!messages(text).isEmpty)
        #expect(messages(Self.configMap(["api.yaml": text, "web.yaml": Self.web])) == messages(text))
        try write("web.yaml", Self.web)
        try write("api", text)
        #expect(problem(try RuleSet(loading: [self.folder])).hasPrefix("api:1:"))
    }

    @Test func anEntryWithoutItsBarIsAnError() {
        let text: String = Self.configMap(["web.yaml": Self.web, "a": Self.api]).replacing("a: |", with: "a:")
        #expect(problem(try self.names(in: text)).hasPrefix("f:9:3: 'a' must be a text"))
    }

    @Test(arguments: [("X-Forwarded-For", 1), ("forwarded", 1), ("X-Api-Key", 0)])
    func aKeyFromAForwardedFieldGetsAWarning(field: String, count: Int) throws {
        let set = try RuleSet(TextFile(name: "f", text: "rules: [{name: a, rate: 1/s, key: {header: \(field)}}]"))
        #expect(set.warnings.count == count && set.warnings.allSatisfy { $0.message.hasSuffix("'key: address'") })
    }

    @Test func aliasesOfAllEntriesShareOneLimit() {
        let entry: String =
            "a: &a \(String(repeating: "x", count: 4_092))\nb: [\(String(repeating: "*a,", count: 600))]"
        let text: String = Self.configMap(["a": entry, "b": Self.web + entry])
        #expect(problem(try self.names(in: text)).contains("the aliases stand for more"))
    }

    // MARK: Paths

    @Test func aFolder() throws {
        for (name, text) in [
            ("b.yaml", Self.web), ("a.conf", Self.api), ("b.yaml~", Self.web), (".b.yaml", "{"),
            ("README.md", "# Limits"),
            ("more/c.JSON", #"{"rules":[{"name":"c","rate":"1/s"}]}"#), ("empty.yml", ""),
            ("kustomization.yaml", "apiVersion: k/v1\nkind: Kustomization"),
        ] { try write(name, text) }
        let set = try RuleSet(loading: [folder])
        #expect(try names(set) == ["api", "envoy.web.user", "c"])
        #expect(set.warnings.map(\.file) == ["\(folder)/README.md", "\(folder)/b.yaml~"])
        try write("d.yaml", "rule: []")
        #expect(problem(try RuleSet(loading: [self.folder])).hasPrefix("d.yaml:1:1: the file: unknown field 'rule'"))
    }

    @Test func aMountedConfigMapIsReadFromOneVersion() throws {
        try write("..2027_01/web.yaml", Self.web)
        try write("..2027_01/new.yaml", Self.api)
        try link("..data", to: "..2027_01")
        // The kubelet has swapped the link, and has not yet added and removed those of the files.
        try link("web.yaml", to: "..data/web.yaml")
        try link("gone.yaml", to: "..data/gone.yaml")
        #expect(try names(RuleSet(loading: [folder + "/"])) == ["api", "envoy.web.user"])
    }

    @Test func aCircleOfLinksEnds() throws {
        try write("a.yaml", Self.api)
        try link("again", to: ".")
        #expect(problem(try RuleSet(loading: [self.folder])).hasSuffix("more than 8 levels of folders"))
    }

    @Test func aDomainOrRuleMayAppearOnlyOnce() throws {
        let (a, b) = (
            try write("a.yaml", Self.web), try write("b.yaml", "\n" + Self.web.replacing("user", with: "path"))
        )
        #expect(problem(try RuleSet(loading: [a, b])).hasPrefix("b.yaml:2:1: the domain 'web' is also in a.yaml:1"))
        #expect(
            problem(try self.names(in: Self.api + "---\n" + Self.api))
                == "f:3:1: the rule 'api' is also in f:1: keep one")
    }

    @Test func allFilesTogetherHaveTheLimitsOfOneChange() throws {
        func domains(_ count: Int) -> String { (0..<count).map { "domain: d\($0)\n---\n" }.joined() }
        #expect(try names(in: domains(Domain.maximumDomains)).isEmpty)
        #expect(problem(try self.names(in: domains(Domain.maximumDomains + 1))).contains("257 domains together"))
        let padding: String = "#" + String(repeating: "x", count: RuleFile.maximumBytes / 2)
        let paths: [String] = [try write("a.yaml", Self.web + padding), try write("b.yaml", Self.api + padding)]
        #expect(problem(try RuleSet(loading: paths)).contains("bytes of limits together"))
    }

    @Test func aPipe() throws {
        var ends: [CInt] = [0, 0]
        try #require(pipe(&ends) == 0)
        defer { close(ends[0]) }
        try FileHandle(fileDescriptor: ends[1]).write(contentsOf: Data(Self.web.utf8))
        close(ends[1])
        #expect(TextFile.isPipe("/dev/fd/\(ends[0])"))
        #expect(try names(RuleSet(loading: ["/dev/fd/\(ends[0])"])) == ["envoy.web.user"])
    }

    @Test func pathsThatCannotBeRead() throws {
        #expect(
            problem(try RuleSet(loading: [self.folder + "/no.yaml"])).hasPrefix("cannot read 'no.yaml' (No such file"))
        let path: String = try write("a", "12345")
        #expect(try TextFile(reading: path, maximumBytes: 5).text == "12345")
        #expect(problem(try TextFile(reading: path, maximumBytes: 4)) == "a: the file has more than 4 bytes")
    }

    // MARK: Encodings and kinds

    @Test func onlyUTF8IsRead() {
        let latin: [UInt8] = Array("a: b\nvalue: caf".utf8) + [0xE9, 0x0A]
        #expect(problem(try TextFile(name: "f", bytes: latin)).hasPrefix("f:2:11: the file is not valid UTF-8"))
        for bytes: [UInt8] in [[0xFF, 0xFE, 0x61, 0], [0xFE, 0xFF, 0, 0x61], [0x61, 0, 0x3A, 0]] {
            #expect(problem(try RuleSet(TextFile(name: "f", bytes: bytes))).contains("UTF-16"))
        }
    }

    @Test(arguments: [
        (#"{"node": 1}"#, true), ("  'node': 1\n  rules: [a.yaml]", true), ("---\nrules: a.yaml\ndata: d", true),
        ("rules: []", false), ("node: 1\nrules: [{name: a}]", false), ("domain: d\nnode: 1", false),
        ("kind: ConfigMap\ndata: {}", false), ("{", false),
    ])
    func parsedFieldsTellSettingsFromLimits(text: String, hasSettings: Bool) {
        #expect(TextFile(name: "f", text: text).hasSettings(named: ["node", "data", "rules"]) == hasSettings)
    }

    @Test func changedManifestsNeverTrapAndReachTheNodeAsTheyWereRead() throws {
        var mutator = Mutator(
            corpus: [
                Self.configMap(["a": Self.web, "b.json": #"{"rules":[{"name":"b","rate":"1/s"}]}"#]),
                Self.api + "---\n" + Self.web,
            ],
            words: ["---\n", "|", ">", "\n", "\r", "  ", "kind: List\n", "\u{FEFF}", "\u{85}", "null", "files"],
            seed: 1,
            nests: true)
        var valid: Int = 0
        for _ in FuzzRun("manifests", usually: 1_000) {
            let text = String(decoding: mutator.nextChanged(), as: UTF8.self)
            guard let set = try? RuleSet(TextFile(name: "f", text: text)) else { continue }
            valid += 1
            _ = try names(set)
        }
        #expect(valid > FuzzRun.share(of: 10))
    }
}
