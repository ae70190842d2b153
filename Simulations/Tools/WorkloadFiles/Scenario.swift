package import MillraceFaultFiles
package import MillraceLimiterCore
package import MillraceRuleFiles
package import MillraceSimulator

/// The problems in a scenario, each with file, line and column. It lists up to 20 and counts the rest.
package typealias ScenarioProblems = RuleFileError

/// A simulated cluster with its rules, its load and its faults, as a user or `--save` wrote it.
///
/// ```yaml
/// nodes: 3
/// seconds: 20
/// rules:
///   - {name: api, rate: 100/s}
/// load:
///   - {rule: api, keys: 10, perSecond: 300}
/// faults:
///   - {at: 5s, for: 10s, crash: leader}
/// ```
package struct Scenario: Sendable, Equatable {
    /// 3 or 5.
    package var nodes: Int
    /// How long faults go on, in nanoseconds.
    package var duration: Int64
    /// The profile of its storm, or nil if the file leaves that to the command line. In a saved schedule, the profile
    /// that has drawn its faults.
    package var profile: String?
    /// The rules in file order.
    package var rules: [Rule]
    /// The loads in file order. Each names one of the rules.
    package var loads: [Load]
    /// Exactly the faults of a run; nil for a storm.
    package var faults: [PlannedFault]?
    package var expectations: [Expectation] = []
    package var seed: UInt64?
    package var conditions: Schedule.Conditions = .ofUsers

    package init(
        nodes: Int = FaultPlan.defaultNodes, seconds: Int = 20, profile: String? = nil, rules: [Rule], loads: [Load]
    ) {
        self.nodes = nodes
        duration = Int64(seconds) * Scenario.second
        self.profile = profile
        self.rules = rules
        self.loads = loads
    }

    /// Whether a profile has drawn its faults. Those may overlap, and last beyond the end.
    var isSaved: Bool { faults != nil && profile != nil }

    /// The seconds until the faults are over, rounded up. A pause cannot be cut short.
    var secondsOfLoad: Int {
        let pauses: [PlannedFault] = isSaved ? faults?.filter { $0.kind == .pause || $0.kind == .suspend } ?? [] : []
        let end: Int64 = pauses.reduce(duration) { max($0, $1.at + ($1.duration ?? 0)) }
        return Int((end + Scenario.second - 1) / Scenario.second)
    }

    static let second: Int64 = 1_000_000_000
    /// The profile of a schedule that has exactly the faults that a user wrote.
    package static let exactProfile: String = "scenario"
    /// The maximum number of entries in `load`.
    package static let maximumLoads = 1000
    /// The maximum number of keys in all loads together.
    package static let maximumKeys: Int64 = 1_000_000
    /// The maximum number of requests per second in one load.
    package static let maximumPerSecond: Int64 = 1_000_000
    /// The maximum number of requests in a run. More would take hours.
    package static let maximumRequests: Int64 = 10_000_000
    /// The maximum time with faults, in seconds.
    package static let maximumSeconds: Int64 = 3600
    /// The maximum number of requests in a burst.
    package static let maximumOfBurst: Int64 = 100_000
    /// The shortest and the longest time from burst to burst, in nanoseconds: a millisecond and an hour.
    package static let burstEvery: ClosedRange<Int64> = 1_000_000...3_600_000_000_000
    /// How long a request may keep a slot, in nanoseconds.
    package static let workTimes: ClosedRange<Int64> = 1_000_000...3_600_000_000_000
    /// How long the work of a reservation may take, in nanoseconds.
    package static let reservationTimes: ClosedRange<Int64> = 1_000_000...1_800_000_000_000
    /// The maximum number of embedded clients in all loads together.
    package static let maximumClients: Int = 100
    /// The valid values of `profile`.
    package static let profiles = ["calm", "lossy", "split", "disk", "clock", "all"]

    /// Reads a scenario. `file` is its name in messages. `nodes` and `seconds` take the place of the file's values.
    ///
    /// The error lists all problems, not just the first.
    package static func read(
        _ text: String, file: String, nodes: Int? = nil, seconds: Int? = nil
    ) throws(ScenarioProblems) -> Scenario {
        let root: Document = try FaultPlan.document(of: TextFile(name: file, text: text))
        return try ScenarioReader.read(root, file: file, nodes: nodes, seconds: seconds)
    }
}
