import Foundation
import Testing

extension SystemTests {
    /// `millrace secret new` and `--secret-file`, as docs/operating/security.md describes them.
    @Suite(.timeLimit(.minutes(3)))
    struct SecretTests {
        private static func newSecret(_ folder: TemporaryFolder, _ name: String) throws -> String {
            let made = try Binary.run("secret", "new")
            #expect(made.code == 0, "\(made)")
            return try folder.write(name, made.output)
        }

        @Test("A node with a different secret, or without one, stays out until it has the right one; the logs say why")
        func strangers() throws {
            let folder = try TemporaryFolder()
            let secret = try Self.newSecret(folder, "secret")
            let other = try Self.newSecret(folder, "other")
            try ClusterHarness.run(nodes: 3, with: ["--secret-file", secret]) { cluster in
                let (first, third) = (cluster.nodes[0], cluster.nodes[2])
                for (arguments, theirs, ours) in [
                    (
                        ["--secret-file", other], "it has a different secret",
                        "a node with a different secret was refused"
                    ),
                    ([], "the cluster's secret", "a node without the cluster's secret was refused"),
                ] {
                    cluster.kill(third)
                    third.extraArguments = arguments
                    try cluster.start(third)
                    #expect(eventually(within: 20) { third.logText.contains(theirs) }, "\(third.logTail)")
                    #expect(eventually(within: 20) { first.logText.contains(ours) }, "\(first.logTail)")
                    // Its port for HTTP opens a moment later.
                    #expect(eventually(within: 20) { (try? third.get("/readyz"))?.status == 503 })
                    // The others go on.
                    #expect(try eventually(within: 20) { try first.get("/readyz").status == 200 })
                }
                cluster.kill(third)
                third.extraArguments = ["--secret-file", secret]
                try cluster.start(third)
                try cluster.waitUntilWhole()
                #expect(cluster.fallen.isEmpty)
            }
        }

        @Test("With a secret, nodes may talk over any network; a file that is no secret is refused")
        func settings() throws {
            let folder = try TemporaryFolder()
            let secret = try Self.newSecret(folder, "secret")
            let settings = "node: 1\ncluster: 1=10.0.0.1:7101\ndata: \(folder.file("data"))\n"
            func check(_ more: String) throws -> Binary.Result {
                try Binary.run("check", folder.write("node.yaml", settings + more))
            }
            let open = try check("")
            #expect(open.code == 78 && open.errors.contains("millrace secret new"), "\(open)")
            #expect(try check("secret-file: \(secret)\n").code == 0)
            let wrong = try check("secret-file: \(try folder.write("password", "hunter2\n"))\n")
            #expect(wrong.code == 78 && wrong.errors.contains("line 1 is not a secret"), "\(wrong)")
            #expect(!wrong.errors.contains("hunter2"))
            let exposed = try check("secret-file: \(secret)\nhttp: 10.0.0.1:8081\n")
            #expect(exposed.code == 78 && exposed.errors.contains("--http"), "\(exposed)")
        }
    }
}
