import ArgumentParser
import CommandLineSupport
import Foundation
import MillraceServer

/// A command of `millrace-lab`, the program for measurements and studies. It is in the same folder as this program, and
/// a server contains nothing of it. In a checkout it is built when it is needed for the first time.
protocol LabCommand: ParsableCommand {
    var arguments: [String] { get }
}

extension LabCommand {
    func run() throws {
        let lab = program("millrace-lab").path
        if !FileManager.default.isExecutableFile(atPath: lab) { buildLab(beside: lab) }
        let words = [lab, Self.configuration.commandName!] + arguments
        // Replace this process with the other program. So signals and the exit code need no forwarding.
        let pointers = words.map { strdup($0) } + [nil]
        execv(lab, pointers)
        throw fail(
            StartFailure(
                .failed,
                "cannot start '\(lab)', which holds the measurements and studies: \(String(cString: strerror(errno))); "
                    + "build it with 'swift build -c release --product millrace-lab', and install it beside 'millrace'")
        )
    }

    /// Builds the program if this one is in the build folder of a checkout. If that fails, starting it says what to do.
    private func buildLab(beside lab: String) {
        let folder = URL(filePath: lab).deletingLastPathComponent()
        let parts = folder.pathComponents
        guard let build = parts.lastIndex(of: ".build"), ["debug", "release"].contains(folder.lastPathComponent) else {
            return
        }
        let swift = Process()
        swift.executableURL = URL(filePath: "/usr/bin/env")
        swift.arguments = ["swift", "build", "-c", folder.lastPathComponent, "--product", "millrace-lab"]
        swift.currentDirectoryURL = URL(filePath: "/" + parts[1..<build].joined(separator: "/"))
        swift.standardOutput = FileHandle.standardError
        guard (try? swift.run()) != nil else { return }
        swift.waitUntilExit()
    }
}

struct Bench: LabCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench", abstract: "Run benchmarks, each beside a reference in the same run.")

    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []
}

struct Study: LabCommand {
    static let configuration = CommandConfiguration(
        commandName: "study", abstract: "Algorithms that the cluster does not use, over real sockets, for study.")

    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []
}

struct ClientLoad: LabCommand {
    static let configuration = CommandConfiguration(
        commandName: "client-load", abstract: "Send a steady load to a cluster through an embedded client.",
        shouldDisplay: false
    )

    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []
}
