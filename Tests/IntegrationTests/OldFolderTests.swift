import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Data folders that real nodes of version 0.1 have written (`Tests/Fixtures`).
    @Suite(.timeLimit(.minutes(5)))
    struct OldFolderTests {
        private func unpack(for node: ClusterHarness.Node) {
            let archive = Repository.file("Tests/Fixtures/folders.tar.gz").path
            let folder = URL(filePath: node.dataFolder)
            let arguments = ["-xzf", archive, "-C", folder.deletingLastPathComponent().path, folder.lastPathComponent]
            let result = try? Binary.run(program: "/bin/tar", arguments)
            #expect(result?.code == 0)
        }

        @Test("A cluster starts on them at other addresses, keeps rules and quotas, and switches to the new format")
        func upgrade() throws {
            try ClusterHarness.run(nodes: 3, prepare: unpack) { cluster in
                let isUpgraded = eventually(within: 30) {
                    cluster.nodes.allSatisfy { $0.logText.contains("new format of the log") }
                }
                #expect(isUpgraded)
                let client = try cluster.nodes[0].client()
                for rule in ["in-snapshot", "in-log"] {
                    #expect(try client.ask("MR.ACQUIRE", rule, "spent", "1").integers?.prefix(3) == [1, 5, 0])
                    #expect(try client.ask("MR.ACQUIRE", rule, "fresh", "1").integers?.prefix(2) == [0, 5])
                }
            }
        }
    }
}
