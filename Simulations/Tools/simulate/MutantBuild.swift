import ArgumentParser
import Foundation
import MillraceMutants
import MillraceTerminalOutput

/// A second build of the simulator that contains all planted bugs, each behind a switch.
///
/// It compiles a copy of the sources in `.build-mutants`. The copy is kept, so that the next build compiles only
/// changed files.
struct MutantBuild: Sendable {
    let executable: URL

    /// Copies the sources, plants the bugs and builds.
    static func make() throws -> MutantBuild {
        let top = try repository()
        let folder = top.appending(path: ".build-mutants")
        let copy = folder.appending(path: "sources")
        let scratch = folder.appending(path: "build")
        let planting = Planting { path in try? String(contentsOf: top.appending(path: path), encoding: .utf8) }
        guard planting.problems.isEmpty else {
            throw stop("these bugs no longer fit the sources:\n" + planting.problems.joined(separator: "\n"), code: 78)
        }
        let progress = CommandProgress("mutants")
        progress.begin("copying the sources to .build-mutants, with \(Mutant.all.count) bugs")
        do { try mirror(top, to: copy, changed: planting.files()) } catch {
            throw stop("cannot write to \(folder.path): \(error.localizedDescription)", code: 74)
        }
        progress.begin("building them, which takes some minutes the first time")
        // The build writes lines of its own.
        progress.end()
        let arguments = [
            "swift", "build", "-c", "release", "--product", "simulate", "--package-path", copy.path, "--scratch-path",
            scratch.path,
        ]
        // The build's progress must not mix with the results on the standard output.
        let status = try run(
            "/usr/bin/env", arguments, environment: ["MILLRACE_ONLY": "simulate"], output: .standardError)
        guard status == 0 else {
            throw stop(
                "the copy with the bugs does not build (above): correct the replacement texts in Simulations/Tools/Mutants",
                code: 1)
        }
        return MutantBuild(executable: scratch.appending(path: "release/simulate"))
    }

    /// Runs the same command again in the build with the bugs, with one of them turned on, and exits with its exit
    /// code.
    ///
    /// Does nothing if this is that process already.
    static func restart(with bug: String) throws {
        guard ProcessInfo.processInfo.environment[Planting.variable] == nil else { return }
        guard let environment = environment(turningOn: bug) else {
            throw stop("there is no planted bug '\(bug)': see `simulate mutants --list`", code: 64)
        }
        let build = try make()
        throw ExitCode(
            try run(
                build.executable.path, Array(CommandLine.arguments.dropFirst()), environment: environment,
                output: .standardOutput))
    }

    /// The environment that turns on a bug in a process of this build; nil if there is no bug of this name.
    static func environment(turningOn bug: String) -> [String: String]? {
        Mutant.all.firstIndex { $0.name == bug }.map { [Planting.variable: "\($0)"] }
    }

    // MARK: - Parts

    /// Finds the repository root by searching upwards from this folder.
    static func repository() throws -> URL {
        var folder = URL(filePath: FileManager.default.currentDirectoryPath)
        while !FileManager.default.fileExists(atPath: folder.appending(path: "Simulations/Tools/Mutants").path) {
            guard folder.pathComponents.count > 1 else {
                throw stop("planted bugs need Millrace's sources: start this in a clone of its repository", code: 64)
            }
            folder.deleteLastPathComponent()
        }
        return folder
    }

    /// Makes `copy` equal to the sources, except for the `changed` files. It does not touch files that are already
    /// right, so that they are not compiled again.
    private static func mirror(_ top: URL, to copy: URL, changed: [(path: String, text: String)]) throws {
        let files = FileManager.default
        var texts: [String: Data] = [:]
        for name in ["Package.swift", "Package.resolved"] {
            texts[name] = files.contents(atPath: "\(top.path)/\(name)")
        }
        for folder in ["Sources", "Simulations"] {
            for path in try files.subpathsOfDirectory(atPath: "\(top.path)/\(folder)") {
                var isFolder: ObjCBool = false
                let name = "\(folder)/\(path)"
                guard files.fileExists(atPath: "\(top.path)/\(name)", isDirectory: &isFolder), !isFolder.boolValue
                else { continue }
                texts[name] = files.contents(atPath: "\(top.path)/\(name)")
            }
        }
        for (path, text) in changed { texts[path] = Data(text.utf8) }
        for path in (try? files.subpathsOfDirectory(atPath: copy.path)) ?? [] {
            var isFolder: ObjCBool = false
            let old = "\(copy.path)/\(path)"
            guard files.fileExists(atPath: old, isDirectory: &isFolder), !isFolder.boolValue else { continue }
            if texts[path] == nil { try files.removeItem(atPath: old) }
        }
        for (path, text) in texts {
            let url = copy.appending(path: path)
            if files.contents(atPath: url.path) == text { continue }
            try files.createDirectory(at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
            try text.write(to: url)
        }
    }

    private static func run(
        _ program: String, _ arguments: [String], environment: [String: String], output: FileHandle
    ) throws -> Int32 {
        let process = Process()
        process.executableURL = URL(filePath: program)
        process.arguments = arguments
        process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        process.standardOutput = output
        try process.run()
        process.waitUntilExit()
        return process.terminationStatus
    }
}
