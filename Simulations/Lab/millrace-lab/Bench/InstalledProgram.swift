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
    func output(_ arguments: [String]) throws -> String { try start(arguments)() }

    /// Starts it. The result waits until it has ended, and returns its output.
    func start(_ arguments: [String]) throws -> () -> String {
        let (process, pipe) = (Process(), Pipe())
        process.executableURL = url
        process.arguments = arguments
        process.standardOutput = pipe
        process.standardError = pipe
        try Leftovers.start(process)
        return {
            defer { process.waitUntilExit() }
            return String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        }
    }
}
