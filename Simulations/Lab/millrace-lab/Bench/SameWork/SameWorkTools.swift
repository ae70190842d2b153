import ArgumentParser
import Foundation
import MillraceCommandLineSupport
import MillraceServer

/// Where `bench same-work` finds its programs and scripts.
struct SameWorkTools: ParsableArguments {
    @Option(help: ArgumentHelp("The millrace program to measure, if not the one beside this.", valueName: "path"))
    var program: String?

    @Option(help: ArgumentHelp("The redis-server, if not the one on the PATH.", valueName: "path"))
    var redis: String?

    @Option(help: ArgumentHelp("The folder of PostgreSQL's programs, if not that of pg_config.", valueName: "path"))
    var postgres: String?

    @Option(help: ArgumentHelp("The checkout of Millrace, which has the clients and scripts.", valueName: "path"))
    var repository: String = "."

    var millrace: URL { program.map { URL(filePath: $0) } ?? MillraceCommandLineSupport.program("millrace") }

    /// Throws if something that these rows need is missing, so that a long run does not fail in its middle.
    func check(for rows: [CallingWay]) throws {
        for row in rows {
            switch row {
            case .one, .blocking, .batches:
                _ = try (RedisPeer.folder(of: redis), PostgresPeer.folder(of: postgres), script("billed.sql"))
            case .asyncio, .asyncio16:
                _ = try RedisPeer.folder(of: redis)
                try checkPython(imports: "millrace_client, redis, hiredis")
            case .node:
                _ = try node()
                try checkPython(imports: "millrace_client")
            case .swift: try checkPython(imports: "millrace_client")
            case .reservations, .teams, .credits, .overage: break
            }
        }
    }

    func script(_ name: String) throws -> URL {
        let file: URL = URL(filePath: repository).appending(path: "Simulations/Lab/SameWorkScripts/\(name)")
        guard FileManager.default.fileExists(atPath: file.path) else {
            throw StartFailure(.failed, "there is no '\(file.path)': give a checkout of Millrace to --repository")
        }
        return file
    }

    func python(_ name: String) throws -> CallerScript {
        CallerScript(command: try pythonCommand() + [script(name).path])
    }

    func node() throws -> CallerScript {
        CallerScript(command: [try installed("node"), try script("millrace_callers.mjs").path])
    }

    /// hiredis has a folder of its own, since redis-py would use it in all tests if it could import it.
    private func pythonCommand() throws -> [String] {
        let folders: [String] = ["Sources/Client/Python", ".build-tools/hiredis"].map { "\(repository)/\($0)" }
        return ["PYTHONPATH=\(folders.joined(separator: ":"))", try installed("python3"), "-B"]
    }

    private func checkPython(imports: String) throws {
        _ = try script("callers.py")
        let output: String = try CallerScript.env.output(pythonCommand() + ["-c", "import \(imports); print('found')"])
        guard output.hasSuffix("found\n") else {
            throw StartFailure(
                .failed,
                "python3 cannot import \(imports) (\(output.split(separator: "\n").last ?? "")): "
                    + "run .ci/tools, and put .build-tools/bin first on the PATH")
        }
    }

    private func installed(_ name: String) throws -> String {
        guard let found = InstalledProgram(name) else {
            throw StartFailure(.failed, "there is no \(name) on the PATH: install it, or choose other --rows")
        }
        return found.url.path
    }
}
