import MillraceLimiterCore

/// Whose calls have moved rules to the log, by the rules' hashes. No decision depends on it.
struct MoveOrigins: Hashable, Sendable {
    private(set) var origins: [UInt64: ChangeOrigin] = [:]

    subscript(rule: UInt64) -> ChangeOrigin? { origins[rule] }

    /// Callers of several nodes may have asked for a move at once. The first name counts.
    mutating func add(_ origin: ChangeOrigin, of rule: UInt64) {
        if origins[rule] == nil { origins[rule] = origin }
    }

    mutating func keep(where isKept: (UInt64) -> Bool) { origins = origins.filter { isKept($0.key) } }
}
