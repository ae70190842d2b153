import Foundation
import MillracePeerSecurity
import Testing

@testable import MillraceServer

/// No way to write or inherit a setting lets the wrong caller in.
struct AccessSettingsTests {
    private func settings(
        file lines: String = "", environment: [String: String] = [:], flags: [String: String?] = [:]
    ) throws -> Settings {
        let file = FileManager.default.temporaryDirectory.appending(path: "millrace-\(UUID()).yaml")
        defer { try? FileManager.default.removeItem(at: file) }
        try Data("node: 1\ncluster: 1=127.0.0.1:7101\ndata: unused\n\(lines)\n".utf8).write(to: file)
        return try Settings(configFile: file.path, environment: environment, flags: flags)
    }

    @Test(arguments: ["token", "resp-password", "tokens", "secret-file"], ["null", "Null", "NULL", "~", ""])
    func aNullIsNoSecretAndDoesNotOpenTheNode(name: String, null: String) {
        let failure = #expect(throws: StartFailure.self) { try settings(file: "\(name): \(null)") }
        #expect(failure?.description.contains(":4: '\(name)' has no value") == true)
    }

    @Test func anEmptySecretIsRefused() {
        #expect(throws: StartFailure.self) { try settings(file: "token: ''").nodeOptions() }
        #expect(throws: StartFailure.self) { try settings(environment: ["MILLRACE_RESP_PASSWORD": ""]).nodeOptions() }
    }

    @Test func otherNullsAreNoValueAndQuotedOnesAreText() throws {
        let options = try settings(file: "rules: null\nhttp: ~\ntoken: 'null'").nodeOptions()
        #expect(options.rulesPaths.isEmpty && options.http == nil && options.token == "null")
    }

    private let exported = ["MILLRACE_TOKEN": "millrace-token-00ff"]

    @Test func theOperatorsOwnTokenDoesNotBecomeTheSharedOne() throws {
        #expect(try settings(environment: exported, flags: ["tokens": "file"]).nodeOptions().token == nil)
        #expect(try settings(file: "tokens: file", environment: exported).nodeOptions().token == nil)
        #expect(try settings(file: "token: shared", environment: exported).nodeOptions().token == "shared")
    }

    @Test func aNodeThatReliesOnTheCommandsVariableDoesNotStart() throws {
        let chosen = ["MILLRACE_TOKEN": "old"]
        for (file, environment) in [("", exported), ("", chosen), ("tokens: file", chosen)] {
            let failure = #expect(throws: StartFailure.self) { try settings(file: file, environment: environment) }
            #expect(failure?.description.contains("rename it to MILLRACE_SERVE_TOKEN") == true)
        }
        #expect(try settings(environment: chosen, flags: ["token": "flag"]).nodeOptions().token == "flag")
        let both = try settings(environment: ["MILLRACE_TOKEN": "old", "MILLRACE_SERVE_TOKEN": "new"])
        #expect(try both.nodeOptions().token == "new")
    }

    @Test func theOperatorsAuthorityNeverBecomesThatOfTheNodes() throws {
        let exported = ["MILLRACE_TLS_CA": "ca.pem"]
        #expect(try settings(environment: exported).nodeOptions().tls == nil)
        let certificate = "tls-cert: node.pem\ntls-key: node.key"
        let failure = #expect(throws: StartFailure.self) { try settings(file: certificate, environment: exported) }
        #expect(failure?.description.contains("rename it to MILLRACE_SERVE_TLS_CA") == true)
        #expect(
            try settings(file: certificate + "\nsecret-file: secret", environment: exported).values["tls-ca"] == nil)
    }

    @Test func aNameThatLooksLikeLoopbackNeedsEncryption() {
        #expect(throws: StartFailure.self) { try settings(file: "http: 127.example.com:8081").nodeOptions() }
    }
}
