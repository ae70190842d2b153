import ArgumentParser
import CommandLineSupport
import Foundation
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
                guard FileManager.default.fileExists(atPath: folder) else {
                    throw StartFailure(.configuration, "there is no folder '\(folder)': check the path")
                }
                if let files = try? FileManager.default.contentsOfDirectory(atPath: folder),
                    !files.contains(where: { $0 == "identity" || $0.hasPrefix("segment-") })
                {
                    throw StartFailure(.configuration, "there is no log in '\(folder)': name a node's --data folder")
                }
                let inspection: LogInspection
                do {
                    let disk = try FileDisk(path: folder)
                    defer { disk.close() }
                    inspection = try LogInspection(disk)
                } catch {
                    throw StartFailure(.configuration, "\(error)")
                }
                print(inspection)
                if inspection.damage != nil { throw ExitCode(StartFailure.Code.corrupted.exitCode) }
            }
        }
    }
}
