import ArgumentParser
import Foundation
import MillraceServer

/// Where `bench same-work` finds its programs and scripts.
struct SameWorkTools: ParsableArguments {
    @OptionGroup var checkout: Checkout

    @Option(help: ArgumentHelp("The redis-server, if not the one on the PATH.", valueName: "path"))
    var redis: String?

    @Option(help: ArgumentHelp("The folder of PostgreSQL's programs, if not that of pg_config.", valueName: "path"))
    var postgres: String?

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

    func script(_ name: String) throws -> URL { try checkout.file("Simulations/Lab/SameWorkScripts/\(name)") }

    func python(_ name: String) throws -> CallerScript {
        CallerScript(command: try pythonCommand() + [script(name).path])
    }

    func node() throws -> CallerScript {
        guard let node = InstalledProgram("node") else {
            throw StartFailure(.failed, "there is no node on the PATH: install it, or choose other --rows")
        }
        return CallerScript(command: [node.url.path, try script("millrace_callers.mjs").path])
    }

    /// hiredis has a folder of its own, since redis-py would use it in all tests if it could import it.
    private func pythonCommand() throws -> [String] { try checkout.python(with: [".build-tools/hiredis"]) }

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
}
