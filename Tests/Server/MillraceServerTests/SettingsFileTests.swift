import Foundation
import Logging
import MillraceBasics
import MillraceHTTPFrontend
import MillracePeerSecurity
import MillraceRuleFiles
import Testing

@testable import MillraceServer

/// Settings as people and generators write them, and what `check` says of them.
final class SettingsFileTests {
    private let folder: URL = FileManager.default.temporaryDirectory.appending(path: "millrace-\(UUID())")
    private let base: String = "node: 1\ncluster: 1=127.0.0.1:7101\ndata: unused\n"

    init() throws { try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true) }
    deinit { try? FileManager.default.removeItem(at: folder) }

    private func write(_ name: String, _ text: String) throws -> String {
        try Data(text.utf8).write(to: folder.appending(path: name))
        return folder.appending(path: name).path
    }

    private func start(
        _ text: String, environment: [String: String] = [:], flags: [String: String?] = [:]
    ) throws -> Settings.Start {
        try Settings(configFile: write("node.yaml", text), environment: environment, flags: flags).start()
    }

    private func check(_ text: String) throws -> [String] {
        try Settings.check(TextFile(name: "node.yaml", text: text), environment: [:])
    }

    private func failure(_ body: () throws -> Any) -> String {
        (#expect(throws: StartFailure.self) { try body() })?.description ?? ""
    }

    @Test(arguments: ["token", "resp-password"])
    func aCredentialClosesThePeersPortToo(setting: String) throws {
        let open: String = "node: 1\ncluster: 1=192.0.2.1:7101\ndata: unused\ninsecure: true\n"
        try start(open).options.validate()
        #expect(
            failure { try start(open + "\(setting): a-long-enough-password\n").options.validate() }.contains(
                "--secret-file"))
    }

    @Test func otherSpellings() throws {
        let lines: String = "log-level: INFO\nudp: True\ninsecure: off\nhttp: http://127.0.0.1:8081/\nstop-delay: 0\n"
        for text in [base + lines, "\u{FEFF}---\n" + (base + lines).replacing("\n", with: "\r\n") + "---\n"] {
            let start: Settings.Start = try start(text)
            #expect(start.logLevel == .info && start.options.usesDatagrams && !start.options.isInsecure)
            #expect(start.options.http?.description == "127.0.0.1:8081" && start.options.stopDelay == .zero)
            #expect(try check(text) == [])
        }
        let json: String = "{\n\t\"node\": 1,\n\t\"cluster\": [\"1=127.0.0.1:7101\"],\n\t\"data\": \"d\"\n}"
        #expect(try start(json).options.members.count == 1)
    }

    @Test(arguments: [
        "1=127.0.0.1:7101, 2=127.0.0.1:7102", "' 1 = 127.0.0.1:7101 ,2=127.0.0.1:7102 '",
        ">\n  1=127.0.0.1:7101,\n  2=127.0.0.1:7102", "\n  - 1=127.0.0.1:7101\n  - 2=127.0.0.1:7102",
    ])
    func members(text: String) throws {
        let members: [Member] = try start("node: 1\ndata: d\ncluster: \(text)\n").options.members
        #expect(members.map(\.description) == ["1=127.0.0.1:7101", "2=127.0.0.1:7102"])
    }

    @Test func lists() throws {
        let withComma: String = try write("a,b.yaml", "")
        #expect(try start(base + "rules: [a, '\(withComma)']").options.rulesPaths == ["a", withComma])
        #expect(try start(base, environment: ["MILLRACE_RULES": "a, b"]).options.rulesPaths == ["a", "b"])
        let proxies: TrustedProxies = try start(base + "trusted-proxies: [10.0.0.0/8, '::1']").options.trustedProxies
        #expect(proxies == (try TrustedProxies(parsing: "10.0.0.0/8,::1")))
    }

    @Test func idleConnectionsOutlastThoseOfGooglesLoadBalancer() throws {
        #expect(try start(base).options.httpIdleTimeout > .seconds(600))
    }

    @Test func aSecretFileMayBeginWithAByteOrderMark() throws {
        let file: String = try write("secret", "\u{FEFF}" + ClusterSecret.random().line + "\r\n")
        #expect(try start(base + "secret-file: \(file)").options.secrets.count == 1)
    }

    @Test(arguments: [
        ("log-level", "loud"), ("http", "8081"), ("http", "https://127.0.0.1:1"), ("resp", "x"), ("grpc", "x"),
        ("clients", "x"), ("listen", "x"), ("address", "x"), ("resp-announce", "0.0.0.0:1"), ("timescale", "fast"),
        ("timescale", "1"), ("udp", "perhaps"), ("stop-delay", "2"), ("start-timeout", "61m"),
        ("trusted-proxies", "10.0.0.0/33"), ("http-names", "a:1"), ("secret-file", "/none"), ("watch-rules", "true"),
        ("http", "0.0.0.0:8081"), ("http", "127.0.0.1:7101"), ("key-memory", "1"), ("outage-refill", "x"),
        ("http-idle-timeout", "0"), ("http-idle-timeout", "61m"),
    ])
    func errorsSayWhereTheSettingComesFrom(name: String, value: String) {
        let variable: String = "MILLRACE_" + name.uppercased().replacing("-", with: "_")
        let text: String = base + "\(name): '\(value)'"
        #expect(failure { try start(text) }.contains("node.yaml:4"))
        #expect(failure { try check(text) }.contains("node.yaml:4"))
        #expect(failure { try start(base, environment: [variable: value]) }.contains("variable \(variable)"))
        #expect(failure { try start(base, flags: [name: value]) }.contains("--\(name)"))
    }

    @Test func aConflictNamesTheSourcesOfBothSettings() throws {
        let secret: String = try write("secret", ClusterSecret.random().line)
        let text: String = failure {
            try start(
                base + "secret-file: \(secret)", environment: ["MILLRACE_SERVE_TLS_CA": "ca"],
                flags: ["tls-cert": "c", "tls-key": "k"])
        }
        #expect(text.contains("--tls-ca comes from environment variable MILLRACE_SERVE_TLS_CA"))
        #expect(text.contains("--secret-file comes from \(folder.path)/node.yaml:4"))
    }

    @Test(arguments: ["rules: FILE", "tokens: FILE", "tls-cert: FILE\ntls-key: FILE"])
    func checkReadsTheFilesThatANodeWouldRead(lines: String) throws {
        for file in [try write("broken", "rules: ["), folder.path + "/none"] {
            #expect(failure { try check(base + lines.replacing("FILE", with: file)) }.contains("node.yaml:4"))
        }
    }

    @Test func mistakesGetHints() throws {
        #expect(failure { try start(base + "watchrules: true") }.contains("did you mean 'watch-rules'?"))
        #expect(failure { try start(base + "---\nudp: true") }.contains("one document"))
        #expect(failure { try start(base + "http: [a, b]") }.contains("takes one value"))
        #expect(try check(base).first?.contains("no application can reach") == true)
        #expect(try start(base, environment: ["MILLRACE_URL": "http://a:1"]).options.http == nil)
    }

    @Test(arguments: [
        ("http: " + String(repeating: "[", count: 200), "nested deeper"), ("udp: true: 1", "not valid YAML"),
        ("node: 2", "'node' is set twice"), ("{{ extra }}: 1", "render it first"),
    ])
    func brokenYAMLIsRefusedWithItsLine(line: String, reason: String) {
        let text: String = failure { try start(base + line) }
        #expect(text.contains("node.yaml:4") && text.contains(reason))
    }

    @Test func stampsFollowNestedFilesAndIgnoreHiddenOnes() throws {
        try FileManager.default.createDirectory(at: folder.appending(path: "in"), withIntermediateDirectories: true)
        _ = try write("in/a.yaml", "1")
        let before = FileStamps([folder.path])
        _ = try write("in/.a.yaml.swp", "1")
        #expect(FileStamps([folder.path]) == before)
        _ = try write("in/a.yaml", "12")
        #expect(FileStamps([folder.path]) != before)
    }
}
