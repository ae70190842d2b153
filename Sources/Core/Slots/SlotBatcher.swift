public import MillraceLimiterCore

/// A node's part in handing out slots: it puts its callers' requests into the log, and answers when they are applied.
///
/// Like ``SlotTable``, it has no clock and does no I/O. The leader's batcher also detects expired leases. That needs no
/// shared clock. A caller starts timing its lease before the granting entry commits, and a leader starts after applying
/// that entry (proof, "Slots").
public struct SlotBatcher: Sendable {
    /// A caller that waits for its answer.
    private struct Caller: Sendable {
        var number: UInt64
        var request: SlotRequest
        /// The claim of a caller that wants a slot.
        var claim: SlotClaim?
        var arrived: ClockTime
        /// When it gives up.
        var deadline: ClockTime
    }

    /// Operations on their way into the log.
    private struct Batch: Sendable {
        var number: UInt64
        /// When it was first proposed.
        var since: ClockTime
        /// When it was last proposed.
        var proposedAt: ClockTime
        var operations: [SlotOperation]
    }

    /// A lease, timed from when this node saw it begin.
    private struct Lease: Sendable {
        /// The entry with which it began.
        var since: UInt64
        /// When this node applied that entry.
        var seenAt: ClockTime
        var duration: Int64
    }

    /// The maximum number of callers that wait for an answer at a node.
    public static let maximumCallers = 65_536
    /// The maximum number of callers that may wait until a slot comes free. The other places turn over with each
    /// commit, so there is always room to take a free slot, to renew one and to give one back.
    public static let maximumPatientCallers = maximumCallers / 2
    /// The number of claims in the table that are kept for rules with fewer than ``fewClaims``.
    public static let keptClaims = SlotTable.maximumClaims / 8
    public static let fewClaims = 1_024
    /// The maximum number of operations that wait for a batch. New callers are refused beyond that. Without a leader,
    /// callers come and go, and their operations stay.
    public static let maximumQueued = 65_536
    /// The maximum number of requests for the same slot that wait for an answer. A correct caller has one or two.
    static let maximumPerSlot = 16
    /// How long this batcher remembers a caller that has its answer, in nanoseconds.
    private static let deadlineRetention: Int64 = 10_000_000_000
    /// The maximum number of batches in flight. Operations that arrive meanwhile share the next batch.
    static let maximumBatches = 2
    /// How long a request waits for the log, in nanoseconds.
    static let logTimeout: Int64 = 2_000_000_000
    /// The minimum wait in nanoseconds, even for callers that asked not to wait. An embedded client may be keeping a
    /// slot for its next caller. It gives that slot up as soon as it learns that someone else is waiting.
    static let returnTimeout: Int64 = 20_000_000
    /// A proposal without an answer is repeated after this time, in nanoseconds.
    static let proposalTimeout: Int64 = 300_000_000
    /// How often the leader looks for expired leases, in ticks.
    private static let ticksBetweenLooks: UInt64 = 10
    /// How often the batcher forgets which keys are full, in ticks.
    private static let fullPoolTicks: UInt64 = 100

    private let incarnation: UInt64
    public var drift = DriftBound.standard
    private var callers: [UInt64: Caller] = [:]
    /// The numbers of the callers waiting on each slot, in the order of their operations.
    private var waiting: [SlotID: [UInt64]] = [:]
    private var deadlines = Deadlines()
    private var queue: [SlotOperation] = []
    private var inFlight: [Batch] = []
    private var nextBatch: UInt64 = 1
    /// When this node first proposed its newest applied batch. Later entries were committed after that.
    private var mark: ClockTime?
    private var leases: [SlotID: Lease] = [:]
    private var ticks: UInt64 = 0
    private var answers: [(number: UInt64, answer: SlotAnswer)] = []
    private var wanted: [BucketID] = []
    private var spares = SpareSlots()
    /// The keys for which a caller has recently timed out. A queue alone does not show that a key is full, since
    /// kept slots may be about to come back.
    private var fullPools: Set<BucketID> = []

    public init(incarnation: UInt64) { self.incarnation = incarnation }

    /// The number of callers that wait for an answer.
    public var waitingCount: Int { callers.count }

    /// The number of operations that wait for a batch.
    public var queuedCount: Int { queue.count }

    /// Whether all of this node's operations have been applied.
    package var isSettled: Bool { queue.isEmpty && inFlight.isEmpty }

    // MARK: Callers

    /// Takes a request. The answer will have the same number. `directory` has the rules in force. `spare` is a new
    /// random id, under which this node may keep a slot; nil for callers that keep their own.
    public mutating func submit(
        _ request: SlotRequest, number: UInt64, spare: SlotID? = nil, directory: RuleDirectory?,
        table: borrowing SlotTable, now: ClockTime
    ) {
        guard callers.count < SlotBatcher.maximumCallers, queue.count < SlotBatcher.maximumQueued,
            waiting[request.id, default: []].count < SlotBatcher.maximumPerSlot
        else {
            return answer(number, .unavailable(.overloaded))
        }
        guard let directory else { return answer(number, .unavailable(.starting)) }
        var caller = Caller(number: number, request: request, arrived: now, deadline: now + SlotBatcher.logTimeout)
        switch request {
        case .take(let id, let rule, let key, let client, var wait):
            guard let concurrency = directory.concurrency(ofRule: rule) else {
                return answer(number, .refused(.noSlots))
            }
            let claim = SlotClaim(
                id: id, rule: rule, pool: directory.slots(ofRule: rule, key: key),
                client: (hash: directory.hash(of: client), weight: UInt8(concurrency.weight(of: client))),
                lease: concurrency.lease, origin: incarnation)
            if spare != nil, let kept = handOutSpare(for: claim, table: table, now: now) { return answer(number, kept) }
            guard hasRoom(forClaimOf: rule, in: table) else { return answer(number, .refused(.tooMany)) }
            if !mayWait(behind: table.usage(of: claim.pool).waiting) {
                wait = 0
                caller.request = .take(id, rule: rule, key: key, client: client, wait: 0)
            }
            caller.claim = claim
            if wait == 0, fullPools.contains(claim.pool), table.usage(of: claim.pool).waiting > 0,
                !table.isWithinShare(claim, of: concurrency.slots)
            {
                // Waiting callers come first. So a flood of requests for a full key stays out of the log.
                return answer(number, .refused(.full))
            }
            caller.deadline = now + max(wait, SlotBatcher.logTimeout)
            queue.append(.take(claim))
        case .renew(let id): queue.append(.renew(id))
        case .giveBack(let id):
            // This is also how an embedded client says that its caller is no longer waiting.
            if let claimant = claimant(of: id) { dismiss(claimant, .unknown) }
            queue.append(.giveBack(id))
            if let spare, waiting[id] == nil { keep(id, as: spare, directory: directory, table: table, now: now) }
        }
        callers[number] = caller
        waiting[request.id, default: []].append(number)
        look(after: caller, now: now)
    }

    /// Whether a new caller may wait for a key whose queue is this long. As the places run out, the keys with the
    /// longest queues lose first.
    private func mayWait(behind queued: Int) -> Bool { 4 * queued < SlotBatcher.maximumPatientCallers - callers.count }

    /// One busy rule must not fill the table for all others.
    private func hasRoom(forClaimOf rule: String, in table: borrowing SlotTable) -> Bool {
        table.count < SlotTable.maximumClaims - SlotBatcher.keptClaims
            || table.count(ofRule: rule) < SlotBatcher.fewClaims
    }

    /// Schedules a check of a caller at or before its deadline. Most callers have their answer by then, so the batcher
    /// need not remember them for their full wait.
    private mutating func look(after caller: Caller, now: ClockTime) {
        deadlines.insert(caller.number, at: min(caller.deadline, now + SlotBatcher.deadlineRetention))
    }

    /// Records that a caller is no longer waiting for the slot that it has asked for. It gets none.
    public mutating func withdraw(_ id: SlotID) {
        guard let caller = claimant(of: id) else { return }  // it has its answer
        dismiss(caller, .unknown)
        queue.append(.giveBack(id))
    }

    /// The answers since the last call.
    public mutating func takeAnswers() -> [(number: UInt64, answer: SlotAnswer)] {
        defer { answers = [] }
        return answers
    }

    /// Answers a request that cannot be handled yet.
    public mutating func refuse(_ number: UInt64, _ cause: Decision.Cause) { answer(number, .unavailable(cause)) }

    /// The keys that have gained a waiting caller since the last call.
    public mutating func takeWanted() -> [BucketID] {
        defer { wanted = [] }
        return wanted
    }

    private mutating func answer(_ number: UInt64, _ answer: SlotAnswer) { answers.append((number, answer)) }

    private mutating func forget(_ number: UInt64) -> Caller? {
        guard let caller = callers.removeValue(forKey: number) else { return nil }
        let id = caller.request.id
        waiting[id]?.removeAll { $0 == number }
        if waiting[id]?.isEmpty == true { waiting[id] = nil }
        return caller
    }

    private mutating func dismiss(_ caller: Caller, _ reply: SlotAnswer) {
        _ = forget(caller.number)
        answer(caller.number, reply)
    }

    /// The first caller that waits to get this slot.
    private func claimant(of id: SlotID) -> Caller? {
        waiting[id]?.lazy.compactMap { callers[$0] }.first { $0.claim != nil }
    }

    /// The first caller that waits for the answer to this request.
    private func caller(asking request: SlotRequest) -> Caller? {
        waiting[request.id]?.lazy.compactMap { callers[$0] }.first { $0.request == request }
    }

    // MARK: Spares

    /// Takes a slot for the next caller in place of one that is given back. It is never the last free one of its key,
    /// because a spare stays taken for a lease if this node dies.
    private mutating func keep(
        _ id: SlotID, as spare: SlotID, directory: RuleDirectory, table: SlotTable, now: ClockTime
    ) {
        guard let returned = table.claim(of: id), let slots = directory.concurrency(ofRule: returned.rule)?.slots,
            table.usage(of: returned.pool).held < slots,
            let claim = spares.replace(returned, by: spare, slots: slots, now: now)
        else { return }
        queue.append(.take(claim))
    }

    private mutating func handOutSpare(for claim: SlotClaim, table: SlotTable, now: ClockTime) -> SlotAnswer? {
        guard let spare = spares.take(for: claim, table: table, now: now), let grant = table.grant(of: spare.claim.id)
        else { return nil }
        let left = drift.shortest(spare.claim.lease) - drift.longest(max(0, now - spare.askedAt))
        return .granted(slot: grant.slot, generation: grant.generation, lease: left, id: spare.claim.id)
    }

    private mutating func giveBackUnwantedSpares(table: SlotTable, now: ClockTime) {
        guard !spares.isEmpty else { return }
        queue += spares.takeUnwanted(table: table, now: now).map { .giveBack($0) }
    }

    /// Gives back all slots that this node keeps, because the rules have changed or the node is about to stop.
    public mutating func giveBackSpares() { queue += spares.takeAll().map { .giveBack($0) } }

    // MARK: The log

    /// Handles what an entry has done. `batch` is the number of its batch if it comes from this process.
    public mutating func applied(
        _ events: [SlotEvent], batch: UInt64?, at index: UInt64, table: borrowing SlotTable, now: ClockTime
    ) {
        let own = inFlight.firstIndex { $0.number == batch }
        if let own { mark = max(mark ?? inFlight[own].since, inFlight.remove(at: own).since) }
        giveBackUnwantedSpares(table: table, now: now)
        for event in events {
            switch event {
            case .granted(let id):
                note(id, at: index, table: table, now: now)
                granted(id, table: table, now: now)
            case .queued(let id):
                if let pool = table.claim(of: id)?.pool { wanted.append(pool) }
                guard var caller = claimant(of: id), case .take(_, _, _, _, let wait) = caller.request
                else { continue }
                // A kept slot needs a commit to come back, which takes about as long as this one did.
                let commit = min(now - caller.arrived, SlotCache.time)
                caller.deadline = max(caller.arrived + wait, now + (SlotBatcher.returnTimeout + 2 * commit))
                callers[caller.number] = caller
                look(after: caller, now: now)
            case .renewed(let id):
                note(id, at: index, table: table, now: now)
                // Only this node's own batch answers its callers, and only the first copy of it.
                guard own != nil, let grant = table.grant(of: id), !grant.isOffer else { continue }
                // This node renews the slot of a claimant to accept it, or to know how long the lease lasts.
                if let caller = claimant(of: id) ?? caller(asking: .renew(id)) {
                    tell(caller, of: grant)
                }
            case .refused(let id, let refusal):
                if table.grant(of: id) == nil { leases[id] = nil }
                guard let caller = claimant(of: id), let claim = caller.claim else { continue }
                if refusal == .forgotten {
                    queue.append(.take(claim))
                } else {
                    dismiss(caller, .refused(refusal))
                    // The rule has fewer slots than when this one was granted.
                    if table.grant(of: id) != nil { queue.append(.giveBack(id)) }
                }
            case .ended(let id):
                leases[id] = nil
                guard own != nil, let caller = caller(asking: .giveBack(id)) else { continue }
                dismiss(caller, .givenBack)
            case .unknown(let id):
                guard own != nil else { continue }
                if let caller = caller(asking: .renew(id)) ?? caller(asking: .giveBack(id)) {
                    dismiss(caller, .unknown)
                } else if let claim = claimant(of: id)?.claim {
                    // The slot was lost before its caller heard of it.
                    queue.append(.take(claim))
                }
            }
        }
    }

    private mutating func note(_ id: SlotID, at index: UInt64, table: borrowing SlotTable, now: ClockTime) {
        guard let claim = table.claim(of: id) else { return }
        leases[id] = Lease(since: index, seenAt: now, duration: claim.lease)
    }

    private mutating func granted(_ id: SlotID, table: borrowing SlotTable, now: ClockTime) {
        // It may be free again by the end of the same entry.
        guard let claim = table.claim(of: id), let grant = table.grant(of: id), claim.origin == incarnation,
            !spares.contains(id)
        else {
            return
        }
        guard let caller = claimant(of: id) else {
            // The caller has given up in the meantime.
            queue.append(.giveBack(id))
            return
        }
        // The entry was committed after the mark. If that was long ago, renew the slot first. That also accepts
        // an offer.
        guard !grant.isOffer, let mark, now - mark < claim.lease / 4 else {
            // The caller now waits for the log, and no longer for a slot.
            callers[caller.number]?.deadline = max(caller.deadline, now + SlotBatcher.proposalTimeout)
            queue.append(.renew(id))
            return
        }
        tell(caller, of: grant)
    }

    /// Tells a caller that it has the slot, and for how long. The entry that started its lease was committed after
    /// ``mark``.
    private mutating func tell(_ caller: Caller, of grant: SlotTable.Grant) {
        guard let lease = leases[caller.request.id]?.duration, let mark else { return }
        _ = forget(caller.number)
        let delay = mark - caller.arrived
        let left = (delay < 0 ? -drift.longest(-delay) : drift.shortest(delay)) + drift.shortest(lease)
        answer(caller.number, .granted(slot: grant.slot, generation: grant.generation, lease: left))
    }

    /// Continues with a table that came from a snapshot. A snapshot does not say which operations it contains, so all
    /// callers ask again.
    public mutating func restored(_ table: borrowing SlotTable, now: ClockTime) {
        inFlight = []
        leases = [:]
        table.forEachGrant { leases[$0.id] = Lease(since: $1.since, seenAt: now, duration: $0.lease) }
        for number in callers.keys.sorted() {
            let caller = callers[number]!
            switch caller.request {
            case .take(let id, _, _, _, _):
                if table.grant(of: id) != nil {
                    queue.append(.renew(id))
                } else if table.claim(of: id) == nil, let claim = caller.claim {
                    queue.append(.take(claim))
                }
            case .renew(let id): queue.append(.renew(id))
            case .giveBack(let id): queue.append(.giveBack(id))
            }
        }
    }

    /// There is a new leader: proposals in flight are repeated with the next tick.
    public mutating func leaderChanged() {
        for i in inFlight.indices { inFlight[i].proposedAt = ClockTime(ns: .min / 2) }
    }

    /// The clock may have stopped or jumped. All leases start again, so that none ends too early.
    public mutating func distrustClock(now: ClockTime) {
        for id in leases.keys { leases[id]!.seenAt = now }
        mark = nil
        giveBackSpares()
    }

    // MARK: Time

    /// Times out callers whose deadline has passed.
    public mutating func tick(table: borrowing SlotTable, now: ClockTime) {
        ticks += 1
        if ticks % SlotBatcher.fullPoolTicks == 0 { fullPools = [] }
        giveBackUnwantedSpares(table: table, now: now)
        while let number = deadlines.takeDue(at: now) {
            guard let caller = callers[number] else { continue }  // it has its answer
            guard caller.deadline <= now else {
                look(after: caller, now: now)
                continue
            }
            _ = forget(number)
            guard let claim = caller.claim else {
                answer(number, .unavailable(.timeout))
                continue
            }
            let isQueued = table.claim(of: caller.request.id) != nil
            if isQueued { fullPools.insert(claim.pool) }
            answer(number, isQueued ? .refused(.full) : .unavailable(.timeout))
            queue.append(.giveBack(caller.request.id))
        }
    }

    /// Ends expired leases and the claims of dead processes. Only the leader calls it. `processes` has the incarnations
    /// of all live processes; nil if this leader does not know them all yet.
    public mutating func lead(processes: @autoclosure () -> Set<UInt64>?, table: borrowing SlotTable, now: ClockTime) {
        guard ticks % SlotBatcher.ticksBetweenLooks == 0 else { return }
        var over: [(SlotID, UInt64)] = []
        for (id, lease) in leases where now - lease.seenAt >= drift.longest(lease.duration) {
            over.append((id, lease.since))
        }
        over.sort { $0.0 < $1.0 }
        for (id, since) in over {
            queue.append(.expire(id, since: since))
            // The proposal may be lost. Then another one follows a second later.
            leases[id]!.seenAt = now + (1_000_000_000 - drift.longest(leases[id]!.duration))
        }
        guard let processes = processes() else { return }
        for origin in table.origins where !processes.contains(origin) { queue.append(.forget(origin: origin)) }
    }

    /// The batches to propose now, with their numbers.
    public mutating func flush(now: ClockTime) -> [(number: UInt64, operations: [SlotOperation])] {
        var proposals: [(number: UInt64, operations: [SlotOperation])] = []
        for i in inFlight.indices where now - inFlight[i].proposedAt > SlotBatcher.proposalTimeout {
            inFlight[i].proposedAt = now
            // The number stays the same, so the first copy that is applied counts.
            proposals.append((inFlight[i].number, inFlight[i].operations))
        }
        while !queue.isEmpty, inFlight.count < SlotBatcher.maximumBatches {
            let operations = Array(queue.prefix(SlotOperation.maximumPerEntry))
            queue.removeFirst(operations.count)
            inFlight.append(Batch(number: nextBatch, since: now, proposedAt: now, operations: operations))
            proposals.append((nextBatch, operations))
            nextBatch += 1
        }
        return proposals
    }
}
