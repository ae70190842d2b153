import ArgumentParser
import Foundation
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
                try await HTTPClient(target.http).stream("POST", "/v1/log/purge", silence: .minutes(30)) { _ in }
                say("purged: no node's data folder has a log entry or a snapshot from before this command")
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
