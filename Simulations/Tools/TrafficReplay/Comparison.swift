import MillraceLimiterCore
import MillraceRunReports
import MillraceSimulator

/// Two replays of a recording side by side: by rule, over time, and by the keys that change most.
package struct Comparison: Sendable {
    /// One of the two runs.
    package struct Side: Sendable {
        /// Its display name, such as the name of the rules file.
        package var name: String
        package var replay: Replay
        package var outcomes: [Recording.Outcome]

        package init(_ name: String, _ replay: Replay, _ outcomes: [Recording.Outcome]) {
            self.name = name
            self.replay = replay
            self.outcomes = outcomes
        }
    }

    package struct Key: Sendable {
        /// Its number in the recording.
        package var number: Int
        package var name: String
        package var rule: String
        package var tallies: Tallies
    }

    package let recording: Recording
    package let before: Side
    package let after: Side
    package private(set) var all = Tallies()
    /// By name. Caller-supplied limits come last.
    package private(set) var rules: [(name: String, tallies: Tallies)] = []
    /// The recording in equal steps.
    package private(set) var steps: [Tallies]
    /// The keys that change most, in descending order. The others are left out.
    package private(set) var keys: [Key] = []
    /// The number of keys for which anything changes.
    package private(set) var changedKeys = 0

    /// The maximum number of steps, and of keys in ``keys``.
    package static let maximumSteps = 120
    package static let maximumKeys = 50

    /// Compares two replays of the same recording.
    package init(before: Side, after: Side) {
        let (recording, names) = (before.replay.recording, before.replay.names)
        self.recording = recording
        self.before = before
        self.after = after
        steps = Array(repeating: Tallies(), count: Comparison.maximumSteps)
        var byKey: [Tallies] = Array(repeating: Tallies(), count: recording.keys.count)
        var byRule: [Tallies] = Array(repeating: Tallies(), count: recording.rules.count + 1)
        for (i, request) in recording.requests.enumerated() {
            let (old, new) = (before.outcomes[i], after.outcomes[i])
            let step = Int(Int64(steps.count) * request.at / max(1, recording.duration))
            steps[min(step, steps.count - 1)].add(recorded: request.outcome, before: old, after: new)
            byKey[request.key].add(recorded: request.outcome, before: old, after: new)
            let rule = recording.keys[request.key].rule ?? recording.rules.count
            byRule[rule].add(recorded: request.outcome, before: old, after: new)
            all.add(recorded: request.outcome, before: old, after: new)
        }
        let ruleNames = recording.rules.map(\.name) + [SeenRequest.callersLimit]
        rules = zip(ruleNames, byRule).filter { $1.requests > 0 }.map { ($0, $1) }
        let changed = byKey.indices.filter { byKey[$0].differs }
        changedKeys = changed.count
        let first = changed.sorted { (-abs(byKey[$0].change), $0) < (-abs(byKey[$1].change), $1) }
        keys = first.prefix(Comparison.maximumKeys).map { number in
            Key(
                number: number, name: names[key: number],
                rule: ruleNames[recording.keys[number].rule ?? recording.rules.count], tallies: byKey[number])
        }
    }

    /// Caveats to read before acting on the comparison, one sentence each.
    package var remarks: [String] {
        var remarks: [String] = []
        if recording.part < 1 {
            remarks.append(
                "\(Figures.fixed(100 * recording.part, 1)) % of the keys were recorded, with all their requests.")
        }
        if recording.lost > 0 { remarks.append("The recorder missed \(recording.lost) requests.") }
        if let incident = after.replay.incident {
            let start: String = Figures.span(incident.start)
            let end: String = Figures.span(min(incident.start + incident.duration, recording.duration))
            remarks.append(
                "\(before.replay.incident == nil ? "In the second run" : "In both runs"), from \(start) to \(end), "
                    + "\(incident.text).")
        }
        if all.recorded.shadowed + all.before.shadowed + all.after.shadowed > 0 {
            let counts = [all.recorded, all.before, all.after].map { Figures.grouped(Int64($0.shadowed)) }
            remarks.append(
                "Over the limit, but admitted by shadow rules: \(counts[0]) in the real cluster, \(counts[1]) before, "
                    + "\(counts[2]) after.")
        }
        if before.replay.incident == nil {
            remarks.append(
                "The real cluster refused \(Figures.count(all.recorded.refused, "request")). Under the same rules, the "
                    + "simulated one refuses \(Figures.grouped(Int64(all.before.refused))).")
        }
        return remarks
    }
}

extension Recording {
    /// A human-readable summary of the recording.
    var summary: String {
        "\(Figures.span(duration))\(started.isEmpty ? "" : " from \(started)"): \(Figures.count(requests.count, "request")) for "
            + "\(Figures.count(keys.count, "key")) at \(Figures.count(nodes, "node"))"
    }
}
