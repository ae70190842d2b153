import MillraceBasics
import MillraceLimiterCore

/// The order in which a call meets its limits (design, section 10):
///
/// 1. Read each account: its plan, its block and its quotas.
/// 2. Take each rate, unless a copy of the call has done so.
/// 3. Count all quotas and keep the reservation and the idempotency key, together or not at all.
///
/// So the log decides last, and only a rate ever gets tokens back. The holder carries out the actions of
/// ``next(isKnownShort:now:)``, passes their answers in, and asks again when it has them all.
///
/// It cannot be copied, or Swift would copy it for each look at its call.
struct CallSteps: ~Copyable {
    /// The numbers are those of permits.
    enum Action {
        case read(Int)
        /// Takes the rate's tokens.
        case take(Int)
        /// Looks at the rate.
        case look(Int)
        case count(Int)
        /// The accounts of `remembers` have nothing to count, and only keep the idempotency key.
        indirect case countTogether(ShortList<Int>, remembers: ShortList<Int>, reserves: Bool)
        /// Waits until the log has decided all earlier calls, and asks it whether one had the same idempotency key.
        case recall(Int)
        /// Returns all that a permit has got. It has no answer.
        case giveBack(Int)
        /// Lets the log refuse a request too, because its quota counts refusals.
        case drain(Int)
        case block(Int)
        /// Leaves the call to the client's node.
        case pass
        /// Waits until other calls have returned what they hold.
        case pause
        case finish
    }

    /// What it waits for.
    enum Phase {
        case start, reads, rates, counts, pauseBeforeCount, looks, pauseBeforeRecall, recall, pauseBeforeCheck,
            check, lastLooks, lastReads, replay
        /// See ``Verdict/Outcome/rival``.
        case rival, recallOfRival
        /// The log decides the calls that may have filled a shadow rule's quota.
        case firstRound, secondRound
        /// The log takes a refusal's counts and blocks. A block must have begun when its caller starts to wait.
        case refusal
    }

    var phase: Phase = .start
    var permits: [PermitProgress]
    /// Whether the log has yet to keep its reservation.
    var needsReservation: Bool
    /// What was decided about the call as a whole: by the log about its reservation, or after too many attempts.
    var verdict: Decision?
    /// When its rates were last asked.
    var askedAt = ClockTime(ns: 0)
    var attempts: Int = 0
    /// Whether this attempt has asked a rate for tokens.
    var hasAskedRates: Bool = false
    /// Whether it asks for one key's rate after the other, in the same order as all other calls. It does once it has
    /// met others, so that two calls do not keep refusing each other.
    var goesInOrder: Bool = false
    /// Whether another call has taken the tokens that this one returned, so that a further refusal needs a check.
    var isOvertaken: Bool = false
    var hasCountedRequired: Bool = false
    /// Whether it is a charge that has counted, and only checks its debt. Calls that the log then refuses may have
    /// caused that.
    var checksDebt: Bool = false
    var hasReadAgain: Bool = false
    let hasID: Bool
    /// Whether the log has yet to keep its idempotency key.
    var needsID: Bool
    /// Whether the log has said that it is no repeat. Only then may it be refused.
    var isNew: Bool = false
    /// The log's answer, if that knew its idempotency key.
    var earlier: AccountAnswer?
    /// The permit that takes its rate first, under the idempotency key.
    var claimant: Int?
    /// Whether it lets rivals go first. That ends if they take too long, since their node may have crashed.
    var yieldsToRivals: Bool = true
    /// Whether it is at an embedded client whose node would take it.
    var mayPass: Bool = false
    /// Whether a client has found a key blocked, and so lacks what it needs for the call's wait.
    var hasSeenBlock: Bool = false
    /// Whether this attempt's count has followed requests of its own holder, which may have borrowed tokens.
    var mayFollowOwnLoan: Bool = false
    private let inPlace = InPlace()

    init(_ permits: [PermitProgress], reserves: Bool, hasID: Bool = false) {
        (self.permits, needsReservation, self.hasID, needsID) = (permits, reserves, hasID, hasID)
    }

    /// A call for one permit that its account has decided already.
    init(_ permits: [PermitProgress], counted result: AccountResult) {
        self.init(permits, reserves: false)
        counted(0, result)
        phase = .reads
    }

    /// The permits that keep the call from passing.
    var refusing: ShortList<Int> {
        var hasAlternative: Bool { permits.contains { $0.need == .alternative && $0.outcome != .limited } }
        return all { permit in
            switch permit.outcome {
            case .allowed: false
            case .unavailable: true
            case .limited: permit.need == .required || permit.need == .alternative && !hasAlternative
            }
        }
    }

    /// Whether only a shadow rule refuses it, so that its caller is told that it has passed.
    var isShadowed: Bool {
        permits.count == 1 && permits[0].request.bucket.isShadow && !refusing.isEmpty && !onlyRecalls
    }

    /// Whether it gets another attempt. Calls that the log then refuses may have taken a charge's room, and a call
    /// that may wait may be the retry of one whose tokens are on their way back. So is what its own holder has
    /// borrowed just ahead of its count.
    var triesAgain: Bool {
        permits.contains {
            guard $0.request.purpose != .charge else {
                return attempts == 1 && $0.hasAccount && $0.rate?.outcome == .limited
            }
            return attempts == 1 && $0.mayFollowOwnTurn
                || mayFollowOwnLoan && attempts < CallSteps.maximumAttempts && $0.isOverQuota
                    && !$0.lacksMoreThanMayReturn
        }
    }

    /// The permits of shadow rules whose quotas must be read again: they count refusals, and other calls may have
    /// filled them.
    var staleShadows: ShortList<Int> {
        guard !hasReadAgain else { return [] }
        return all { permit in
            guard permit.request.bucket.isShadow, permit.isOverRate, let account = permit.account, !account.isRefused
            else { return false }
            return account.view.countsRefused
                && account.view.remaining(after: account.spent) / permit.request.cost <= permit.callsAtOnce
        }
    }

    /// Whether its recall stores its idempotency key, because it passes without a count.
    var recallRemembers: Bool { isShadowed && !triesAgain && phase == .recall }

    /// Whether its reads must see the count of the call that has won.
    var readsAfterRecall: Bool { permits.count > 1 && (phase == .lastLooks || phase == .lastReads) }

    /// See ``RequestedBucket/isForRepeats``.
    var onlyRecalls: Bool { hasID && !all(where: \.request.bucket.isForRepeats).isEmpty }

    /// Whether it would be refused, although it may be the repeat of a call that has passed.
    var isInDoubt: Bool { hasID && !isNew && refusing.contains { permits[$0].outcome == .limited } }

    /// Whether a permit's request should wait at its owner for the calls that hold tokens. A check holds none itself,
    /// and calls that go in order cannot wait for each other. An optional permit gets no check, since its call goes on
    /// without it.
    func awaitsCalls(_ i: Int) -> Bool {
        guard phase == .rates else { return phase == .check }
        guard goesInOrder || permits.count == 1 || permit(i, { $0.need == .optional }) else { return false }
        return all { $0.request.bucket.id == permits[i].request.bucket.id }.count == 1
    }

    /// See ``WaitingGroup/quotaLeft``.
    var quotaLeft: Int64? { permits.count == 1 && yieldsToRivals ? permit(0) { $0.quotaLeft } : nil }

    /// See ``PendingRequest/refusedTime``.
    func refusedTime(of i: Int) -> Int64 {
        phase == .replay ? 0 : permit(i) { $0.takes ? $0.bucket?.time(of: $0.rateCost) ?? 0 : 0 }
    }

    /// How long it must still wait for its turn, in nanoseconds.
    func waitForTurn(now: ClockTime) -> Int64 { permits.count == 1 ? permit(0) { $0.waitForTurn(now: now) } : 0 }

    /// Looks at a permit, which is too large to be copied for that.
    @inline(__always)
    func permit<Result>(_ i: Int, _ body: (borrowing PermitProgress) -> Result) -> Result {
        permits.span.inPlace(at: i, body)
    }

    /// The permits of a call that has passed, each with what its key has left after all of them.
    var afterAll: [PermitProgress] {
        var shown: [PermitProgress] = permits
        guard permits.contains(where: { $0.totalCost > $0.request.cost || $0.request.cost == 0 }) else { return shown }
        for i in permits.indices {
            for other in sharingKey(with: i) where other != i { shown[i].include(permits[other], isLater: other > i) }
        }
        return shown
    }

    /// Empties a call that has ended, and returns the memory of its list.
    mutating func takeList() -> [PermitProgress] {
        permits.removeAll(keepingCapacity: true)
        return permits.takeAll()
    }

    /// A permit, and the others that must fit together with it.
    func sharingKey(with i: Int) -> ShortList<Int> {
        guard permits[i].need == .required else { return [i] }
        return all { $0.need == .required && $0.request.bucket.id == permits[i].request.bucket.id }
    }

    func all(where matches: (PermitProgress) -> Bool) -> ShortList<Int> {
        var found = ShortList<Int>()
        permits.span.forEachInPlace { i, permit in if matches(permit) { found.append(i) } }
        return found
    }
}
