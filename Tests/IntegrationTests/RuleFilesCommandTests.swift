import Foundation
import Testing

extension SystemTests {
    /// `millrace check` and `millrace rules` with files as people keep them.
    @Suite(.timeLimit(.minutes(3)))
    struct RuleFilesCommandTests {
        private static let web: String = """
            apiVersion: v1
            kind: ConfigMap
            data:
              config.yaml: |
                domain: web
                descriptors:
                  - key: user
                    rate_limit: {unit: hour, requests_per_unit: 5}

            """
        private static let quota: String = "{tokens: 5, per: month, timeZone: Europe/Berlin}"
        private static let ban: String =
            "      - {key: user, value: mallory, rate_limit: {unit: hour, requests_per_unit: 0}}\n"

        /// Runs a line of the shell in the folder. `millrace` is the program under test.
        private func shell(_ line: String, in folder: TemporaryFolder, url: String = "") throws -> Binary.Result {
            try Binary.run(
                program: "/bin/sh",
                ["-c", "cd \"$1\"; millrace() { \"$0\" \"$@\"; }; \(line)", Binary.path(), folder.path],
                environment: ["MILLRACE_URL": url])
        }

        @Test("Files are applied together, and the dry run and the history show a ban")
        func applying() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let url: String = cluster.nodes.map { "http://127.0.0.1:\($0.httpPort)/" }.joined(separator: ", ")
                func run(_ line: String, code: Int32 = 0) throws -> String {
                    let result: Binary.Result = try shell(line, in: cluster.folder, url: url)
                    #expect(result.code == code, "\(line): \(result)")
                    return result.output + result.errors
                }
                for (name, text) in [
                    ("web.yaml", Self.web), ("ban.yaml", Self.web + Self.ban),
                    ("api.yaml", "rules: [{name: api, rate: 10000/30d, key: {header: X-Api-Key}}]"),
                    ("sold.yaml", "rules: [{name: sold, quota: \(Self.quota), plans: {pro: {unlimited: true}}}]"),
                    ("trial.yaml", "rules: [{name: trial, rate: 1/s, tries: nothing}]"),
                ] { _ = try cluster.folder.write(name, text) }

                #expect(
                    try run("millrace rules apply -f web.yaml -f trial.yaml --dry-run", code: 1).contains(
                        "there must be a rule 'nothing'"))
                _ = try run("millrace rules apply -f web.yaml -f trial.yaml", code: 1)
                #expect(try run("millrace rules list").hasPrefix("no rules"))
                #expect(
                    try run("cat web.yaml | millrace rules apply -f - -f api.yaml")
                        == "2 rules in force: envoy.web.user, api\n")
                #expect(try run("millrace rules get api").contains(#""key":{"header":"X-Api-Key"}"#))
                #expect(try run("millrace rules apply web.yaml api.yaml --dry-run") == "nothing would change\n")

                let line: String = "user=mallory: 0/hour, refuses all\n"
                let stay: String =
                    "millrace: warning: rules that no file names stay in force until 'millrace rules delete'"
                #expect(
                    try run("millrace rules apply ban.yaml --dry-run") == "~ domain web\n    + \(line)\(stay): api\n")
                #expect(try run("millrace rules apply ban.yaml").hasSuffix(line))
                #expect(
                    try run("millrace rules history").contains("user:\(NSUserName())\n  ~ domain web\n      + \(line)"))

                _ = try run("millrace rules apply sold.yaml")
                #expect(
                    try run("millrace rules apply sold.yaml --dry-run")
                        == "nothing would change\n\(stay): api, envoy.web.user\n")
                #expect(try run("millrace rules history sold").contains("quota 5/month (Europe/Berlin); plan pro\n"))

                // The first node of the list is of no use any more.
                let first: ClusterHarness.Node = cluster.nodes[0]
                #expect(cluster.terminate(first) == .exited(0))
                #expect(
                    try eventually(within: 20) {
                        try shell("millrace rules list", in: cluster.folder, url: url).code == 0
                    })
                let list: String = try run("millrace rules list")
                #expect(list.contains("10000/30d, burst 10000") && list.hasSuffix(line), "\(list)")
                #expect(try run("millrace member transfer 1", code: 1).contains("node 1 does not answer"))
                #expect(
                    try run("millrace status --http https://127.0.0.1:\(cluster.nodes[1].httpPort)", code: 1).contains(
                        "does not speak TLS"))
            }
        }

        @Test("check tells settings from limits, reads a pipe once, and warns")
        func checking() throws {
            let folder = try TemporaryFolder()
            let settings: String = #"{"node": 1, "cluster": "1=127.0.0.1:7101", "data": "d", "log-level": "info"}"#
            _ = try folder.write("node.json", settings)
            _ = try folder.write("loud.json", settings.replacing("info", with: "loud"))
            _ = try folder.write("flat.yaml", "domain: web\ndescriptors: [{key: user, unit: hour}]")
            #expect(
                try shell("cat node.json | millrace check -", in: folder).output
                    == "stdin: the configuration is valid\n")
            #expect(try shell("millrace check loud.json", in: folder).code == 78)
            let flat: Binary.Result = try shell("cat flat.yaml | millrace check /dev/stdin", in: folder)
            #expect(flat.code == 0 && flat.errors.contains("2:27: domain 'web': 'unit' has no effect here"), "\(flat)")
            let typo: Binary.Result = try shell("millrace rules aply -f flat.yaml", in: folder)
            #expect(typo.code == 64 && typo.errors.contains("Did you mean 'millrace rules apply'?"), "\(typo)")
        }
    }
}
