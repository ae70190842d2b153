import ArgumentParser
import Foundation
import MillraceBasics
import MillraceClusterState
import MillraceCommandLineSupport
import MillraceServer
import NIOCore
import Raft
import WriteAheadLog

/// `millrace backup`: saves rules and bucket usage.
struct BackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Save a cluster's rules, plans and usage to a file that only you can read.",
        discussion: "'millrace restore' creates a new cluster from the file.")

    @Argument(
        help: ArgumentHelp("The file to write, which must not exist, or - for the standard output.", valueName: "file"))
    var file: String

    @Option(
        help: ArgumentHelp("Read the data folder of a stopped node, and ask no cluster.", valueName: "dir"),
        completion: .directory)
    var fromData: String?

    @OptionGroup var target: Target

    func run() async throws {
        try await withExitCodes {
            if let fromData { return try save(folder: fromData) }
            let output: BackupOutput = try BackupOutput(file)
            try await HTTPClient(target.http).stream("GET", "/v1/backup", silence: .minutes(10)) { parts in
                do {
                    while let part = try await parts.next() { try output.append(Array(buffer: part)) }
                } catch let error where !(error is StartFailure) {
                    throw StartFailure(
                        .failed,
                        "the backup was cut short after \(output.bytes) bytes, and \(output.remains): check that "
                            + "the node runs, and try again")
                }
            }
            try output.finish()
        }
    }

    private func save(folder: String) throws {
        let inspection = try LogInspection(folder: folder)
        guard let disk = inspection.state else {
            let cause: String = inspection.damage.map { " (\($0.file): \($0.reason))" } ?? ""
            throw StartFailure(
                .corrupted, "the log in '\(folder)' is damaged\(cause): keep it, and try another node's folder")
        }
        let backup: Backup?
        do { backup = try Backup(replaying: disk) } catch {
            throw StartFailure(.corrupted, "keep '\(folder)', which this program cannot read: \(error)")
        }
        guard let backup else {
            throw StartFailure(.configuration, "'\(folder)' has no data of a cluster: name another node's folder")
        }
        let output: BackupOutput = try BackupOutput(file)
        for part in backup.parts { try output.append(part) }
        try output.finish()
        let term: Term = disk.entries.last?.term ?? disk.snapshot?.term ?? 0
        let index: LogIndex = disk.entries.last?.index ?? disk.snapshot?.index ?? 0
        warn(
            "this copy ends in term \(term), at entry \(index). Admissions and changes that had not reached node "
                + "\(inspection.identity.node) may be missing, and its last changes may never have been confirmed. Of "
                + "several folders, use the one with the highest term, and then the highest entry")
    }
}
