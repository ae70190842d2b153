import Foundation
import Testing

extension SystemTests {
    @Suite(.timeLimit(.minutes(5)))
    struct HangingDiskTests {
        @Test("A node whose disk hangs gives up, and lets go of its clients although it cannot end")
        func hang() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let (node, other) = (cluster.nodes[0], cluster.nodes[1])
                cluster.kill(node)
                try FileManager.default.removeItem(atPath: node.dataFolder)
                let disk = try FreezableDisk(at: node.dataFolder, in: cluster.folder)
                try cluster.start(node)
                try cluster.waitUntilWhole()
                let waiting = try node.client(timeout: 60)
                #expect(try waiting.ask("PING") == .simple("PONG"))
                try disk.freeze()

                // Each new key needs a record in the log, which the node has to write.
                let client = try other.client()
                var asked = 0
                let isGone = try eventually(within: 60, every: 0.1) {
                    asked += 1
                    _ = try client.ask("CL.THROTTLE", "key-\(asked)", "0", "1", "60")
                    return (try? node.client(timeout: 1)) == nil
                }
                #expect(isGone, "it still accepts connections: \(node.logTail)")
                #expect(throws: (any Error).self) { try waiting.ask("PING") }
                #expect(node.logText.contains("the disk has not finished a write"), "\(node.logTail)")

                try disk.thaw()
                #expect(eventually(within: 20) { !node.isRunning })
                try cluster.start(node)
                try cluster.waitUntilWhole()
            }
        }
    }
}
