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
}

extension Story {
    /// The maximum number of keys that are drawn for one load.
    private static let maximumKeys = 100

    /// Builds the story of a run.
    package init(_ result: Run.Result) {
        let schedule = result.schedule
        let keys = schedule.workload.loads.flatMap { load -> [Story.Key] in
            schedule.workload.tracedKeys(of: load, atMost: Story.maximumKeys).map {
                (key: $0.key, tokens: $0.limit.tokens, periodNs: $0.limit.period, burst: $0.limit.burst)
            }
        }
        self.init(
            title: "Seed \(schedule.seed): \(result.isFine ? "ok" : "failed")", seed: schedule.seed,
            profile: schedule.profile, nodes: schedule.nodes, keys: keys,
            lines: result.trace.events.map { TraceLine($0) })
        rho = Double(schedule.conditions.rho) / 1e9
        violations = result.violations.map { (time: $0.time, what: "\($0.invariant): \($0.what)") }
    }
}
