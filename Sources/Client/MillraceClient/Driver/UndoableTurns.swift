import MillraceBasics
import MillraceLimiterCore

/// The turns of calls with an id. No holder gives those up, so a client that stops undoes their calls.
struct UndoableTurns {
    private var waiting: [(turn: ClockTime, request: PendingRequest)] = []
    private var sweepsAtCount: Int = 0

    /// Their numbers are apart from a holder's.
    private static let firstNumber: UInt64 = 1 << 63

    /// Gives an admitted acquire that must wait a turn, so that a stop ends its wait.
    mutating func note(_ decision: inout Decision, about request: PendingRequest, now: ClockTime) {
        guard decision.isAllowed, decision.dueIn > 0, request.attempt != nil,
            request.joint?.kind ?? .acquire == .acquire
        else { return }
        decision.turn = now + min(decision.dueIn, Rule.maximumDelay)
        decision.turnNumber = Self.firstNumber | request.number
        if waiting.count >= sweepsAtCount {
            waiting.removeAll { $0.turn <= now }
            sweepsAtCount = 2 * waiting.count
        }
        waiting.append((decision.turn, request))
    }

    /// The undos of the calls whose turns were given up.
    mutating func takeUndos(givenUpOn path: SharedAllowances) -> [Call] {
        waiting.takeAll().filter { path.hasGivenUp($0.turn) }.compactMap(\.request.reversal)
    }
}
