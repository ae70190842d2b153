import ArgumentParser
import Foundation
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceRunReports
import MillraceSimulator
import MillraceTerminalOutput
import MillraceTrafficReplay

struct ReplayTrafficCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replay-traffic", abstract: "What other rules, or a fault, would have done to recorded traffic.",
        discussion: """
            A recording has the requests of a real cluster. This command sends them \
            through a simulated one twice, which runs the production code:

              simulate replay-traffic minute.jsonl --rules new.yaml             # whom would these rules have refused?
              simulate replay-traffic minute.jsonl --profile split --story      # what if the leader had been cut off?
              simulate replay-traffic minute.jsonl --rules new.yaml --page what-if.html

            Rules that the file does not name stay as they were. A trial takes the place of the rule that it is \
            tried beside. With --rules and --profile, the fault happens in both runs. A profile does this:

              split  the leader is cut off from the other nodes
              disk   the leader crashes, and comes back at the end
              clock  the leader's process is paused
              lossy  a fifth of the messages between nodes are lost, a fifth
                     arrive twice, and a fifth arrive late
              all    the leader is cut off, the next one crashes, and then one is
                     paused, each for a third of the time

            'millrace record' writes a recording, and you can write one from an access log. It has one JSON object \
            on each line. The first has the rules, and each key with its number and its tokens. The others are \
            requests, with the time in seconds:

              {"recording":1,"started":"2026-12-20T01:02:03Z","seconds":60.0,"nodes":3,"part":1.0,"lost":0,\
            "rules":[{"name":"api","rate":{"tokens":20,"per":"1s"},"burst":40}],\
            "keys":[{"key":0,"rule":"api","tokens":12.5}]}
              {"at":0.001234,"node":1,"key":0,"cost":1,"outcome":"allowed"}

            A recording holds up to 100,000 keys, and ends after 2 million requests or an hour. 'outcome' is \
            allowed, limited, shadowed or unavailable. A charge has "charge":true. A key of CL.THROTTLE has a 'limit' \
            in place of a rule. Keys and requests may have a 'plan'. A key may also have 'blockedFor', in seconds, \
            and an item for each quota in "quotas":[{"left":97,"endsIn":3600}]. For a sliding quota, \
            "returnsIn":[12,3600] says when up to 16 equal parts of its usage come back. The file of names has lines \
            such as {"key":0,"name":"user:42"}.
            """)

    @Argument(help: "A recording.")
    var file: String

    @Option(help: "The new rules, in a file as for `millrace rules apply`.")
    var rules: String?

    @Option(help: "The names of the keys. By default FILE.names, if it is there.")
    var names: String?

    @Option(help: "What goes wrong: \(Incident.profiles.map(\.rawValue).joined(separator: ", ")).")
    var profile: String?

    @Option(help: "When that begins, in seconds. By default after a third of the recording.")
    var at: Double?

    @Option(name: .customLong("for"), help: "How long it takes, in seconds.")
    var length = 5.0

    @Flag(help: "Tell each fault, and what it has done to the cluster and its callers.")
    var story: Bool = false

    @Option(help: "Also write the comparison as a page, to this one file.")
    var page: String?

    @Option(help: "The seed of the simulated cluster. It decides how long messages and disks take.")
    var seed: UInt64 = 1

    func validate() throws {
        guard profile != nil || !story else { throw ValidationError("a story needs a fault: add --profile split") }
        guard rules != nil || profile != nil else {
            throw ValidationError("say what should be different: --rules new.yaml, --profile split, or both")
        }
        if let profile, Profile(rawValue: profile).map({ Incident.profiles.contains($0) }) != true {
            let known = Incident.profiles.map(\.rawValue).joined(separator: ", ")
            throw ValidationError("a replay cannot have the profile '\(profile)': choose one of \(known)")
        }
        let seconds = 0...Recording.maximumSeconds
        guard seconds.contains(at ?? 0), seconds.contains(length) else {
            throw ValidationError("--at and --for take from 0 to \(Int(Recording.maximumSeconds)) seconds")
        }
    }

    func run() async throws {
        let recording = try RecordingFile.read(file)
        let names = try RecordingFile.names(names, of: recording, in: file)
        let changes = try rules.map { try readRules($0, for: recording) } ?? []
        let incident = profile.flatMap { Profile(rawValue: $0) }.flatMap { profile in
            Incident(
                profile, at: at.map { Int64($0 * 1e9) } ?? recording.duration / 3, for: Int64(length * 1e9))
        }
        if let incident, incident.start >= recording.duration {
            throw stop(
                "--at is after the end of the recording, which has \(recording.duration / 1_000_000_000) s", code: 64)
        }
        let (before, after): (Replay, Replay)
        do {
            before = try Replay(recording, names, incident: rules == nil ? nil : incident, seed: seed)
            after = try Replay(recording, names, changes: changes, incident: incident, seed: seed)
        } catch { throw stop("\(error)", code: 78) }
        let results: [Replay.Result] = try await ReplayTrafficCommand.run(
            [before, after], requests: recording.requests.count)
        let fault = incident.map { $0.faults.isEmpty ? "no fault" : "the fault '\($0.profile.rawValue)'" }
        let comparison = Comparison(
            before: .init(
                "the recorded rules" + (rules != nil && fault != nil ? ", with \(fault!)" : ""), before,
                results[0].outcomes),
            after: .init([rules, fault].compactMap { $0 }.joined(separator: ", with "), after, results[1].outcomes))
        say(comparison.text)
        if let report = results[1].report {
            let charges: Int = recording.requests.count(where: \.isCharge)
            say("\nThe second run\(charges > 0 ? ", without its \(Figures.count(charges, "charge"))" : ""):\n")
            if story { say(report.story.text + "\n") }
            say(report.table.text)
        }
        if let page { try TextFile.write(comparison.html, to: page) }
    }

    /// The new rules that concern recorded keys.
    private func readRules(_ path: String, for recording: Recording) throws -> [Rule] {
        let rules: [Rule]
        do { rules = try RuleSet(loading: [path]).rules } catch { throw stop("\(error)", code: 78) }
        let recorded = Set(recording.rules.map(\.name))
        guard rules.contains(where: { recorded.contains($0.tries ?? $0.name) }) else {
            throw stop(
                "\(path) has no rule of the recording, which knows \(recording.rules.prefix(5).map(\.name).joined(separator: ", "))",
                code: 78)
        }
        for rule in rules {
            if !recorded.contains(rule.tries ?? rule.name) {
                say("The recording has no rule '\(rule.tries ?? rule.name)', so the replay ignores '\(rule.name)'.")
            } else if let tried = rule.tries {
                say("The trial '\(rule.name)' takes the place of '\(tried)'.")
            }
            let plans: [Plan] = recording.rules.first { $0.name == rule.tries ?? rule.name }?.plans ?? []
            for plan in plans where !rule.plans.contains(where: { $0.name == plan.name }) {
                say("'\(rule.name)' has no plan '\(plan.name)' any more, so its keys get the rule's own limits.")
            }
        }
        return rules
    }

    /// Runs both replays at the same time. The result has the same order, and the last one reports on its fault.
    private static func run(_ replays: [Replay], requests: Int) async throws -> [Replay.Result] {
        let progress = CommandProgress("replay-traffic", total: requests * replays.count)
        defer { progress.end() }
        return try await withThrowingTaskGroup(of: (Int, Replay.Result).self) { group in
            for (i, replay) in replays.enumerated() {
                group.addTask {
                    var told = 0
                    let reports: Bool = i == replays.count - 1 && replay.incident != nil
                    let result: Replay.Result = try replay.run(reports: reports) { done in
                        progress.advance(by: done - told)
                        told = done
                    }
                    return (i, result)
                }
            }
            var results: [Replay.Result?] = replays.map { _ in nil }
            do { for try await (i, result) in group { results[i] = result } } catch {
                throw stop("\(error)", code: 78)
            }
            return results.map { $0! }
        }
    }
}

/// Recordings and the names of their keys.
enum RecordingFile {
    static func read(_ path: String) throws -> Recording {
        guard let file = FileHandle(forReadingAtPath: path) else {
            let exists: Bool = FileManager.default.fileExists(atPath: path)
            throw stop(
                "\(path) \(exists ? "cannot be read" : "does not exist"): name a file that `millrace record` has finished",
                code: 78)
        }
        defer { try? file.close() }
        var reader = RecordingReader(file: path)
        do {
            while let data = try file.read(upToCount: 1 << 20), !data.isEmpty { try reader.take(Array(data)) }
            return try reader.finish()
        } catch { throw stop("\(error)", code: 78) }
    }

    /// The names in `path`, or in the file next to the recording. If there are none, keys are identified by number.
    static func names(_ path: String?, of recording: Recording, in file: String) throws -> KeyNames {
        let defaultPath = file + ".names"
        guard let path = path ?? (FileManager.default.fileExists(atPath: defaultPath) ? defaultPath : nil) else {
            return KeyNames(numbersOf: recording)
        }
        guard let handle = FileHandle(forReadingAtPath: path),
            let data = try? handle.read(upToCount: KeyNames.maximumBytes + 1)
        else { throw stop("\(path) cannot be read: only the one who recorded may read the names", code: 78) }
        guard data.count <= KeyNames.maximumBytes else {
            throw stop("\(path) is longer than the names of a recording can be", code: 78)
        }
        do { return try KeyNames(Array(data), file: path, of: recording) } catch { throw stop("\(error)", code: 78) }
    }
}
