import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceServer

/// A command of `millrace-lab`, the program for measurements and studies. It is in the same folder as this program, and
/// a server contains nothing of it.
protocol LabCommand: ParsableCommand {
    var arguments: [String] { get }
}

extension LabCommand {
    func run() throws {
        let lab = program("millrace-lab").path
        let words = [lab, Self.configuration.commandName!] + arguments
        // Replace this process with the other program. So signals and the exit code need no forwarding.
        let pointers = words.map { strdup($0) } + [nil]
        execv(lab, pointers)
        throw fail(
            StartFailure(
                .failed,
                "cannot start '\(lab)', which holds the measurements and studies: \(String(cString: strerror(errno))); "
                    + remedy(for: lab))
        )
    }

    /// How to get the program at this path.
    private func remedy(for lab: String) -> String {
        guard lab.contains("/.build/") else {
            return "install it beside 'millrace'. In a clone, '.ci/build millrace-lab' builds it"
        }
        let isDebug = lab.hasSuffix("/debug/millrace-lab")
        return "build it with '\(isDebug ? "swift build --product" : ".ci/build") millrace-lab'"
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
