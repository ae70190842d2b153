import ArgumentParser
import CommandLineSupport
import Foundation
import MillraceServer

/// `millrace backup`: saves rules and bucket usage.
struct BackupCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Save the rules and bucket usage of a running cluster to a file.",
        discussion: "'millrace restore' creates a new cluster from the file.")

    @Argument(help: ArgumentHelp("The file to write. It must not exist.", valueName: "file"))
    var file: String

    @OptionGroup var target: Target

    func run() async throws {
        try await withExitCodes {
            let data = try await HTTPClient(target.http).get("GET", "/v1/backup")
            do { try data.write(to: URL(fileURLWithPath: file), options: .withoutOverwriting) } catch {
                throw StartFailure(.failed, "cannot write '\(file)' (\(error.localizedDescription)): name a new file")
            }
            say("saved \(data.count) bytes in \(file)")
        }
    }
}
