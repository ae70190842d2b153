import ArgumentParser
import Foundation

/// The option with which a command finds a node.
struct Target: ParsableArguments {
    @Option(
        name: [.customLong("http")],
        help: ArgumentHelp(
            "Any node, as HOST:PORT, as HOST for port 8081, or as a URL, or several with commas between them.",
            discussion: """
                The default is MILLRACE_URL, then MILLRACE_HTTP, then \(Target.defaultNode). Write https://HOST:PORT for a \
                node with a certificate. MILLRACE_TLS_CA names a file with its authority, and MILLRACE_TOKEN has your token.
                """, valueName: "url,…"))
    var given: [String] = []

    static let defaultNode: String = "127.0.0.1:8081"

    /// The nodes as they were written.
    var http: String { Target.nodes(given: given, environment: ProcessInfo.processInfo.environment).text }

    /// For messages that cannot say which of several nodes it was.
    var oneNode: String { http.contains { $0 == "," || $0.isWhitespace } ? "one of \(http)" : http }

    /// The nodes, and the flag or variable that names them.
    static func nodes(given: [String], environment: [String: String]) -> (text: String, source: String) {
        guard given.isEmpty else { return (given.joined(separator: ","), "--http") }
        for name in ["MILLRACE_URL", "MILLRACE_HTTP"] {
            if let text = environment[name], !text.isEmpty { return (text, name) }
        }
        return (defaultNode, "--http")
    }
}
