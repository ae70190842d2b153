import Foundation

/// Runs the program under test to its end.
enum Binary {
    /// The path of the program: `MILLRACE_BINARY`, or the `millrace` in the folder of this test program.
    static func path() throws -> String {
        if let given = ProcessInfo.processInfo.environment["MILLRACE_BINARY"] {
            guard FileManager.default.isExecutableFile(atPath: given) else {
                throw HarnessError("MILLRACE_BINARY names '\(given)', which is no program")
            }
            return given
        }
        return try path(of: "millrace")
    }

    /// The ports on which `millrace dev` listens.
    static let devPorts = [6_380, 7_100, 7_200, 8_080, 9_080].flatMap { base in (1...3).map { base + $0 } }

    /// A `millrace` of an earlier version, for the test of upgrades.
    static let oldPath = ProcessInfo.processInfo.environment["MILLRACE_OLD_BINARY"]

    /// The path of another program of this package, in the folder of this test program.
    static func path(of program: String) throws -> String {
        let own = (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")) ?? ""
        let folders = [own, CommandLine.arguments[0], Bundle.main.executablePath ?? ""].map {
            URL(fileURLWithPath: $0).deletingLastPathComponent()
        }
        for folder in folders {
            let candidate = folder.appendingPathComponent(program).path
            if FileManager.default.isExecutableFile(atPath: candidate) { return candidate }
        }
        throw HarnessError(
            "there is no '\(program)' in \(folders.map(\.path)): build it with 'swift build' (or name 'millrace' in "
                + "MILLRACE_BINARY)"
        )
    }

    struct Result {
        var end: ChildProcess.End?
        var output: String
        var errors: String

        /// The exit code; nil if the process was killed or did not end.
        var code: Int32? { if case .exited(let code) = end { code } else { nil } }
    }

    /// Runs `millrace` until it ends, for at most this many seconds.
    static func run(
        _ arguments: String..., within seconds: Double = 120, environment: [String: String] = [:]
    ) throws -> Result {
        try run(program: path(), arguments, within: seconds, environment: environment)
    }

    static func run(
        program: String, _ arguments: [String], within seconds: Double = 120, environment: [String: String] = [:]
    ) throws -> Result {
        let folder = try TemporaryFolder()
        let (output, errors) = (folder.file("output"), folder.file("errors"))
        let child = try ChildProcess(program, arguments, environment: environment, output: output, errors: errors)
        let end = child.wait(upTo: seconds)
        child.destroy()
        return Result(end: end, output: text(of: output), errors: text(of: errors))
    }

    static func text(of file: String) -> String {
        String(decoding: FileManager.default.contents(atPath: file) ?? Data(), as: UTF8.self)
    }
}

/// A folder that is removed after its last use. If `MILLRACE_KEEP` is set, it stays for inspection.
final class TemporaryFolder: Sendable {
    let path: String

    init() throws {
        path = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-it-\(UUID().uuidString)").path
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
    }

    deinit {
        if ProcessInfo.processInfo.environment["MILLRACE_KEEP"] == nil {
            try? FileManager.default.removeItem(atPath: path)
        }
    }

    func file(_ name: String) -> String { path + "/" + name }

    /// Writes a file and returns its path.
    func write(_ name: String, _ text: String) throws -> String {
        try text.write(toFile: file(name), atomically: true, encoding: .utf8)
        return file(name)
    }
}
