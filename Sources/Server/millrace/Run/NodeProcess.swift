public import ArgumentParser
import Foundation
public import Logging
import MillraceCommandLineSupport
import MillraceServer
import NIOCore
import NIOPosix
import Synchronization

/// Runs nodes until a signal or a failure ends the process.
struct NodeProcess {
    let nodes: [NodeOptions]
    /// Whether the process stops when its terminal is closed. Any other SIGHUP reloads files.
    let endsWithTerminal: Bool
    let logFormat: LogFormat
    /// Called once all nodes answer.
    let whenReady: @Sendable () -> Void

    init(
        nodes: [NodeOptions], endsWithTerminal: Bool = false, logFormat: LogFormat = .text,
        whenReady: @escaping @Sendable () -> Void
    ) {
        self.nodes = nodes
        self.endsWithTerminal = endsWithTerminal
        self.logFormat = logFormat
        self.whenReady = whenReady
    }

    /// Says why the process ends, in the format of its log.
    func report(_ failure: StartFailure) -> ExitCode {
        guard logFormat == .json else { return fail(failure) }
        Logger(label: "millrace").critical("\(failure.description)")
        return ExitCode(failure.code.exitCode)
    }

    func run() async throws {
        // From here on, SIGHUP does not end the process. Opening a log may take seconds.
        let signals = await ProcessSignals(endsWithTerminal: endsWithTerminal)
        let logger = Logger(label: "millrace")
        let files = OpenFileLimit.raise() / nodes.count
        let group = MultiThreadedEventLoopGroup(numberOfThreads: Node.frontEndThreads)
        let notReady = Atomic<Int>(nodes.count)
        let running = try nodes.map { options in
            var options = options
            options.maximumFiles = files
            return try Node(options, group: group, logger: logger) {
                if notReady.subtract(1, ordering: .relaxed).newValue == 0 { whenReady() }
            } onFatal: { failure in
                // This process might give wrong answers now, so it ends at once, like a machine after a power failure.
                _ = report(failure)
                if failure.code == .disk { endConnections() }
                _exit(failure.code.exitCode)
            }
        }
        try await signals.run(NodeGroup(running)) { for node in running { node.reload() } }
        // Everything is closed. The threads end with the process.
        group.shutdownGracefully { _ in }
    }
}

/// Ends all connections and ports of this process.
///
/// A thread that waits for a hanging disk cannot end, and until it does, the kernel keeps the sockets open. So clients
/// would wait for answers that never come.
private func endConnections() {
    for name in (try? FileManager.default.contentsOfDirectory(atPath: "/dev/fd")) ?? [] {
        if let file = Int32(name) { _ = shutdown(file, Int32(SHUT_RDWR)) }
    }
}

/// Structured log lines on standard error.
func setUpLogging(_ level: Logger.Level, format: LogFormat = .text) {
    LoggingSystem.bootstrap { (label: String) -> any LogHandler in
        guard format == .text else { return JSONLogHandler(logLevel: level) }
        var handler = StreamLogHandler.standardError(label: label)
        handler.logLevel = level
        return handler
    }
}

extension Logger.Level: @retroactive ExpressibleByArgument {}
