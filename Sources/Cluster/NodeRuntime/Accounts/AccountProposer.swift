import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceOwners
import Raft

/// Takes a node's operations on accounts to the log, whoever has asked for them (design, section 10).
///
/// Each operation gets exactly one outcome: at once, when its batch is applied, or when it is given up. The node
/// passes the outcome on to the operation's caller.
struct AccountProposer: ~Copyable {
    typealias Caller = AccountBatcher.Caller

    private(set) var batcher: AccountBatcher
    /// The tokens that the last process on this disk had yet to return. They go to the log first.
    private(set) var leftovers = LeftoverBatches()
    private var releases: HeldReleases
    private var bars = UndoBars()
    /// How many buckets the owners' keys leave room for in the log, and when that was worked out.
    private var bucketRoom: (count: Int, tick: UInt64) = (0, 0)

    init(process: NodeProcessID, timeouts: AccountBatcher.Timeouts) {
        batcher = AccountBatcher(process: process, timeouts: timeouts)
        releases = HeldReleases(timeouts: timeouts)
    }

    // MARK: Operations

    /// Takes an operation. Returns its outcome if that is known at once.
    @inline(__always)
    mutating func submit(
        _ asked: consuming AccountOperation, for caller: Caller, to replica: borrowing Replica,
        holder: borrowing Holder, owner: borrowing Owner, now: ClockTime
    ) -> AccountOutcome? {
        guard !replica.state.awaitsSwitch else { return AccountOutcome(.starting, of: asked) }
        switch consume asked {
        case .request(var request):
            Self.complete(&request, state: replica.state, holder: holder, owner: owner, now: now)
            var outcome: AccountOutcome? = batcher.submit(
                &request, for: caller, table: replica.state.accounts, context: context(of: replica), now: now)
            if outcome != nil { replica.state.accounts.addReservations(to: &outcome!, of: .request(request)) }
            return outcome
        case .call(var call):
            for i in call.permits.indices {
                Self.complete(&call.permits[i], state: replica.state, holder: holder, owner: owner, now: now)
            }
            var outcome: AccountOutcome? = batcher.submit(
                .call(call), for: caller, table: replica.state.accounts, context: context(of: replica), now: now)
            if outcome != nil { replica.state.accounts.addReservations(to: &outcome!, of: .call(call)) }
            return outcome
        case let other:
            return batcher.submit(
                other, for: caller, table: replica.state.accounts, context: context(of: replica), now: now)
        }
    }

    /// See ``Holder/rateAlone(for:by:now:)``.
    mutating func rateAlone(
        for request: PendingRequest, of holder: inout Holder, from replica: borrowing Replica, now: ClockTime
    ) -> RequestedBucket? {
        let context: AccountBatcher.Context = context(of: replica)
        return holder.rateAlone(
            for: request, by: { batcher.answer(&$0, from: replica.state.accounts, context: context, now: now) },
            now: now
        )
    }

    /// See ``Holder/submit(direct:sink:store:now:replica:)``.
    mutating func submit(
        direct request: PendingRequest, sink: Int, to holder: inout Holder, from replica: borrowing Replica,
        store: some AllowanceStore, now: ClockTime
    ) {
        holder.submit(direct: request, sink: sink, store: store, now: now) {
            batcher.answer(&$0, from: replica.state.accounts, context: context(of: replica), now: now)
        }
    }

    /// Lets the holder work on its accounts, with the answers that the replica can give.
    mutating func serve(
        _ holder: inout Holder, from replica: borrowing Replica, store: some AllowanceStore, now: ClockTime
    ) {
        while let (bucket, key) = holder.nextSharedKey {
            holder.decideByShare(knowing: replica.look(at: bucket, key: key, in: holder.directory, now: now), now: now)
        }
        guard holder.hasAccountWork else { return }
        let context: AccountBatcher.Context = context(of: replica)
        holder.serveAccounts(store: store, now: now) {
            batcher.answer(&$0, from: replica.state.accounts, context: context, now: now)
        }
    }

    // MARK: Batches

    /// Proposes the batches that are due. Returns whether there were any.
    mutating func propose(to replica: inout Replica, isTick: Bool, now: ClockTime) -> Bool {
        guard !replica.state.awaitsSwitch else { return false }
        var batches: [AccountBatch] =
            if leftovers.remain(beside: replica.state.accounts) {
                replica.raft.leader != nil ? leftovers.flush(now: now) : []
            } else {
                batcher.flush(applied: replica.state.applied, now: now, isTick: isTick)
            }
        guard !batches.isEmpty else { return false }
        // A batch that is not appended is lost. The batcher repeats it later.
        replica.propose(&batches, now: now)
        return true
    }

    /// Lets a leader keep the cluster's clock running, with an empty batch if need be. Call it at each of its ticks.
    mutating func keepClockRunning(in replica: borrowing Replica, now: ClockTime) {
        if replica.state.awaitsBatch { batcher.needsBatch = true }
        if replica.ticks % 8 == 0, replica.clock.needsBatch(after: replica.state, voters: replica.raft.voters, now: now)
        {
            batcher.needsBatch = true
        }
    }

    /// Repeats a batch of this process if it has come to the log after its deadline, and so has not counted.
    mutating func repeatIfLate(_ batch: AccountBatch, in replica: borrowing Replica) {
        guard batch.proposer == replica.processID, let deadline = batch.deadline,
            deadline < replica.state.accounts.clock.steady
        else { return }
        batcher.repeatBatch(batch.number)
    }

    /// Takes a batch that has counted. Returns who waits for each outcome; nobody if another process has proposed it.
    mutating func applied(
        _ batch: AccountBatch, outcomes: [AccountOutcome], in replica: borrowing Replica, now: ClockTime
    ) -> [Caller] {
        guard batch.proposer == replica.processID else { return [] }
        return batcher.applied(batch.number, outcomes: outcomes, clock: replica.state.accounts.clock, now: now)
    }

    /// Gives up the operations that have waited too long for a batch.
    mutating func expire(now: ClockTime) -> [(caller: Caller, outcome: AccountOutcome)] { batcher.expire(now: now) }

    /// Gives up the operations whose outcomes a snapshot has hidden.
    mutating func restored(_ table: borrowing AccountTable) -> [(caller: Caller, outcome: AccountOutcome)] {
        batcher.restored(table)
    }

    /// The batches in flight may have been lost with the last leader.
    mutating func leaderChanged() { batcher.repeatBatches() }

    mutating func distrustClock() { batcher.distrustClock() }

    /// Takes over the batches that the last process has left.
    mutating func resume(leftovers batches: [AccountBatch]) { leftovers = LeftoverBatches(batches) }

    // MARK: Memory

    /// What the accounts may take.
    func room(in state: borrowing ReplicatedState) -> AccountBudget.Amounts {
        AccountBudget.Amounts(keyMemory: state.maximumKeys * NodeConfiguration.bytesPerKey, buckets: bucketRoom.count)
    }

    /// Divides the budget for live keys between the owners and the log.
    mutating func shareBudget(with owner: inout Owner, in replica: borrowing Replica) {
        bucketRoom = (owner.shareBudget(with: replica.state), replica.ticks)
    }

    /// Takes automatic ids that their callers no longer need.
    mutating func release(_ ids: [IdempotencyKey], now: ClockTime) { releases.add(ids, now: now) }

    /// Takes an undo of this node that has found no call.
    mutating func noteBar(of undo: Undo) { bars.add(undo) }

    /// Shares the budget again if that is due. Returns the operations that make room: releases, and a leader's.
    mutating func tick(_ replica: borrowing Replica, owner: inout Owner, now: ClockTime) -> [AccountOperation] {
        if replica.ticks >= bucketRoom.tick + 25 { shareBudget(with: &owner, in: replica) }
        let ids: Int = room(in: replica.state).ids
        let due: [AccountOperation] = releases.takeDue(room: ids, now: now) + bars.takeDue(room: ids)
        guard replica.ticks % 100 == 0, replica.raft.role == .leader else { return due }
        return due + replica.state.accounts.makingRoom(in: room(in: replica.state))
    }

    /// A limit for which a new key was refused since the last call.
    mutating func takeLimitWithoutRoom() -> BudgetedLimit? { batcher.limitWithoutRoom.take() }

    func figures(of replica: borrowing Replica) -> AccountFigures {
        let (counters, blocks, plans) = replica.state.accounts.counts
        let clock: ClusterClock? = replica.clock.lastReading.flatMap {
            batcher.clock(of: replica.state.accounts, now: $0.readAt)
        }
        let budget: AccountBudget = replica.state.accounts.budget(of: room(in: replica.state))
        return AccountFigures(
            counters: counters, blocks: blocks, plans: plans, names: replica.state.accounts.nameCount,
            ids: budget.used.ids, budget: budget.room.places, places: budget.used.places,
            idsKeptFor: replica.state.accounts.shortenedLifeOfIDs,
            areIdsNearlyFull: replica.state.accounts.areIDsNearlyFull(in: budget),
            notices: replica.state.accounts.noticeCount,
            expiredReservations: replica.state.accounts.holds.expiredCount, refusedIds: batcher.refusedIDs,
            refusedKeys: batcher.refusedKeys,
            clockAhead: replica.clock.lastReading.map { max(0, (clock ?? replica.state.accounts.clock).time - $0.wall) }
                ?? 0,
            clockOffset: replica.state.accounts.clock.offset)
    }

    // MARK: Helpers

    private func context(of replica: borrowing Replica) -> AccountBatcher.Context {
        AccountBatcher.Context(
            room: room(in: replica.state), drift: replica.state.parameters.drift, isCurrent: replica.isCurrent)
    }

    /// Brings a request up to date with what this node has applied.
    @inline(__always)
    private static func complete(
        _ request: inout AccountRequest, state: borrowing ReplicatedState, holder: borrowing Holder,
        owner: borrowing Owner, now: ClockTime
    ) {
        state.withhold(credentialOf: &request)
        if request.terms != nil { addInheritance(to: &request, state: state, holder: holder, owner: owner, now: now) }
    }

    /// Fills in ``CallTerms/inherited`` of a request that has terms (design, "The move").
    private static func addInheritance(
        to request: inout AccountRequest, state: borrowing ReplicatedState, holder: borrowing Holder,
        owner: borrowing Owner, now: ClockTime
    ) {
        request.terms!.inherited = 0
        guard let rule = request.limits.rule, state.accounts.mayInherit(rule), let directory = holder.directory,
            let place = directory.ruleHashes.firstIndex(of: rule)
        else { return }
        // A request without its key's name must wait until no key can have such usage.
        guard let key = request.key, (state.accounts.homes[rule]?.awaited ?? .max) & request.terms!.range.bit == 0
        else {
            request.terms!.inherited = nil
            return
        }
        var requested: PlanID = .none
        switch request.limits {
        case .rule(_, let plan), .rateOfPlan(_, let plan): requested = plan
        case .window, .windowInRule, .ownRate: return
        }
        let policy: AccountPolicy = directory.policies[place]
        let plan: PlanID = state.accounts.tier(of: request.account, in: policy, requested: requested).id
        let bucket: RequestedBucket = directory.rate(ofRule: place, tier: policy.index(of: plan) ?? 0, key: key.array)
        let axis: AxisTime = owner.leastAxis(of: bucket.range, state: state, now: now)
        request.terms!.inherited = state.usageWithoutBound(
            of: bucket, predecessors: directory.predecessors(of: bucket, key: key.array, axis: axis), axis: axis)
    }
}
