package import MillraceSimulator

/// What goes wrong during a replay: one thing at a time, unlike the many faults of a sweep.
package struct Incident: Equatable, Sendable {
    /// The profiles of the simulator that have an incident.
    package static let profiles: [Profile] = [.calm, .lossy, .split, .disk, .clock, .all]

    package let profile: Profile
    /// When it begins and how long it lasts, in nanoseconds.
    package let start: Int64
    package let duration: Int64

    /// Nil if the profile has no incident.
    package init?(_ profile: Profile, at start: Int64, for duration: Int64) {
        guard Incident.profiles.contains(profile) else { return nil }
        self.profile = profile
        self.start = start
        self.duration = duration
    }

    /// The leader always owns key ranges, too, so losing it is the worst single-node failure.
    package var faults: [Fault] {
        func fault(_ kind: Fault.Kind, part: Int64 = 0, of parts: Int64 = 1, amount: Int64 = 0) -> Fault {
            Fault(
                at: start + duration / parts * part, kind: kind, target: .leader, duration: duration / parts,
                amount: amount)
        }
        return switch profile {
        case .lossy: [fault(.storm, amount: 200)]
        case .split: [fault(.isolate)]
        case .disk: [fault(.crash)]
        case .clock: [fault(.pause)]
        case .all: [fault(.isolate, of: 3), fault(.crash, part: 1, of: 3), fault(.pause, part: 2, of: 3)]
        default: []
        }
    }

    /// A human-readable description of the incident.
    package var text: String {
        switch profile {
        case .lossy: "a fifth of all messages between nodes gets lost, a fifth comes twice and a fifth comes late"
        case .split: "the leader is cut off from the other nodes"
        case .disk: "the leader crashes, and comes back at the end"
        case .clock: "the leader's process stands still"
        case .all: "the leader is cut off; then the next one crashes and comes back; then a leader stands still"
        default: "nothing goes wrong"
        }
    }
}
