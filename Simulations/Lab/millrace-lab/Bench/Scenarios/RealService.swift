import Foundation
import MillraceServer

/// A service with the Python client, in front of real nodes that suffer a scenario's faults.
struct RealService {
    struct Plan: Encodable {
        struct Call: Encodable {
            /// Each load has a client of its own.
            var load: Int
            /// Nanoseconds since the faults' clock began, as are the times of an answer.
            var at: Int64
            var rule: String
            var key: String
            var cost: Int64
            var plan: String?
        }

        var calls: [Call]
        /// The period of each rule whose bill is wanted.
        var meters: [String: String]
    }

    struct Record: Decodable {
        struct Answer: Decodable {
            enum Outcome: String, Decodable { case admitted, refused, failed }

            var asked: Int64
            var ended: Int64
            var outcome: Outcome
        }

        /// One for each call.
        var answers: [Answer]
        /// The tokens by rule and key.
        var bills: [String: [String: Int64]]
    }

    private let millrace: URL
    private let command: [String]

    init(_ checkout: Checkout) throws {
        millrace = checkout.millrace
        let script: URL = try checkout.file("Simulations/Lab/ScenarioScripts/service.py")
        command = try checkout.python() + [script.path]
    }

    /// Makes the calls while `millrace dev` plays the faults of a scenario file.
    func play(_ plan: Plan, under scenario: String) throws -> Record {
        let folder: URL = try Leftovers.folder()
        defer { try? FileManager.default.removeItem(at: folder) }
        let (file, log) = (folder.appending(path: "plan.json"), folder.appending(path: "dev.log"))
        try JSONEncoder().encode(plan).write(to: file)
        try Data().write(to: log)

        let (service, events, output) = (Process(), Pipe(), Pipe())
        (service.executableURL, service.arguments) = (CallerScript.env.url, command + [file.path])
        (service.standardInput, service.standardOutput) = (events, output)
        try Leftovers.start(service)
        defer { service.kill() }
        // The faults' clock must not begin while Python is still starting.
        guard !output.fileHandleForReading.availableData.isEmpty else {
            throw StartFailure(
                .failed, "python3 cannot run the service: run .ci/tools, and put .build-tools/bin first on the PATH")
        }

        let nodes = Process()
        (nodes.executableURL, nodes.arguments) = (millrace, ["dev", "--free-ports", "--faults", scenario])
        (nodes.standardOutput, nodes.standardError) = (events, try FileHandle(forWritingTo: log))
        nodes.environment = ProcessInfo.processInfo.environment.merging(["TMPDIR": folder.path]) { $1 }
        try Leftovers.start(nodes)
        defer { nodes.kill() }
        let text: Data = output.fileHandleForReading.readDataToEndOfFile()
        guard let record = try? JSONDecoder().decode(Record.self, from: text) else {
            let said: String = String(decoding: try Data(contentsOf: log).suffix(2_000), as: UTF8.self)
            throw StartFailure(.failed, "the service has failed under \(scenario). 'millrace dev' said:\n\(said)")
        }
        return record
    }
}
