import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// The reservations that the log does not know: at a client whose node has not taken their calls, or in isolation.
///
/// Only their quotas get the rest back, and not their rates. The methods that end one call `settle` with each permit
/// and the tokens that it has used.
struct LocalReservations: ~Copyable {
    private struct Kept {
        let permits: [PermitProgress]
        let billsProgress: Bool
        let start: ClockTime
    }

    private var open = ReservationTable<Kept>(capacity: 65_536)

    func contains(_ id: UInt64) -> Bool { open.contains(id) }

    /// Keeps a call's reservation. Returns false if too many are open.
    mutating func keep(_ call: OpenCall, now: ClockTime) -> Bool {
        let (id, life, caller) = call.reservation!
        let entry = ReservationTable.Entry(
            Kept(permits: call.permits, billsProgress: call.waiting.request.billsProgress, start: now),
            keys: call.permits.map(\.request.bucket.id), rule: call.permits[0].request.bucket.ruleHash,
            address: caller, deadline: (Amount(now.ns) + life).value)
        return open.add(entry, as: id)
    }

    mutating func expire(now: ClockTime, settle: (PermitProgress, _ used: Int64) -> Void) {
        for local in open.takeExpired(at: now.ns) {
            // Only the log takes reports of progress.
            for permit in local.value.permits { settle(permit, local.value.billsProgress ? 0 : permit.request.cost) }
        }
    }

    /// Renews a reservation if it is kept here. Returns nil if it is not.
    mutating func renew(_ id: UInt64, now: ClockTime) -> JointAnswer? {
        guard let start = open[id]?.start else { return nil }
        let deadline: Int64 = Renewal.deadline(after: open.deadline(of: id), start: start.ns, now: now.ns)
        open.postpone(id, until: deadline)
        return JointAnswer(lifeLeft: deadline - now.ns)
    }

    /// Ends a reservation if it is kept here. Returns nil if it is not.
    mutating func end(_ id: UInt64, actual: ActualCosts, settle: (PermitProgress, _ used: Int64) -> Void)
        -> JointAnswer?
    {
        guard let permits = open[id]?.permits else { return nil }
        guard actual.fits(permits: permits.count) else { return JointAnswer(end: .wrongLength(permits: permits.count)) }
        _ = open.take(id)
        for (i, permit) in permits.enumerated() { settle(permit, min(actual[i], permit.request.cost)) }
        let costs: [Int64] = permits.map(\.request.cost)
        return JointAnswer(
            actual, results: EndedReservation.Result.all(holding: costs, largest: costs.max() ?? 0, actual: actual))
    }
}
