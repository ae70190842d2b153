import ArgumentParser
import Foundation
import MillraceBasics
import MillraceClusterState
import MillraceCommandLineSupport
import MillraceRuleFiles
import MillraceServer
import Raft

/// `millrace restore`: makes the data folder of a new cluster's first node.
struct RestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Create a new cluster with the rules and bucket usage of a backup.",
        discussion: """
            Makes the data folder of the new cluster's first node. Start this node with 'millrace serve', and add the \
            others with 'millrace member add'. If the command fails, no node starts with the folder until you have \
            run it again.

            The new cluster does not know what was admitted after the backup. So a key may be granted those tokens \
            a second time, and bills lack them. The command prints the backup's time. Stop the old cluster first.
            """)

    @Argument(help: ArgumentHelp("The file of 'millrace backup', or - for the standard input.", valueName: "file"))
    var file: String

    @Option(help: "The number of the node that will use the folder. Only node 1 is restored.")
    var node: UInt32

    @Option(help: ArgumentHelp("Where the other nodes will reach it.", valueName: "host:port"))
    var address: String

    @Option(help: ArgumentHelp("The folder to make.", valueName: "dir"))
    var data: String

    func run() async throws {
        try await withExitCodes {
            let member = ClusterMember(node: NodeID(node), address: try Address(address))
            try check(member)
            // Reading may take long or fail, and a node must refuse the folder then, too.
            let folder: RestoreFolder = try RestoreFolder(data)
            let input: BackupInput = BackupInput(file: file)
            let backup: Backup = try input.read()
            var random = SystemRandomNumberGenerator()
            let beginning: Backup.Beginning
            do { beginning = try backup.newCluster(random.next() | 1, of: member, disk: random.next() | 1) } catch {
                throw StartFailure(.configuration, "cannot restore \(input.name): \(error)")
            }
            try folder.finish(with: beginning.disk, of: node)
            say(
                "made \(data): start the node with 'millrace serve --node \(node) --cluster \(node)=\(member.address) --data "
                    + "\(data)' and your other settings. Then start the others with new folders, and add each with "
                    + "'millrace member add'")
            guard let time = beginning.time else { return }
            warn(
                "the backup was made at \(TimeText.render(time)). Calls and changes after that time are in no bill, "
                    + "so exports fail until you run 'millrace-archive replay' or 'millrace close-restore'")
        }
    }

    private func check(_ member: ClusterMember) throws(StartFailure) {
        // Each restore makes a whole cluster, and two of them may never meet. So they cannot sort it out later.
        guard node == 1 else {
            throw StartFailure(
                .configuration,
                "only node 1 is restored, because each restore makes a cluster of its own that admits the whole limit. "
                    + "Restore once, with --node 1. Then start the other nodes with new folders, and add each with "
                    + "'millrace member add'")
        }
        guard member.address.port > 0 else { throw StartFailure(.configuration, "a node's port is at least 1") }
        guard file != "-" || isatty(STDIN_FILENO) == 0 else {
            throw StartFailure(.usage, "a backup is not text: take the standard input from a file or a pipe")
        }
    }
}
