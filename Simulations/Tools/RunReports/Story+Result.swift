import MillraceLimiterCore
package import MillraceSimulator

extension TraceLine {
    /// An event of a run, as it is written and drawn; nodes count from 1.
    init(_ event: Trace.Event) {
        self.init(
            time: event.time, event: event.kind, node: event.node.map { $0 + 1 },
            fields: event.fields.map { name, value in
                switch value {
                case .int(let number): (name: name, value: TraceValue.int(number))
                case .text(let text): (name: name, value: TraceValue.text(text))
                case .bool(let flag): (name: name, value: TraceValue.bool(flag))
                }
            })
    }

    /// The same line with times that count from `start`. What has happened before is at 0.
    fileprivate func counting(from start: Int64) -> TraceLine {
        var line: TraceLine = self
        line.time = max(0, time - start)
        for i in fields.indices where event == "admit" && ["at", "from"].contains(fields[i].name) {
            if case .int(let time) = fields[i].value { line.fields[i].value = .int(time - start) }
        }
        return line
    }
}

extension Story {
    /// The maximum number of keys that are drawn for one load.
    private static let maximumKeys = 100

    /// Builds the story of a run. The times of a scenario count from the start of its load.
    package init(_ result: Run.Result, answer: ServiceAnswer? = nil) {
        let start: Int64 = result.service?.start ?? 0
        let schedule = result.schedule
        let keys = schedule.workload.loads.flatMap(\.parts).flatMap { load -> [Story.Key] in
            schedule.workload.tracedKeys(of: load, atMost: Story.maximumKeys).map {
                (key: $0.key, tokens: $0.limit.tokens, periodNs: $0.limit.period, burst: $0.limit.burst)
            }
        }
        self.init(
            title: "Seed \(schedule.seed): \(result.isFine ? "ok" : "failed")", seed: schedule.seed,
            profile: schedule.profile, nodes: schedule.nodes, keys: keys,
            lines: result.trace.events.map { TraceLine($0).counting(from: start) })
        rho = Double(schedule.conditions.rho) / 1e9
        violations = result.violations.map { (time: $0.time - start, what: "\($0.invariant): \($0.what)") }
        guard let answer else { return }
        (title, self.answer) = (schedule.workload.name, answer)
        for line in lines where line.event == "fault" {
            guard let fault = line.int("number").map({ schedule.faults[Int($0)] }) else { continue }
            // A fault of several nodes is drawn once.
            let end: Int64 = min(line.time + fault.duration, schedule.faultTime)
            guard faultTimes.last?.from != line.time || faultTimes.last?.to != end else { continue }
            faultTimes.append(FaultTime(from: line.time, to: end, text: fault.text))
        }
    }
}
