import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceServer
import WriteAheadLog

/// `millrace log`: a node's log on disk.
struct LogCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "log", abstract: "Look at a node's log on disk.", subcommands: [Inspect.self])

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
