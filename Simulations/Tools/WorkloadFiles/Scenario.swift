package import MillraceLimiterCore
package import MillraceRuleFiles

/// The problems in a workload file, each with file, line and column. It lists up to 20 and counts the rest.
package typealias ScenarioProblems = RuleFileError

/// The load of a simulated cluster, as written by a user: its size, its rules and its requests.
///
/// ```yaml
/// nodes: 3
/// seconds: 20
/// profile: all
/// rules:
///   - name: api
///     rate: {tokens: 100, per: 1s}
///     burst: 200
/// load:
///   - rule: api
///     keys: 10
///     perSecond: 300
/// ```
package struct Scenario: Sendable, Equatable {
    /// 3 or 5.
    package var nodes: Int
    /// How long faults go on, in seconds.
    package var seconds: Int
    /// The faults' profile, one of ``profiles``, or nil if the file leaves it to the command line.
    package var profile: String?
    /// At least one rule, in file order.
    package var rules: [Rule]
    /// At least one load, in file order. Each names one of the rules.
    package var loads: [Load]

    package init(nodes: Int = 3, seconds: Int = 20, profile: String? = nil, rules: [Rule], loads: [Load]) {
        self.nodes = nodes
        self.seconds = seconds
        self.profile = profile
        self.rules = rules
        self.loads = loads
    }

    /// The maximum size of a file, in bytes.
    package static let maximumBytes = 1 << 20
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
    /// The valid values of `profile`.
    package static let profiles = ["calm", "lossy", "split", "disk", "clock", "all"]

    /// Reads the text of a workload file. `file` is its name in error messages.
    ///
    /// The error lists all problems, not just the first.
    package static func read(_ text: String, file: String) throws(ScenarioProblems) -> Scenario {
        func malformed(_ position: Position, _ message: String) -> ScenarioProblems {
            ScenarioProblems(
                problems: [.init(file: file, line: position.line, column: position.column, message: message)],
                isMalformed: true)
        }
        guard text.utf8.count <= maximumBytes else {
            throw malformed(
                .start,
                "the text has \(text.utf8.count) bytes, and the maximum is \(maximumBytes): shorten it")
        }
        let root: Document?
        do throws(DocumentError) {
            root = try YAMLDocument.read(text)
        } catch {
            throw malformed(error.position, error.message)
        }
        guard let root else {
            throw malformed(
                .start, "the file is empty: expected 'rules:' with a list of rules and 'load:' with one of loads")
        }
        return try ScenarioReader.read(root, file: file)
    }
}
