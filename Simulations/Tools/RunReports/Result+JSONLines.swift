import MillraceLimiterCore
package import MillraceSimulator

extension Run.Result {
    /// The run as JSON lines: a header, each event, and the end (docs/internals/simulation.md has the format). `write`
    /// gets them in pieces.
    package func writeJSONLines(_ write: (String) throws -> Void) rethrows {
        var text = header
        for event in trace.events {
            text += TraceLine(event).json + "\n"
            if text.utf8.count > 1 << 20 {
                try write(text)
                text = ""
            }
        }
        text += "{\"e\":\"end\",\"hash\":\"\(String(hash, radix: 16))\",\"events\":\(events),"
        text += "\"verdict\":\"\(isFine ? "ok" : "failed")\"}\n"
        try write(text)
    }

    private var header: String {
        var keys: [String] = []
        var known: Set<String> = []
        for load in schedule.workload.loads {
            for (key, limit) in schedule.workload.tracedKeys(of: load) where known.insert(key).inserted {
                keys.append(
                    "{\"key\":\(TraceLine.quoted(key)),\"rule\":\(TraceLine.quoted(load.rule)),"
                        + "\"burst\":\(limit.burst),\"tokens\":\(limit.tokens),\"periodNs\":\(limit.period)}")
            }
        }
        return
            "{\"seed\":\(schedule.seed),\"profile\":\(TraceLine.quoted(schedule.profile)),\"nodes\":\(schedule.nodes),"
            + "\"rho\":\(Double(schedule.conditions.rho) / 1e9),\"keys\":[\(keys.joined(separator: ","))]}\n"
    }
}
