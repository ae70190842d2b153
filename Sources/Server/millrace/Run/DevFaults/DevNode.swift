import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceServer

/// `millrace dev-node`: one node of a `millrace dev` with faults. Only ``DevProcess`` starts it.
struct DevNode: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dev-node", abstract: "Run one node for 'millrace dev --faults'.", shouldDisplay: false)

    @Argument(help: "The file that describes the cluster.")
    var file: String

    @Argument(help: "The node's number.")
    var node: Int

    func run() async throws {
        // Only `millrace dev` has the other end of this pipe, so the node ends with it, however it ends.
        DevInput.follow(atEnd: { _exit(0) })
        try await withExitCodes {
            guard let data = FileManager.default.contents(atPath: file),
                let cluster = try? JSONDecoder().decode(DevCluster.self, from: data), cluster.nodes.contains(node)
            else { throw StartFailure(.usage, "only 'millrace dev --faults' can start this command") }
            setUpLogging(cluster.logLevel)
            let board = try FaultBoard(of: cluster)
            var options: NodeOptions = try cluster.options()[node - 1]
            options.hardware = FaultyHardware(node: node, cluster: cluster, board: board)
            try await NodeProcess(nodes: [options]) { [node] in board[isReady: node] = true }.run()
        }
    }
}
