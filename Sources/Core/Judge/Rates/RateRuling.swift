package import MillraceLimiterCore

/// The decision of a key's rate about a group of equal requests, in two steps. `judge` says how many requests fit.
/// `carryOut` then counts those that were admitted, which may be fewer: if the rate fits 5 and a quota only 3, it
/// counts 3.
package struct RateRuling: Sendable {
    /// The bucket under the requests' rate.
    package private(set) var bucket: LoggedBucket
    /// The figures for the answer.
    package private(set) var standing: RateStanding
    /// The terms of the requests.
    let call: CallTerms
    /// How many of the requests the rate admits.
    private(set) var fitting: UInt32 = 0
    /// Whether they cost more than the bucket can ever hold.
    package private(set) var neverPasses: Bool = false
    /// Whether the bucket must be stored.
    private(set) var isChanged: Bool = false
    /// Whether the key has no cell yet.
    package let isNew: Bool
    /// Whether the key's bucket was stored under another rate, rule or plan.
    private let isOtherRate: Bool
    /// The virtual time of one request.
    private var time: Int64 = 0
    private var deadTurn: Int?
    private let now: Int64
    private let run: UInt64

    /// A loan is at most what is left divided by this, so that other holders do not go short.
    private static let lendingDivisor: Int64 = 4
    /// A turn comes after all lent tokens, spent or not. So where calls wait, a loan refills in at most this time.
    private static let longestLoanBeforeTurns: Int64 = 1_000_000_000

    /// Opens a key's bucket under a rate. `full` is its cell if it has used nothing.
    package init(
        _ known: LoggedBucket?, or full: RateCell, for call: CallTerms, under rate: RateStanding, inherited: Int64,
        at clock: RefillClock,
        _ semantics: Semantics
    ) {
        bucket = known ?? LoggedBucket(full, at: clock.time)
        (self.call, standing, isNew, now, run) = (call, rate, known == nil, clock.time, clock.run)
        isOtherRate = (bucket.cell.rate, bucket.cell.rule, bucket.cell.plan) != (full.rate, full.rule, full.plan)
        bucket.putInForce(full.rate, semantics)
        (bucket.cell.rule, bucket.cell.plan) = (full.rule, full.plan)
        if !bucket.cell.wasReset { bucket.inherit(inherited) }
        standing.lent = bucket.lent
        standing.usage = min(bucket.used + standing.lent, 2 * Limit.maximumTolerance)
    }

    /// Finds out how many requests fit. Each asks for `cost` tokens, on top of `earlier` ones of its call. If it
    /// `capsDebt`, a charge always fits, and the key owes no more than it can.
    package mutating func judge(
        _ request: AccountRequest, cost: Int64, earlier: Int64, keepsPlaces: Bool,
        capsDebt: Bool = false
    ) {
        let (terms, total): (BucketTerms, Int64) = (standing.terms, (Amount(cost) + earlier).value)
        (fitting, standing.earlier) = (request.count, earlier)
        guard cost > 0, request.purpose == .take || request.purpose == .charge else { return }
        guard !capsDebt else {
            time = max(1, min(terms.time(ofCharge: cost) ?? .max, terms.tolerance + terms.maximumDebt - standing.usage))
            return
        }
        let isCharge: Bool = request.purpose == .charge
        guard let needed = isCharge ? terms.time(ofCharge: total) : terms.time(of: total, for: call.priority) else {
            (fitting, neverPasses, standing.isShort) = (0, true, true)
            return
        }
        time = needed
        let room: Int64 = isCharge ? terms.tolerance : terms.room(for: call.priority)
        // Close no more than leaves room for this request in a full bucket, or the request could never pass.
        if !isCharge { standing.closed = min(bucket.pledges.shares.closed(to: call.borrower, room: room), room - time) }
        // Only a priority that may use the whole bucket can wait, or its turn would take the reserved tokens. A loan
        // may be spent just before the turn, so the loans and the request together must fit the burst.
        let mayWait: Bool =
            room == terms.tolerance && request.count == 1 && standing.lent + time <= room
            && keepsPlaces && bucket.hasRoomForPlace
        let wait: Int64 = isCharge ? terms.maximumDebt : mayWait ? call.maximumWait : 0
        let lacking: Int64 = standing.usage + time - room
        if lacking > 0, !isCharge, wait > 0 {
            deadTurn = bucket.deadTurn(for: time, tolerance: room, within: wait, run: run)
        }
        if deadTurn == nil {
            let free: Int64 = room + wait - standing.closed - standing.usage
            fitting = UInt32(min(Int64(request.count), max(0, free) / time))
        }
        standing.isShort = fitting < request.count
    }

    /// How many tokens the key can lend after so many requests have passed.
    func lendable(after admitted: UInt32, callsWait: Bool) -> Int64 {
        guard !bucket.hasTurns, bucket.pledges.loans.count < Pledges.maximumLoans else { return 0 }
        let room: Int64 = standing.terms.room(for: .normal)
        let closed: Int64 = bucket.pledges.shares.closed(to: call.borrower, room: room)
        let left: Int64 = room - closed - standing.usage - Int64(admitted) * time
        let longest: Int64 = callsWait ? RateRuling.longestLoanBeforeTurns : .max
        return standing.terms.tokens(in: min(left / RateRuling.lendingDivisor, longest))
    }

    /// Makes the changes that follow from the answer. `keepsPlaces` says whether there is memory for pledges.
    mutating func carryOut(
        _ answer: AccountAnswer, to request: AccountRequest, keepsPlaces: Bool, drift: DriftBound
    ) {
        precondition(answer.admitted <= fitting, "more requests are admitted than the rate has room for")
        switch request.purpose {
        case .reset: bucket.reset(rememberedUntil: bucket.cell.keptUntil)
        case .giveBack:
            bucket.takeBack((Amount(request.cost) * Int64(request.count)).value)
            standing.usage = min(bucket.used + standing.lent, standing.usage)
        case .take, .charge:
            if answer.admitted > 0, time > 0 { spend(answer, to: request) }
        }
        if answer.lent > 0 {
            let until: Int64 = now + drift.longest(AccountAnswer.maximumLife) + AccountAnswer.returningTime
            bucket.lend(.init(id: answer.time, tokens: answer.lent, until: until, borrower: call.borrower))
        }
        let granted: Int64 = Int64(answer.admitted) * time + bucket.cell.rate.time(of: answer.lent)
        if granted > 0 { bucket.pledges.shares.count(granted, for: call.borrower) }
        // A refused request puts its rate in force too, unless it is blocked or can never pass.
        let reachesRate: Bool = time > 0 && answer.result != .refused(by: .block)
        let gives: Bool = request.purpose == .reset || request.purpose == .giveBack
        isChanged = granted > 0 || !isNew && (gives || reachesRate && isOtherRate)
        if reachesRate, !isNew, fitting == answer.admitted, standing.isShort, call.borrower != 0, keepsPlaces,
            bucket.pledges.shares.noteShort(call.borrower, weight: Int64(call.weight), at: now)
        {
            isChanged = true
        }
    }

    /// Notes what the call that has just got a turn has taken of the quotas.
    mutating func note(_ counted: Pledges.Counted, of answer: AccountAnswer) {
        guard case let at = deadTurn ?? bucket.pledges.turns.count - 1, at >= 0,
            bucket.pledges.turns[at].id == UInt64(answer.time)
        else { return }
        bucket.pledges.turns[at].counted = counted
    }

    private mutating func spend(_ answer: AccountAnswer, to request: AccountRequest) {
        let id = UInt64(answer.time)
        if let deadTurn {
            bucket.revive(turn: deadTurn, as: id)
            (standing.dueIn, standing.usage) = (bucket.pledges.turns[deadTurn].due - now, max(0, standing.usage - time))
            return
        }
        let tolerance: Int64 = standing.terms.tolerance
        standing.dueIn = max(0, standing.usage + Int64(answer.admitted) * time - tolerance)
        if standing.dueIn > 0, request.purpose == .take {
            assert(answer.admitted == 1, "a group of requests would share one turn")
            return bucket.addTurn(.init(id: id, time: time, tolerance: tolerance, due: now + standing.dueIn, run: run))
        }
        let taken: Int64 = Int64(answer.admitted) * time
        bucket.take(taken)
        // These tokens may drain in the gap before a turn of a slower rate, and then add less to the usage.
        if bucket.pledges.areTurnsApart { standing.usage = min(standing.usage, max(0, bucket.used - taken)) }
    }
}
