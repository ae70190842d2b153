/// The story of a run: what was simulated, what happened, and what went wrong.
package struct Story: Sendable {
    /// The limit that the promise applies to: the bucket holds `burst` tokens and regains `tokens` every `periodNs`
    /// nanoseconds.
    package typealias Key = (key: String, tokens: Int64, periodNs: Int64, burst: Int64)
    package typealias Violation = (time: Int64, what: String)

    /// The time for which a fault has lasted.
    struct FaultTime: Equatable {
        var from: Int64
        var to: Int64
        var text: String
    }

    package var title: String
    package var seed: UInt64
    package var profile: String
    /// The number of nodes. They are numbered from 1.
    package var nodes: Int
    /// How much the rate may be exceeded because of the drift of clocks, as a fraction: 0.0005 for 500 ppm.
    package var rho: Double = 0
    package var keys: [Key]
    /// The events, in any order.
    package var lines: [TraceLine]
    package var violations: [Violation] = []
    /// For a scenario: what its service has seen, and when its faults were.
    var answer: ServiceAnswer?
    var faultTimes: [FaultTime] = []

    package init(title: String, seed: UInt64, profile: String, nodes: Int, keys: [Key], lines: [TraceLine]) {
        self.title = title
        self.seed = seed
        self.profile = profile
        self.nodes = nodes
        self.keys = keys
        self.lines = lines
    }

    /// All violations of the result and of the trace, without duplicates, in order of time.
    var allViolations: [Violation] {
        var seen: Set<String> = []
        var all: [Violation] = []
        for violation in violations where seen.insert("\(violation.time) \(violation.what)").inserted {
            all.append(violation)
        }
        for line in lines where line.event == "violation" {
            let what = line.text("what") ?? "an invariant does not hold"
            if seen.insert("\(line.time) \(what)").inserted { all.append((line.time, what)) }
        }
        return all.enumerated().sorted { ($0.element.time, $0.offset) < ($1.element.time, $1.offset) }.map(\.element)
    }

    /// The lines in order of time. Lines with the same time keep their order.
    var ordered: [TraceLine] {
        var isOrdered = true
        for i in lines.indices.dropFirst() where lines[i].time < lines[i - 1].time {
            isOrdered = false
            break
        }
        if isOrdered { return lines }
        return lines.enumerated().sorted { ($0.element.time, $0.offset) < ($1.element.time, $1.offset) }.map(\.element)
    }
}
