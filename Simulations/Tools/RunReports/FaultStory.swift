package import MillraceSimulator

/// Each fault of a run in a sentence, and below it what has happened until the next one.
package struct FaultStory: Sendable {
    private struct Chapter {
        var time: Int64
        var heading: String
        /// When its fault ends.
        var end: Int64 = 0
        /// Whether what it tells loses no tokens.
        var isHarmless: Bool = true
        var effects: [String] = []
        /// How long after it keys got new owners. Moves within a second of each other count as the last of them.
        var moves: [Int64] = []
        /// The nodes that were down before it.
        var down: [Int] = []

        var label: String { "\(Figures.fixed(Double(time) / 1e9, 2)) s" }
    }

    private var chapters: [Chapter] = []
    private var leader: Int?
    private var down: Set<Int> = []
    private let troubles: [RuleOutcomes.Event]

    /// The run must have kept its requests.
    package init(_ result: Run.Result, _ outcomes: RuleOutcomes) {
        let nodes: String = Figures.count(result.schedule.nodes, "node")
        let opening: String = result.service == nil ? "\(nodes) start" : "the load begins at \(nodes)"
        self.init(opening, at: result.service?.start ?? 0, result.trace, of: result.schedule, outcomes)
    }

    /// Its times count from `start`.
    package init(_ opening: String, at start: Int64, _ trace: Trace, of schedule: Schedule, _ outcomes: RuleOutcomes) {
        troubles = outcomes.troubles.map { ($0.time - start, $0.kind, $0.callers) }.sorted { $0.time < $1.time }
        chapters = [Chapter(time: 0, heading: opening)]
        for event in trace.events where !Trace.isMinor(event.kind) {
            var line = TraceLine(event)
            line.time -= start
            // The audits have faults of their own, after the load has ended.
            if line.event == "phase", line.text("what") != "liveness" { break }
            take(line, of: schedule)
            if line.time < 0 { chapters[0].effects = [] }
        }
    }

    private mutating func take(_ line: TraceLine, of schedule: Schedule) {
        let (last, node) = (chapters.count - 1, (line.node ?? 1) - 1)
        let delay: Int64 = line.time - chapters[last].time
        let subject: String = "after \(Figures.roughSpan(delay)), node \(node + 1)"
        switch line.event {
        case "fault":
            guard var fault = line.int("number").map({ schedule.faults[Int($0)] }) else { return }
            if fault.kind == .oneWay, Int(fault.amount) % schedule.nodes == node { return }
            let role: String = node == leader ? " (the leader)" : down.contains(node) ? " (already down)" : ""
            let who: String = "node \(node + 1)\(role)"
            // When the time for faults is up, everything is repaired. Only a sleeping process cannot be woken.
            if fault.kind != .pause, fault.kind != .suspend {
                fault.duration = min(fault.duration, max(1, schedule.faultTime - fault.at))
            }
            let heading: String = fault.sentence(at: node, called: who, in: schedule)
            let isClean: Bool =
                fault.kind == .stop || fault.kind == .stopEverybody
                || fault.kind == .drift && abs(fault.amount) <= schedule.conditions.rho / 2
            chapters.append(
                Chapter(time: line.time, heading: heading, end: line.time + fault.duration, isHarmless: isClean))
        case "skipped" where last > 0: chapters.removeLast()
        case "phase" where last > 0:
            chapters.append(Chapter(time: line.time, heading: "no more faults begin, and the load goes on"))
        case "leader":
            leader = node
            chapters[last].effects.append("\(subject) is elected leader")
        case "role" where node == leader: leader = nil
        case "crash":
            if node == leader { leader = nil }
            if delay > 0 { chapters[last].effects.append("\(subject) goes down") }
        case "start" where delay == 0 && last > 0:
            chapters[last].down.removeAll { $0 == node }
            chapters[last - 1].effects.append("at the end, node \(node + 1) starts again")
        case "start" where line.time > 0: chapters[last].effects.append("\(subject) starts again")
        case "removed": chapters[last].effects.append("\(subject) has left the cluster")
        case "refused": chapters[last].effects.append("\(subject) cannot use its disk")
        case "takeover" where last > 0:
            chapters[last].moves = chapters[last].moves.filter { delay - $0 > 1_000_000_000 } + [delay]
        default: break
        }
        if chapters.count > last + 1 { chapters[last + 1].down = down.sorted() }
        if line.event == "crash" { down.insert(node) }
        if line.event == "start" { down.remove(node) }
    }

    package var text: String {
        var troubles = self.troubles[...]
        var lines: [String] = []
        func add(_ sentence: String, after label: String = "") {
            let margin = String(repeating: " ", count: max(0, 9 - label.count))
            lines.append("\(margin)\(label)  \(sentence.prefix(1).uppercased())\(sentence.dropFirst()).")
        }
        for (chapter, end) in zip(chapters, chapters.dropFirst().map(\.time) + [.max]) {
            add(chapter.heading, after: chapter.label)
            let lasting: [String] = chapters.filter { $0.time < chapter.time && $0.end > chapter.time }.map(\.label)
            if !lasting.isEmpty { add("not yet over: what began at \(lasting.joined(separator: ", "))") }
            if !chapter.down.isEmpty { add("still down: \(Figures.nodes(chapter.down))") }
            for effect in chapter.effects { add(effect) }
            if let first = chapter.moves.first { add("within \(Figures.roughSpan(first)), keys move to new owners") }
            if let last = chapter.moves.dropFirst().last { add("after \(Figures.roughSpan(last)), keys move again") }
            let own = troubles.prefix { $0.time < end }
            troubles = troubles.dropFirst(own.count)
            if own.isEmpty, end > chapter.time { add("no request fails") }
            for callers in Set(own.map(\.callers)).sorted() {
                add("\(callers) see \(FaultStory.list(own.filter { $0.callers == callers }.map(\.kind)))")
            }
            guard chapter.isHarmless, own.contains(where: { $0.kind == .wronglyRefused }) else { continue }
            let isAfterHarm: Bool = chapters.contains { $0.time < chapter.time && !$0.isHarmless }
            add(
                isAfterHarm
                    ? "the tokens of these refusals were lost to an earlier fault, or other nodes had borrowed them"
                    : "no fault has caused these refusals: other nodes had borrowed the tokens"
            )
        }
        return lines.joined(separator: "\n")
    }

    private static func list(_ troubles: [RuleOutcomes.Trouble]) -> String {
        let names: [(RuleOutcomes.Trouble, String)] = [
            (.unanswered, "unanswered request"), (.wronglyRefused, "wrong refusal"), (.overLimit, "excess admission"),
            (.late, "late answer"),
        ]
        let parts: [String] = names.filter { troubles.contains($0.0) }.map { kind, name in
            Figures.count(troubles.count { $0 == kind }, name)
        }
        return parts.joined(separator: parts.count > 2 ? ", " : " and ")
    }
}
