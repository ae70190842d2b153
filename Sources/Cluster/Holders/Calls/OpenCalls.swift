import MillraceAccounts
import MillraceLimiterCore

/// A holder's calls that take several steps, and the reservations that the log cannot keep.
struct OpenCalls {
    /// Only the requests that are its steps refer to it, or one of the lists below.
    final class Call {
        /// The call as its caller has made it.
        @exclusivity(unchecked) private(set) var waiting: Holder.Waiting
        @exclusivity(unchecked) var steps: CallSteps
        /// The number of steps without an answer.
        @exclusivity(unchecked) var awaited: Int = 0
        @exclusivity(unchecked) private(set) var id: CallID?
        /// How the reservation has ended, if that is what the call asks for.
        var end: JointAnswer?

        init(_ waiting: Holder.Waiting, _ steps: consuming CallSteps) {
            (self.waiting, id) = (waiting, CallID(of: waiting.request))
            self.steps = steps
        }

        /// Makes a call that has ended into a new one.
        func begin(_ waiting: Holder.Waiting, for permit: consuming PermitProgress) {
            var permits: [PermitProgress] = steps.takeList()
            permits.append(permit)
            (self.waiting, id) = (waiting, waiting.hasID ? CallID(of: waiting.request) : nil)
            awaited = 0
            steps = CallSteps(permits, reserves: false, hasID: waiting.hasID)
        }

        /// The reservation that it makes.
        var reservation: (id: UInt64, life: Int64, caller: UInt64)? {
            guard case .reserve(let id, let life, let caller)? = waiting.request.joint?.kind else { return nil }
            return (id, max(0, life), caller)
        }
    }

    /// What a request to an owner or to the log is for.
    struct Step {
        enum Kind {
            case read, take, look, count, recall, remember, reservation, refund
            /// Brings a refusal's count or block to the log. Its call is refused whatever the answer.
            case refusal
        }

        let kind: Kind
        /// Nil if nobody waits for it.
        let call: Call?
        let permit: Int
        let since: ClockTime
        /// The id under which the owner keeps the tokens; 0 for none.
        var reservation: UInt64 = 0
        var refund: Refund? {
            get { refunds?[0] }
            set { refunds = newValue.map { [$0] } }
        }
        /// It is rare, and would make all requests larger.
        private var refunds: [Refund]?
        /// A reading that the axis had reached at the decision.
        var axis: AxisTime = .never
        /// When the verdict came.
        var heard: ClockTime = .distantPast
        var admission: AdmissionID?
        var doubt: Verdict.Doubt = .refill

        init(_ kind: Kind, of call: Call?, permit: Int = 0, now: ClockTime) {
            (self.kind, self.call, self.permit, since) = (kind, call, permit, now)
            call?.awaited += 1
        }
    }

    private struct Original: Hashable {
        var key: IdempotencyKey
        var bucket: BucketID

        init?(_ call: Call) {
            guard let id = call.id, !call.steps.permits.isEmpty else { return nil }
            (key, bucket) = (id.key, call.waiting.request.bucket.id)
        }
    }

    /// The calls that have all their answers.
    var ready: [Call] = []
    /// In the order of their times.
    var paused: [(call: Call, until: ClockTime)] = []
    /// The copies that wait for a call with their idempotency key, so that they take nothing of its rate.
    private var copies: [Original: [Call]] = [:]
    private var copyCount: Int = 0
    /// Calls with one permit that have ended. Each can serve a new one, once no step refers to it.
    var spares = SpareObjects<Call>()
    /// At an embedded client, the calls that its node must decide after all.
    var toPass: [PassedCalls.Submitted] = []
    /// The last ``AccountOperation/call``.
    var lastNumber: UInt32 = 0
    /// At an embedded client, before log format 12, and while the node is cut off.
    var reservations = ReservationTable<LocalReservation>(capacity: 65_536)

    /// Enough for other calls to be refused and to return their tokens, in nanoseconds.
    static let pause: Int64 = 25_000_000

    var waitingCount: Int { ready.count + paused.count + copyCount }

    mutating func begin(_ call: Call) {
        if let original = Original(call) {
            guard copies[original] == nil else {
                copyCount += 1
                return copies[original]!.append(call)
            }
            copies[original] = []
        }
        ready.append(call)
    }

    mutating func finished(_ call: Call) {
        if call.waiting.request.joint == nil { spares.add(call) }
        guard let original = Original(call), let waiting = copies.removeValue(forKey: original) else { return }
        copyCount -= waiting.count
        ready += waiting
    }

    /// Makes the calls ready whose pause is over.
    mutating func resume(now: ClockTime) {
        let due: [Call] = paused.prefix { $0.until <= now }.map(\.call)
        paused.removeFirst(due.count)
        ready += due
    }

    mutating func answered(_ step: Step) {
        guard let call = step.call else { return }
        call.awaited -= 1
        if call.awaited == 0 { ready.append(call) }
    }
}

/// A reservation that only its holder knows.
struct LocalReservation {
    var id: UInt64
    var permits: [PermitProgress]
    var since: ClockTime
}

extension Holder.Waiting {
    /// Whether it counts nothing in its account.
    var isRead: Bool { step?.kind == .read || step?.kind == .recall || step?.kind == .remember }
    /// A charge that checks its debt has none, or the log would take it for a repeat of itself.
    var hasID: Bool {
        step.map { $0.call?.id != nil && !$0.call!.steps.checksDebt && $0.kind != .refusal }
            ?? (request.idempotencyKey != nil)
    }
    /// Whether neither an allowance nor the node's replica may answer it.
    var needsLog: Bool { step?.kind == .recall || hasID && step?.kind != .read || wait > 0 }

    /// The id that it takes to its account. An alternative has none: it counts earlier.
    var id: CallID? {
        guard hasID else { return nil }
        guard let step else { return CallID(of: request) }
        guard var id = step.call?.id, step.kind != .count || step.call!.steps.permits[step.permit].need != .alternative
        else { return nil }
        if step.kind == .read || step.kind == .recall && !step.call!.steps.recallRemembers { id.use = .check }
        return id
    }

    /// See ``AccountRequest/wait``.
    var wait: Int64 {
        guard let step, let call = step.call, step.kind == .count || step.kind == .remember else { return 0 }
        return min(call.steps.waitForTurn(now: step.since), Rule.maximumDelay)
    }

    var reservation: UInt64 { step?.reservation ?? 0 }

    /// See ``WaitingGroup/claim``.
    var claim: IdempotencyKey? {
        guard let call = step?.call, let i = call.steps.claimant, i == step!.permit, hasID else { return nil }
        let endsClaim: Bool = step!.kind == .look && call.steps.permit(i) { $0.admission != nil }
        return step!.kind == .take || endsClaim ? call.id?.key : nil
    }
}
