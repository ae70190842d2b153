import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceServer

/// `millrace record`: records the cluster's traffic.
struct RecordCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "record",
        abstract: "Record the requests of the whole cluster to a file.",
        discussion: """
            Requests that embedded clients decide are recorded, too. FILE has numbers instead of keys, and FILE.names says \
            which key has which number; only you can read that one. 'simulate replay-traffic FILE' says whom other rules \
            would have refused. It needs a token with the scope 'admin', because it shows all keys. Ctrl-C ends it early.
            """)

    @Argument(help: ArgumentHelp("The file to write. It must not exist.", valueName: "file"))
    var file: String

    @Option(help: "How long to record: 1 to 3600.")
    var seconds = 60

    @Option(help: "The fraction of keys to record, such as 0.1. Each chosen key is recorded in full.")
    var part = 1.0

    @OptionGroup var target: Target

    private var namesFile: String { file + ".names" }

    func validate() throws {
        guard (1...3_600).contains(seconds) else { throw ValidationError("--seconds must be from 1 to 3600") }
        guard part > 0, part <= 1 else { throw ValidationError("--part must be above 0 and at most 1") }
    }

    func run() async throws {
        try await withExitCodes {
            for name in [file, namesFile] where FileManager.default.fileExists(atPath: name) {
                throw StartFailure(.failed, "'\(name)' exists: name a new file")
            }
            let client = try HTTPClient(target.http)
            let rules = try await rules(of: client)
            let status = try JSONDecoder().decode(ClusterStatus.self, from: try await client.get("GET", "/v1/cluster"))
            let started = Date()
            let result = try await RecordingSession(client, seconds: seconds, part: part).run()
            let (recording, length) = (result.recording, min(result.length, result.lastHeard))
            // The node may be gone by now.
            let later = (try? await self.rules(of: client)) ?? rules
            let added = later.filter { rule in !rules.contains { $0.name == rule.name } }
            let files = recording.files(
                rules: rules + added,
                started: started.formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true)), length: length)
            try PrivateFile.write(file, isPrivate: false, files.writeRecording)
            try PrivateFile.write(namesFile, isPrivate: true, files.writeNames)
            say(
                "\(files.requests) requests for \(files.keys) key\(files.keys == 1 ? "" : "s") in "
                    + "\(length / 1_000_000_000) s are in \(file), and the names of the keys in \(namesFile)")
            warn(of: result, members: status.members.map(\.id))
            for rule in later where !rules.contains(rule) && !added.contains(rule) {
                say("The rule '\(rule.name)' changed meanwhile: a replay starts from its earlier limits")
            }
        }
    }

    private func rules(of client: HTTPClient) async throws -> [Rule] {
        try RulesCommand.rules(in: try await client.answer("GET", "/v1/rules"))
    }

    /// Says what is missing.
    private func warn(of result: RecordingSession.Result, members: [Int]) {
        let recording = result.recording
        if recording.isFull {
            say("The recording ended early, because it is full: --part 0.1 records a tenth of the keys for longer")
        }
        if recording.part < part * 0.999 {
            say("There were too many keys, so it has only \(recording.part * 100) % of them, each with all requests")
        }
        if recording.lost > 0 {
            say("\(recording.lost) requests were lost, because there were too many at a time: --part 0.1 records fewer")
        }
        if result.isCutOff { say("The recording ended early, because the node at \(target.oneNode) stopped sending") }
        for node in recording.nodes.sorted() {
            guard let gap = recording.gap(of: node, until: result.lastHeard) else { continue }
            let times = [gap.lowerBound, gap.upperBound].map { "\(Double($0 / 100_000_000) / 10) s" }
            let end = gap.upperBound == result.lastHeard ? "the end" : times[1]
            say(
                "Node \(node) was silent from \(times[0]) to \(end): requests that it decided during that time may be missing"
            )
        }
        let missing = members.filter { !recording.nodes.contains(UInt32(clamping: $0)) }
        if !missing.isEmpty {
            say(
                "Nothing came from node \(missing.map(String.init).joined(separator: " and ")): its requests are missing"
            )
        }
    }
}
