import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceServer
import Synchronization
import UnixSignals

/// `millrace top`: the cluster's traffic, live in a terminal.
struct TopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top",
        abstract: "Show the traffic of the whole cluster, live.",
        discussion: """
            Every node shows the whole cluster. The keys 's' and '/' sort and filter, 'f' follows one key, 'q' ends. \
            If the output is not a terminal, it prints one line a second.
            """)

    @OptionGroup var target: Target

    @Option(help: "End after this many lines, if the output is not a terminal.")
    var lines: Int?

    @Option(help: ArgumentHelp("A key to follow, after its rule and a space.", valueName: "'rule key'"))
    var follow: String?

    func validate() throws {
        if let lines, lines < 1 { throw ValidationError("--lines must be at least 1") }
        if let follow, Following(follow) == nil {
            throw ValidationError("--follow takes a rule, a space and a key, such as 'api user:42'")
        }
    }

    private var firstScreen: Screen {
        var screen = Screen()
        screen.following = follow.flatMap { Following($0) }
        return screen
    }

    func run() async throws {
        try await withExitCodes {
            let client = try HTTPClient(target.http)
            if isatty(STDOUT_FILENO) == 1, isatty(STDIN_FILENO) == 1 {
                try await draw(client)
            } else {
                try await printLines(client)
            }
        }
    }

    /// Prints a line for each `traffic` event.
    private func printLines(_ client: HTTPClient) async throws {
        var screen = firstScreen
        var left = lines ?? .max
        try await client.readEvents(following: screen.following?.subject) { name, data in
            try TopCommand.take(name, data, into: &screen)
            guard name == "traffic" else { return true }
            say(screen.summary)
            left -= 1
            return left > 0
        }
        if left > 0 { throw StartFailure(.failed, "the node at \(target.oneNode) has stopped") }
    }

    private static func take(_ name: String, _ data: Data, into screen: inout Screen) throws {
        do {
            switch name {
            case "cluster": screen.cluster = try JSONDecoder().decode(ClusterStatus.self, from: data)
            case "traffic": screen.traffic = try JSONDecoder().decode(TrafficReport.self, from: data)
            case "key": screen.following?.take(try JSONDecoder().decode(HotKey.self, from: data))
            case "unknown": screen.following?.take(try JSONDecoder().decode(Following.Unknown.self, from: data))
            default: break
            }
        } catch { throw StartFailure(.failed, "the node's answer cannot be read: is it a different version? \(error)") }
    }

    // MARK: In a terminal

    private func draw(_ client: HTTPClient) async throws {
        // Report a wrong token or address before the screen is cleared.
        _ = try await client.get("GET", "/v1/cluster")
        let terminal = try RawTerminal()
        defer { terminal.restore() }
        let live = LiveScreen(firstScreen, terminal: terminal)
        live.redraw()
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            tasks.addTask { try await TopCommand.feed(live, from: client) }
            tasks.addTask {
                for await byte in terminal.keys {
                    if live.change({ $0.press(byte) }) == .quit { return }
                }
            }
            tasks.addTask {
                for await _ in await UnixSignalsSequence(trapping: .sigterm, .sighup, .sigint) { return }
            }
            // The keyboard or a signal ends it.
            try await tasks.next()
            tasks.cancelAll()
            while let result = await tasks.nextResult() { _ = result }
        }
    }

    /// Reads the node's events until it is cancelled. It connects again after a failure, and for another key.
    private static func feed(_ live: LiveScreen, from client: HTTPClient) async throws {
        while !Task.isCancelled {
            let subject: Following.Subject? = live.subject
            var problem = "the node has stopped"
            do {
                try await client.readEvents(following: subject) { name, data in
                    try live.change { screen in
                        guard screen.following?.subject == subject else { return false }
                        try take(name, data, into: &screen)
                        screen.problem = nil
                        return true
                    }
                }
                if live.subject != subject { continue }
            } catch { problem = "\(error)".replacingOccurrences(of: "\n", with: " ") }
            try Task.checkCancellation()
            live.change { $0.problem = problem }
            try await Task.sleep(for: .seconds(1))
        }
    }
}

/// A screen that the keyboard and the cluster change at the same time.
private final class LiveScreen: Sendable {
    private let terminal: RawTerminal
    private let screen: Mutex<Screen>

    init(_ screen: Screen, terminal: RawTerminal) {
        self.screen = Mutex(screen)
        self.terminal = terminal
    }

    var subject: Following.Subject? { screen.withLock { $0.following?.subject } }

    func change<Result: Sendable>(_ body: (inout Screen) throws -> Result) rethrows -> Result {
        let result = try screen.withLock { try body(&$0) }
        redraw()
        return result
    }

    func redraw() {
        let now = screen.withLock { $0 }
        terminal.show { now.lines(columns: $0, rows: $1) }
    }
}
