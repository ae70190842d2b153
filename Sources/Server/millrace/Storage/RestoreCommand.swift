import ArgumentParser
import Foundation
import MillraceBasics
import MillraceClusterState
import MillraceCommandLineSupport
import MillraceRuleFiles
import MillraceServer
import Raft
import WriteAheadLog

/// `millrace restore`: makes the data folder of a new cluster's first node.
struct RestoreCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Create a new cluster with the rules and bucket usage of a backup.",
        discussion: """
            Makes the data folder of the new cluster's first node. Start this node with 'millrace serve', and add the \
            others with 'millrace member add'.

            The new cluster does not know what was admitted after the backup. So a key may be granted those tokens \
            a second time, and bills lack them. The command prints the backup's time. Stop the old cluster first.
            """)

    @Argument(help: ArgumentHelp("The file of 'millrace backup'.", valueName: "file"))
    var file: String

    @Option(help: "The first node's number.")
    var node: UInt32

    @Option(help: ArgumentHelp("Where the other nodes will reach it.", valueName: "host:port"))
    var address: String

    @Option(help: ArgumentHelp("The folder to make.", valueName: "dir"))
    var data: String

    func run() async throws {
        try await withExitCodes {
            let member = ClusterMember(node: NodeID(node), address: try Address(address))
            guard node > 0, member.address.port > 0 else {
                throw StartFailure(.configuration, "a node's number and its port are at least 1")
            }
            let backup: Backup = try read()
            // A new volume has this folder.
            let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: data)) ?? []
            guard names.allSatisfy({ $0 == "lost+found" }) else {
                throw StartFailure(
                    .configuration, "'\(data)' is not empty: name a new folder, so that nothing is lost")
            }
            var random = SystemRandomNumberGenerator()
            let beginning: Backup.Beginning
            do { beginning = try backup.newCluster(random.next() | 1, of: member, disk: random.next() | 1) } catch {
                throw StartFailure(.configuration, "\(file): \(error)")
            }
            try write(beginning.disk)
            say(
                "made \(data): start the node with 'millrace serve --node \(node) --cluster \(node)=\(member.address) --data "
                    + "\(data)' and your other settings. Then start the others with new folders, and add each with "
                    + "'millrace member add'")
            guard let time = beginning.time else { return }
            warn(
                "the backup was made at \(TimeText.render(time)). Calls and changes after that time are in no bill, "
                    + "even if its row is final")
        }
    }

    private func read() throws(StartFailure) -> Backup {
        guard let bytes = try? Data(contentsOf: URL(filePath: file), options: .mappedIfSafe) else {
            throw StartFailure(
                .configuration,
                "cannot read '\(file)': check the path. For a data folder, run 'millrace backup --from-data' first")
        }
        do { return try Backup(decoding: Array(bytes)) } catch {
            throw StartFailure(.configuration, "\(file): \(error)")
        }
    }

    private func write(_ state: PersistedState) throws {
        var random = SystemRandomNumberGenerator()
        do {
            let disk = try FileDisk(path: data)
            defer { disk.close() }
            var (store, _) = try LogStore.open(
                disk: disk, identity: DataIdentity(node: node, cluster: ""), newFolderID: random.next())
            try store.write([LogBatch(number: 1, snapshot: state.snapshot, hardState: state.hardState)])
            try store.close()
        } catch {
            throw StartFailure(.disk, "cannot write the data folder '\(data)': \(error)")
        }
    }
}
