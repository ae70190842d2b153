import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import NIOCore
import WriteAheadLog

/// `millrace log`: a node's log on disk.
struct LogCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "log", abstract: "Look at a node's log on disk, or take erased names off the disks.",
        subcommands: [Inspect.self, Purge.self])

    struct Purge: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Take the names of erased keys out of all nodes' data folders now.",
            discussion: """
                The nodes replace their snapshots and old log files while they serve. They also do that by themselves, \
                within two hours. A name stays while a line of the journal that has it is not acknowledged. The \
                command fails if a node is down. It needs the scope 'admin'.
                """)

        @OptionGroup var target: Target

        func run() async throws {
            try await withExitCodes {
                let client = try HTTPClient(target.http)
                let status = try JSONDecoder().decode(ClusterStatus.self, from: await client.get("GET", "/v1/cluster"))
                try await client.stream("POST", "/v1/log/purge", silence: .minutes(30)) { _ in }
                say("purged: no node's data folder has a log entry or a snapshot from before this command")
                guard status.journal?.waitingLines ?? 0 > 0 else { return }
                warn(
                    "lines of the journal were not acknowledged yet. If one is about an erasure, that name is still on "
                        + "the disks: purge again once 'millrace journal readers' shows no reader as far behind as the erasure"
                )
            }
        }
    }

    struct Inspect: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show what a data folder holds, and whether a node can start with it.",
            discussion: "Changes nothing. The node must be stopped. Exits with 79 if the log is damaged.")

        @Argument(help: ArgumentHelp("The data folder.", valueName: "dir"))
        var folder: String

        func run() async throws {
            try await withExitCodes {
                let inspection = try LogInspection(folder: folder)
                print(inspection)
                if inspection.damage != nil { throw ExitCode(StartFailure.Code.corrupted.exitCode) }
            }
        }
    }
}
