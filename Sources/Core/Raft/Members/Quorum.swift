/// The arithmetic of majorities. Nothing else in the module counts voters, so another kind of quorum would only change
/// this type.
package struct Quorum: Sendable {
    package enum Outcome: Equatable, Sendable {
        case won
        case lost
        case open
    }

    private let members: Int

    package init(members: Int) {
        precondition(members > 0, "a cluster has at least one voter")
        self.members = members
    }

    /// The size of a majority: any two majorities have a voter in common.
    package var size: Int { members / 2 + 1 }

    /// The largest value that a majority has reached. A leader asks for it at every acknowledgement, so it does not
    /// allocate. Quadratic in the number of voters, which is small.
    package func reached(_ value: (_ member: Int) -> UInt64) -> UInt64 {
        var best: UInt64 = 0
        for candidate in 0..<members {
            let reach = value(candidate)
            guard reach > best else { continue }
            var supporters = 0
            for member in 0..<members where value(member) >= reach { supporters += 1 }
            if supporters >= size { best = reach }
        }
        return best
    }

    /// Whether an election is decided.
    package func outcome(granted: Int, refused: Int) -> Outcome {
        if granted >= size { return .won }
        if members - refused < size { return .lost }
        return .open
    }
}
