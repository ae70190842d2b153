import Accounts
import LimiterCore

/// A holder's calls that take several steps, and the reservations that the log cannot keep.
struct OpenCalls {
    /// Only the requests that are its steps refer to it, or one of the lists below.
    final class Call {
        /// The call as its caller has made it.
        let waiting: Holder.Waiting
        var steps: CallSteps
        /// The number of steps without an answer.
        var awaited: Int = 0
        fileprivate var keysInDoubt: [BucketID] = []
        /// How the reservation has ended, if that is what the call asks for.
        var end: JointAnswer.End?

        init(_ waiting: Holder.Waiting, _ steps: CallSteps) { (self.waiting, self.steps) = (waiting, steps) }

        /// The reservation that it makes.
        var reservation: (id: UInt64, life: Int64, caller: UInt64)? {
            guard case .reserve(let id, let life, let caller)? = waiting.request.joint?.kind else { return nil }
            return (id, max(0, life), caller)
        }
    }

    /// What a request to an owner or to the log is for.
    final class Step {
        enum Kind { case read, take, look, count, reservation, refund }

        let kind: Kind
        /// Nil if nobody waits for it.
        let call: Call?
        let permit: Int
        let since: ClockTime
        /// The id under which the owner keeps the tokens; 0 for none.
        var reservation: UInt64 = 0
        var refund: Refund?
        /// A reading that the axis had reached at the decision.
        var axis: AxisTime = .never
        var admission: AdmissionID?

        init(_ kind: Kind, of call: Call?, permit: Int = 0, now: ClockTime) {
            (self.kind, self.call, self.permit, since) = (kind, call, permit, now)
            call?.awaited += 1
        }
    }

    /// The calls that have all their answers.
    var ready: [Call] = []
    /// In the order of their times.
    var paused: [(call: Call, until: ClockTime)] = []
    /// For each key, the number of calls that hold its rate and wait for the log.
    private var inDoubt: [BucketID: Int] = [:]
    /// The last ``AccountOperation/call``.
    var lastNumber: UInt32 = 0
    /// At an embedded client, before log format 12, and while the node is cut off.
    var reservations = ReservationTable<LocalReservation>(capacity: 65_536)

    /// Enough for other calls to be refused and to return their tokens, in nanoseconds.
    static let pause: Int64 = 25_000_000
    /// If the log is slower, a call waits up to this long for those of its own holder.
    private static let longestPause: Int64 = 400_000_000

    var waitingCount: Int { ready.count + paused.count }

    mutating func noteKeysInDoubt(_ keys: [BucketID], of call: Call) {
        for key in call.keysInDoubt { inDoubt[key] = inDoubt[key] == 1 ? nil : inDoubt[key]! - 1 }
        for key in keys { inDoubt[key, default: 0] += 1 }
        call.keysInDoubt = keys
    }

    /// Makes the calls ready whose pause is over.
    mutating func resume(now: ClockTime) {
        let due: [Call] = paused.prefix { $0.until <= now }.map(\.call)
        paused.removeFirst(due.count)
        for call in due {
            if now - call.steps.askedAt < OpenCalls.longestPause, now + 2 * OpenCalls.pause < call.waiting.deadline,
                call.steps.permits.contains(where: { $0.isOverRate && inDoubt[$0.request.bucket.id] != nil })
            {
                paused.append((call, now + OpenCalls.pause))
            } else {
                ready.append(call)
            }
        }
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
    var isRead: Bool { step?.kind == .read }
    var reservation: UInt64 { step?.reservation ?? 0 }
}
