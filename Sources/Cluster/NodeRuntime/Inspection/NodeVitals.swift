package import Raft

/// The figures that most of the simulator's invariants depend on. If they have not changed, those invariants need no
/// check.
package struct NodeVitals: Equatable, Sendable {
    package var role = Role.follower
    package var term: Term = 0
    package var commitIndex: LogIndex = 0
    package var lastIndex: LogIndex = 0
    package var served: UInt64 = 0

    package init() {}

    init(role: Role, term: Term, commitIndex: LogIndex, lastIndex: LogIndex, served: UInt64) {
        self.role = role
        self.term = term
        self.commitIndex = commitIndex
        self.lastIndex = lastIndex
        self.served = served
    }
}
