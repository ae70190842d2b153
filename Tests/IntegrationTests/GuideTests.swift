import Foundation
import Testing
import TestSupport

extension SystemTests {
    /// Runs every command of the guides, and compares what it prints with the page. The guides that use the Python
    /// client are in `Tests/Client/Python/test_guides.py`.
    @Suite(.timeLimit(.minutes(10)))
    struct GuideTests {
        @Test(
            "The guide does what it says",
            arguments: ["redis-py", "gubernator", "envoy", "ratelimit", "proxies"])
        func guide(name: String) throws {
            let page = Repository.file("docs/guides/\(name).md")
            let guide = Guide(try String(contentsOf: page, encoding: .utf8))
            #expect(guide.steps.first?.command.hasPrefix("millrace dev") == true, "a guide begins with a cluster")
            let folder = try TemporaryFolder()
            // The ports of the guide are moved, since others may use them.
            let offset = try FreePorts.takeOffset(for: Binary.devPorts + [Guide.envoyPort])
            let log = folder.file("dev.log")
            let cluster = try ChildProcess(
                Binary.path(), ["dev", "--port-offset", "\(offset)"], output: log, errors: log)
            defer { cluster.destroy() }
            #expect(
                eventually(within: 60) {
                    (1...3).allSatisfy {
                        (try? HTTPCall.send("GET /readyz", port: 8080 + offset + $0))?.status == 200
                    }
                }, "\(Binary.text(of: log))")

            let script = try folder.write("guide.sh", guide.script(portsMovedBy: offset))
            let programs = URL(fileURLWithPath: try Binary.path()).deletingLastPathComponent().path
            let path = ProcessInfo.processInfo.environment["PATH"] ?? "/usr/bin:/bin"
            let result = try Binary.run(
                program: "/usr/bin/env", ["-C", folder.path, "bash", script], within: 300,
                environment: ["PATH": "\(programs):\(path)"])
            #expect(guide.problems(with: result.output) == [], "\(result.output)\(result.errors)")
            #expect(!result.errors.split(separator: "\n").contains { $0.hasPrefix("failed: ") }, "\(result.errors)")
        }

        @Test("The guide for Kubernetes makes limits that a node accepts")
        func kubernetes() throws {
            let page = Repository.file("docs/guides/kubernetes.md")
            let commands = Guide(try String(contentsOf: page, encoding: .utf8)).steps.map(\.command).filter {
                $0.hasPrefix("cat ")
            }
            #expect(commands.count == 1)
            let folder = try TemporaryFolder()
            let script = try folder.write("guide.sh", "set -e\n" + commands.joined(separator: "\n"))
            let programs = URL(fileURLWithPath: try Binary.path()).deletingLastPathComponent().path
            let result = try Binary.run(
                program: "/usr/bin/env", ["-C", folder.path, "bash", script], within: 60,
                environment: ["PATH": "\(programs):/usr/bin:/bin"])
            #expect(result.code == 0, "\(result.errors)")
            #expect(try Binary.run("check", folder.file("web.yaml")).code == 0)
        }
    }
}

/// The commands of a page, each with the output that the page shows.
private struct Guide {
    struct Step {
        var command: String
        /// Lines in which `…` stands for anything.
        var output: [String] = []
    }

    /// The port on which Envoy listens in the guides.
    static let envoyPort = 8_000

    private(set) var steps: [Step] = []

    /// Commands begin with `$ `, and may have a document that ends with `END`.
    init(_ page: String) {
        for block in page.components(separatedBy: "```console\n").dropFirst() {
            var document = false
            for line in block.components(separatedBy: "\n```")[0].components(separatedBy: "\n") {
                if document {
                    steps[steps.count - 1].command += "\n" + line
                    document = line != "END"
                } else if line.hasPrefix("$ ") {
                    steps.append(Step(command: String(line.dropFirst(2))))
                    document = line.contains("<<'END'")
                } else {
                    steps[steps.count - 1].output.append(line)
                }
            }
        }
    }

    /// A script that runs all of them except the cluster, with a line before the output of each.
    func script(portsMovedBy offset: Int) -> String {
        var script = "trap 'echo \"failed: $BASH_COMMAND\" >&2' ERR\n"
        for (i, step) in steps.enumerated() where !step.command.hasPrefix("millrace dev") {
            script += "printf '\\n== \(i)\\n'\n\(step.command)\n"
        }
        script = script.replacing(#/\b(8000|808[123]|638[123]|908[123])\b/#) { "\(Int($0.1)! + offset)" }
        script = script.replacingOccurrences(
            of: "millrace rules apply", with: "millrace rules apply --http 127.0.0.1:\(8081 + offset)")
        // A minute lasts a day, so that a slow machine gets the same answers.
        for (minute, day) in [
            ("per: 1m", "per: 1d"), (", 3, 60", ", 3, 86400"), (#""60000""#, #""86400000""#),
            ("unit: minute", "unit: day"),
            ("timeout: 0.1s", "timeout: 5s"),
        ] {
            script = script.replacingOccurrences(of: minute, with: day)
        }
        return script
    }

    /// What differs between the output and the page.
    func problems(with output: String) -> [String] {
        var printed: [Int: [String]] = [:]
        for part in output.components(separatedBy: "\n== ").dropFirst() {
            let lines = part.trimmingCharacters(in: .newlines).components(separatedBy: "\n")
            printed[Int(lines[0]) ?? -1] = Array(lines.dropFirst())
        }
        return steps.enumerated().compactMap { i, step in
            guard !step.output.isEmpty else { return nil }
            let found = printed[i] ?? []
            let isEqual = found.count == step.output.count && zip(found, step.output).allSatisfy(Guide.matches)
            return isEqual ? nil : "'\(step.command.prefix(80))' printed \(found), and the page says \(step.output)"
        }
    }

    private static func matches(_ line: String, _ pattern: String) -> Bool {
        let parts = pattern.components(separatedBy: "…")
        guard line.hasPrefix(parts[0]), line.hasSuffix(parts[parts.count - 1]) else { return false }
        var rest = line[...]
        for part in parts where !part.isEmpty {
            guard let found = rest.range(of: part) else { return false }
            rest = rest[found.upperBound...]
        }
        return parts.count > 1 || line == pattern
    }
}
