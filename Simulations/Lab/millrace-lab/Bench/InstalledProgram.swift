import Foundation

/// A third-party program that a measurement uses as its load or its reference.
struct InstalledProgram {
    let url: URL

    /// Nil if it is not installed. Servers are also found outside of `PATH`, where Debian puts them.
    init?(_ name: String) {
        let folders = (ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin") + ":/usr/sbin"
        let paths = folders.components(separatedBy: ":").map { "\($0)/\(name)" }
        guard let path = paths.first(where: FileManager.default.isExecutableFile) else { return nil }
        url = URL(filePath: path)
    }

    init(at url: URL) { self.url = url }

    /// Runs it to completion and returns its output.
    func output(_ arguments: [String], against servers: [Process] = []) throws -> String {
        try start(arguments, against: servers)()
    }

    /// Starts it. The result waits until it has ended, and returns its output. It throws if one of the `servers` has
    /// ended, since `redis-benchmark` would wait for that one for ever.
    func start(_ arguments: [String], against servers: [Process]) throws -> () throws -> String {
        let (process, pipe) = (Process(), Pipe())
        process.executableURL = url
        process.arguments = arguments
        process.standardOutput = pipe
        process.standardError = pipe
        try Leftovers.start(process)
        let watch: any DispatchSourceTimer = DispatchSource.makeTimerSource()
        watch.schedule(deadline: .now(), repeating: .milliseconds(200))
        watch.setEventHandler { if !servers.allSatisfy(\.isRunning) { process.kill() } }
        watch.activate()
        return {
            let output: Data = pipe.fileHandleForReading.readDataToEndOfFile()
            watch.cancel()
            process.waitUntilExit()
            // The load may notice the end of a server before this process does.
            if process.terminationStatus != 0, !servers.isEmpty { usleep(200_000) }
            for server in servers { try server.checkRunning() }
            return String(decoding: output, as: UTF8.self)
        }
    }
}
