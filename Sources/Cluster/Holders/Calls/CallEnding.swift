import MillraceLimiterCore

/// What a call has come to, once all its permits have their answers. Both lanes answer a ``JointCall`` with it.
struct CallEnding {
    private let permits: [PermitProgress]
    /// The permits that keep it from passing.
    private let refusing: [Int]
    /// Why it has not passed, although no permit refuses it.
    private(set) var failure: Decision?
    /// Whether its reservation was admitted without the log.
    private let isIsolated: Bool

    /// `reservation` is the decision about the call's reservation; nil if it has none, or if the log has kept it.
    init(_ permits: [PermitProgress], reservation: Decision?) {
        (self.permits, refusing, isIsolated) = (permits, permits.refusing, reservation?.isIsolated == true)
        if refusing.isEmpty, reservation?.isAllowed == false { failure = reservation }
    }

    var isAdmitted: Bool { refusing.isEmpty && failure == nil }

    mutating func fail(_ decision: Decision) { failure = decision }

    /// Counts the permits' decisions, and passes the answer on.
    func answer(_ waiting: WaitingRequest, callers: inout Callers, now: ClockTime) {
        let isOver: Bool = refusing.contains { permits[$0].outcome == .limited }
        let outcome: Decision.Outcome = isAdmitted ? .allowed : isOver ? .limited : .unavailable
        let decisions: [Decision] = permits.enumerated().map { i, permit in
            // Watchers hear of reserved tokens when those are used, and of a refusal only if this permit alone caused
            // it.
            let tells: Bool = isAdmitted ? !waiting.reserves : refusing == [i]
            var decision: Decision = failure ?? permit.decision(now: now)
            callers.note(&decision, about: permit.request, ofCall: outcome, tells: tells, arrived: now)
            return decision
        }
        let joint = JointAnswer(decisions, refusing: refusing)
        var decision: Decision = decisions[joint.deciding]
        if isAdmitted, !decision.isAllowed { decision = decision.showing(.admitted) }
        // Only this node may know the reservation, and its caller must end it here.
        if isIsolated { decision.isIsolated = true }
        callers.answer(waiting, decision, joint)
    }
}
