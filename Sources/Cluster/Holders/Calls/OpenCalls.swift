import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore

/// A call that waits for more than one answer. It goes through these stages once, and nothing is ever undone:
///
/// 1. **Reads.** A permit at the owners finds its plan and its block in its account.
/// 2. **Rates.** It takes its tokens at its owner.
/// 3. **Counts.** The log decides all other permits in one step, with the reservation and the idempotency key.
///
/// A call has the first two stages or the third. It has all three only at an embedded client whose node has declined
/// it. If the log then refuses it, its rates have lost their tokens.
final class OpenCall {
    enum Stage { case start, reads, rates, counts }

    /// What a request to an owner or to the log is for.
    struct Step {
        enum Kind {
            case read, take, look, count, reservation, refund
            /// Counts nothing, and only keeps the call's idempotency key.
            case remember
        }

        let kind: Kind
        /// Nil if nobody waits for it.
        let call: OpenCall?
        let permit: Int
        /// The verdict that has admitted it.
        var admission: AdmissionID?
        var refund: Refund? {
            get { refunds?[0] }
            set { refunds = newValue.map { [$0] } }
        }
        /// The refund is boxed in an array, since it is rare and would make all requests larger.
        private var refunds: [Refund]?

        init(_ kind: Kind, of call: OpenCall?, permit: Int = 0) {
            (self.kind, self.call, self.permit) = (kind, call, permit)
            call?.awaited += 1
        }
    }

    /// The call as its caller has made it.
    let waiting: Holder.Waiting
    let id: CallID?
    @exclusivity(unchecked) var permits: [PermitProgress]
    /// The stage whose answers it has, or waits for.
    @exclusivity(unchecked) var stage: Stage = .start
    /// The number of steps without an answer.
    @exclusivity(unchecked) var awaited: Int = 0
    /// Whether the log has answered that the call's last operations must be sent again.
    var isPostponed: Bool = false
    /// Whether the call has gone to the log a second time, because this holder's own loan had its tokens.
    var hasAskedAgain: Bool = false
    /// The decision about the call's reservation, or about the end of a reservation.
    var verdict: Decision?
    /// How the reservation has ended, if the call ends one.
    var end: JointAnswer?
    /// Whether an earlier call with its idempotency key has ended that reservation.
    var isEndReplayed: Bool = false
    /// The log's answer, if the log knew the call's idempotency key already.
    var earlier: AccountAnswer?

    init(_ waiting: Holder.Waiting, permits: [PermitProgress]) {
        (self.waiting, self.permits, id) = (waiting, permits, CallID(of: waiting.request))
    }

    /// The reservation that it makes.
    var reservation: (id: UInt64, life: Int64, caller: UInt64)? {
        guard case .reserve(let id, let life, let caller)? = waiting.request.joint?.kind else { return nil }
        return (id, max(0, life), caller)
    }

    /// Whether it charges several permits, and the log cannot count them all. An owner could not undo its part.
    var isSplitCharge: Bool {
        waiting.request.joint?.kind == .charge && permits.count { $0.need == .required } > 1
            && !permits.allSatisfy(\.request.bucket.isInLog) && !onlyRecalls
    }

    /// The permits that keep it from passing.
    var refusing: [Int] {
        guard permits.contains(where: { $0.outcome != .allowed }) else { return [] }
        let over: [Int] = JointCall.refusing(permits.map { ($0.need, $0.outcome != .limited) })
        return permits.indices.filter { permits[$0].outcome == .unavailable || over.contains($0) }
    }

    /// Whether its answer is certain, whatever its remaining stages would say.
    var isOver: Bool { earlier != nil || verdict?.isAllowed == false || !refusing.isEmpty }

    /// Readies the call to be counted once more if it was refused while this holder's own loan had its tokens. Returns
    /// whether it did. That can happen because a call does not wait for a renewal that is in flight.
    func forgetRefusalByOwnLoan() -> Bool {
        guard !hasAskedAgain, earlier == nil, case let over = refusing, !over.isEmpty,
            permits.allSatisfy({ $0.alone == nil }), over.allSatisfy({ permits[$0].account?.metOwnLoan == true })
        else { return false }
        for i in permits.indices where permits[i].isCounted {
            permits[i].isCounted = false
            permits[i].account?.isRefused = false
        }
        (hasAskedAgain, verdict) = (true, nil)
        return true
    }

    /// Whether it may only be replayed: see ``RequestedBucket/isForRepeats``.
    var onlyRecalls: Bool { id != nil && permits.contains(where: \.request.bucket.isForRepeats) }
}

/// A holder's open calls that no step refers to, and the reservations that the log cannot keep.
struct OpenCalls {
    /// The calls that have all their answers.
    var ready: [OpenCall] = []
    /// The calls that ask the log again with the next tick.
    var postponed: [OpenCall] = []
    /// The last ``AccountOperation/call``.
    var lastNumber: UInt32 = 0
    /// The reservations that are kept here: at a client whose node has not taken their calls, or in isolation.
    var reservations = ReservationTable<(permits: [PermitProgress], billsProgress: Bool)>(capacity: 65_536)

    var waitingCount: Int { ready.count + postponed.count }

    mutating func answered(_ step: OpenCall.Step) {
        guard let call = step.call else { return }
        call.awaited -= 1
        guard call.awaited == 0 else { return }
        if call.isPostponed, !call.isOver { postponed.append(call) } else { ready.append(call) }
    }
}

extension Holder.Waiting {
    /// Whether it counts nothing in its account.
    var isRead: Bool {
        guard let step else { return false }
        return step.kind == .read || step.kind == .remember || step.call?.onlyRecalls == true
    }

    /// Whether it takes an idempotency key to its account.
    var hasID: Bool {
        step.map { $0.call?.id != nil && $0.kind != .take && $0.kind != .look } ?? (request.idempotencyKey != nil)
    }

    /// The id that it takes to its account.
    var id: CallID? {
        guard hasID else { return nil }
        guard let step, let call = step.call, var id = call.id else { return CallID(of: request) }
        if step.kind == .read || call.onlyRecalls { id.use = .check }
        return id
    }

    /// What a refusal of this request means for its call.
    var need: JointCall.Need {
        guard let step, step.kind == .count, let call = step.call else {
            return request.bucket.isShadow ? .optional : .required
        }
        return call.permits[step.permit].need
    }

    /// See ``AccountRequest/wait``.
    var ownersWait: Int64 {
        guard let step, step.kind == .count || step.kind == .remember, let call = step.call, call.id != nil,
            request.purpose == .take, !request.bucket.isShadow
        else { return 0 }
        return min(call.permits[step.permit].rate?.dueIn ?? 0, Rule.maximumDelay)
    }
}
