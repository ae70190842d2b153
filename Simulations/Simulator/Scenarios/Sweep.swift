/// Runs many seeds of one profile and adds up the results.
package struct Sweep: Sendable {
    package struct Summary: Sendable {
        package var runs = 0
        package var failed: [(seed: UInt64, violation: Invariant.Violation)] = []
        package var simulatedSeconds = 0.0
        package var events = 0
        package var marks = Marks()
        /// The hashes of all runs as one number, independent of their order. It stays the same if a change only moves
        /// code.
        package var hash: UInt64 = 0

        package init() {}

        package mutating func add(_ result: Run.Result) {
            runs += 1
            if let first = result.violations.first { failed.append((result.schedule.seed, first)) }
            simulatedSeconds += Double(result.simulatedNanoseconds) / 1e9
            events += result.events
            marks.add(result.marks)
            hash &+= (result.hash ^ result.schedule.seed) &* 0x9E37_79B9_7F4A_7C15
        }

        package mutating func add(_ other: Summary) {
            runs += other.runs
            failed += other.failed
            simulatedSeconds += other.simulatedSeconds
            events += other.events
            marks.add(other.marks)
            hash &+= other.hash
        }
    }

    /// The rare paths that a long enough sweep of this profile must have taken.
    package static func required(_ profile: Profile) -> [Marks.Mark] {
        guard profile != .overload else { return typical(of: profile) }
        return [.memberLeft, .memberJoined, .diskReplaced] + [
            .quotaAllowance, .keyChanged, .ruleMoved, .loanOfLog, .undone,
        ]
            + (profile == .beyond ? [] : [.audited, .cleanStop, .quotaWindow, .quotasAudited])
            + (profile == .calm ? [] : [.majorityJumped])
            + typical(of: profile)
    }

    private static func typical(of profile: Profile) -> [Marks.Mark] {
        switch profile {
        case .calm: [.election, .takeover]
        case .lossy: [.election, .takeover, .repeatedReport]
        case .split: [.election, .takeover, .zombie, .denied]
        case .disk:
            [
                .election, .takeover, .compaction, .snapshotAdopted, .crashOfLeader, .crashDuringWrite, .tornWrite,
                .crashWithCoversInFlight,
            ]
        case .clock: [.election, .takeover, .zombie]
        case .raft:
            [.election, .compaction, .snapshotAdopted, .crashOfLeader, .crashDuringWrite, .tornWrite, .ruleChange]
        case .elections:
            [.election, .compaction, .snapshotAdopted, .crashOfLeader, .crashDuringWrite, .tornWrite, .ruleChange]
        case .takeovers:
            [
                .election, .takeover, .compaction, .snapshotAdopted, .zombie, .handOver, .ruleChange, .ruleReplaced,
                .keyRefused, .repeatedReport,
            ]
        case .clients: [.election, .takeover, .clientCrash]
        case .extremes: [.election, .takeover, .everybodyDown, .forgedReport]
        case .all:
            [
                .election, .takeover, .compaction, .snapshotAdopted, .crashOfLeader, .crashDuringWrite, .tornWrite,
                .crashWithCoversInFlight, .crashWithWaitersAtOwner, .zombie, .handOver, .ruleChange, .denied, .delayed,
                .keyRefused, .repeatedReport,
            ]
        case .overload: [.election, .crashOfLeader, .overloaded]
        case .beyond: []
        }
    }

    /// The minimum number of seeds for checking the required marks.
    package static let enoughForMarks = 200
}
