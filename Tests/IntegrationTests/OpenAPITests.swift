import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Other projects' tools read `/openapi.json`, and call real nodes.
    @Suite(.timeLimit(.minutes(10)))
    struct OpenAPITests {
        @Test("A client that is generated from the description works")
        func generatedClient() throws {
            let (python, generator): (String, String) = (
                try Tool.path("python3"), try Tool.path("openapi-python-client")
            )
            let script: String = Repository.file("Tests/Fixtures/generated-client.py").path
            try ClusterHarness.run(nodes: 3) { cluster in
                let url: String = "http://127.0.0.1:\(cluster.nodes[0].httpPort)"
                let result = try Binary.run(
                    program: python, [script, generator, url, cluster.folder.path], within: 240)
                #expect(result.code == 0, "\(result.output)\(result.errors.suffix(4_000))")
                #expect(result.output == "rules\nlimits\nkeys\njournal\nslots\nother systems\ncluster\n")
            }
        }

        /// schemathesis sends what the description allows and what it does not, and compares the answers with it.
        @Test("A node does what its description says", .long)
        func description() throws {
            let program = try Tool.path("schemathesis")
            try ClusterHarness.run(nodes: 3) { cluster in
                let rules = #"{"rules":[{"name":"api","rate":{"tokens":100,"per":"1s"}}]}"#
                let applied = try HTTPCall.send("PUT /v1/rules", port: cluster.nodes[0].httpPort, body: rules)
                #expect(applied.status == 200, "\(applied)")
                let settings = try cluster.folder.write("schemathesis.toml", Self.settings)
                let url = "http://127.0.0.1:\(cluster.nodes[0].httpPort)/openapi.json"
                let result = try Binary.run(
                    // It leaves files in the folder where it runs.
                    program: "/usr/bin/env",
                    [
                        "-C", cluster.folder.path, "PYTHONDONTWRITEBYTECODE=1",
                        "SCHEMATHESIS_HOOKS=" + Repository.file("Tests/Fixtures/schemathesis-hooks.py").path, program,
                        "--config-file", settings, "run", url, "--no-color", "--max-examples", "12",
                        // With two threads, Python 3.11 sometimes fails to parse (python/cpython#106905).
                        "--generation-database", "none", "--seed", "14", "--workers", "1",
                        // Changing the members at random would end the cluster.
                        "--exclude-path", "/v1/members/{id}",
                        // While another node begins to lead, changes get 503, which counts as an error.
                        "--exclude-path", "/v1/leader",
                        // Protobuf's JSON allows more than a schema can say, such as numbers in quotes and null.
                        "--exclude-path", "/json",
                        // They take any method and any further path, which a description cannot say.
                        "--exclude-path", "/v1/check/{rule}", "--exclude-path", "/v1/auth-request/{rule}",
                        "--exclude-path", "/v1/check-once/{rule}", "--exclude-path", "/v1/auth-request-once/{rule}",
                        // A wrong call gets its problem inside an answer of 200.
                        "--exclude-path", "/v1/batch",
                        // Its answer never ends.
                        "--exclude-path", "/v1/events", "--exclude-path", "/v1/record",
                    ], within: 480)
                #expect(result.code == 0, "\(result.output.suffix(12_000))\(result.errors.suffix(2_000))")
                #expect(cluster.fallen.isEmpty, "\(cluster.fallen)")
            }
        }

        /// Numbers may be valid each and impossible together, such as a cost above the burst. The answer is 422 then.
        /// A body may be both wrong and too large. The answer is 413 then.
        private static let settings = """
            [checks]
            positive_data_acceptance.expected-statuses = ["2xx", "401", "403", "404", "409", "422", "429", "5xx"]
            negative_data_rejection.expected-statuses = [
              "400", "401", "403", "404", "405", "406", "409", "413", "415", "422", "428", "429", "5xx"]
            """
    }
}
