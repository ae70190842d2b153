import MillraceBasics
import MillraceLimiterCore
import MillraceOperations

/// A request that waits for its decision. It is in one queue or table at a time, and too large to be copied from each
/// to the next.
final class WaitingRequest {
    @exclusivity(unchecked) var request: PendingRequest
    @exclusivity(unchecked) private(set) var sink: Int = 0
    @exclusivity(unchecked) private(set) var arrived = ClockTime(ns: 0)
    @exclusivity(unchecked) private(set) var deadline = ClockTime(ns: 0)
    /// The request is not resent before this time, because the last answer was "not mine".
    @exclusivity(unchecked) var notBefore = ClockTime(ns: 0)
    /// The owner that was asked; nil before that.
    @exclusivity(unchecked) var askedOf: NodeProcessID?
    /// Whether the request has skipped a report in order to travel with its bucket's settlement.
    @exclusivity(unchecked) private(set) var wasHeldBack: Bool = false
    /// Whether the request is asked a second time, after this holder has returned its bucket's loan.
    @exclusivity(unchecked) private(set) var endsLoan: Bool = false
    /// Set if the request is one step of an ``OpenCall``.
    @exclusivity(unchecked) var step: OpenCall.Step?

    init(_ request: PendingRequest) { self.request = request }

    /// Begins the wait, in a new record or a reused one.
    func begin(sink: Int, timeout: Int64, now: ClockTime) {
        (self.sink, arrived, deadline, notBefore) = (sink, now, now + timeout, now)
        (askedOf, wasHeldBack, endsLoan) = (nil, false, false)
    }

    // MARK: At the owners

    /// Readies the request to be sent again when the outcome of the first attempt is unknown. Taking tokens twice is
    /// safe. Giving them back twice is not, so a return becomes a read.
    func repeated() -> WaitingRequest {
        if request.purpose == .giveBack { (request.purpose, request.cost) = (.take, 0) }
        return self
    }

    /// Moves the request to a later version of its rule, since owners decide only by the version in force.
    func move(to successor: RequestedBucket) {
        let (isShadow, isWatched) = (request.bucket.isShadow, request.bucket.isWatched)
        (request.bucket, request.closed) = (successor, 0)
        (request.bucket.isShadow, request.bucket.isWatched) = (isShadow, isWatched)
    }

    func holdBack() { wasHeldBack = true }

    /// Readies a refused request to be asked again, behind the return of its bucket's loan.
    func askWithoutLoan() { (endsLoan, wasHeldBack) = (true, false) }

    /// Whether the owner must get the bucket's settlements before this request.
    var followsSettlements: Bool { !wasHeldBack && (request.cost == 0 || needsLoanBack) }

    /// Whether the holder must return its loan of the bucket before the owner decides this request.
    var needsLoanBack: Bool {
        request.purpose == .giveBack || request.purpose == .charge || endsLoan
            || request.cost > 1 && request.maximumWait > Loans.returningTime
    }

    // MARK: In the log

    /// Whether it counts nothing in its account.
    var isRead: Bool { step?.kind == .read }

    /// Whether it is one of the ``DirectCalls``, if it is in an account's queue.
    var isDirect: Bool { request.idempotencyKey != nil }

    /// Whether it is a call for one permit that may count. Its answer is then a single decision.
    var isUsualCall: Bool { request.joint == nil && !onlyRecalls }

    var reserves: Bool { if case .reserve? = request.joint?.kind { true } else { false } }

    /// See ``PendingRequest/onlyRecalls``.
    var onlyRecalls: Bool { (request.joint != nil || request.bucket.isForRepeats) && request.onlyRecalls }

    /// The id that it takes to its accounts.
    var callID: CallID? {
        var id: CallID? = CallID(of: request)
        if onlyRecalls { id?.use = .check }
        return id
    }

    /// What a refusal of this request means for its call.
    var need: JointCall.Need {
        guard let step, step.kind == .count, let call = step.call else {
            return request.bucket.isShadow ? .optional : .required
        }
        return call.permits[step.permit].need
    }

    /// Whether the request's call passes by `onIsolation`, although the log has not answered in time.
    var passesAlone: Bool { step?.call?.permits.refusing.isEmpty ?? (request.bucket.onIsolation == .allow) }

    /// Whether the log can decide both as one group.
    func isLike(_ other: WaitingRequest) -> Bool {
        let (a, b) = (request, other.request)
        return a.purpose == .take && b.purpose == .take && a.cost > 0 && a.cost == b.cost && a.isDemand == b.isDemand
            && a.bucket.id == b.bucket.id && a.bucket.hasSameAccountLimits(as: b.bucket) && !a.bucket.saturates
            && isRead == other.isRead && !other.isDirect && need == other.need
            // Each turn is an operation of its own.
            && (!a.bucket.isInLog || a.maximumWait == 0 && b.maximumWait == 0 && a.bucket.priority == b.bucket.priority)
    }
}

extension RequestedBucket {
    fileprivate var saturates: Bool {
        if case .window(let window) = accountLimits { window.options.contains(.saturates) } else { false }
    }
}
