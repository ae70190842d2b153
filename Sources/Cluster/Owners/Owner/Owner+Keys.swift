import MillraceAccounts
import MillraceBasics
public import MillraceClusterState
import MillraceHolders
public import MillraceLimiterCore

// Finds the record of a key, and keeps the records at the rates that the rules have now.

extension Owner {
    /// How many cells and keys a tick looks at after the rules have changed.
    private static let searchSteps = 1 << 17
    private static let conversionSteps = 4_096
    /// The number of ``replanned`` keys that are always kept for a range.
    private static let replannedKeys: Int = 512

    /// A change of a key's plan. `plan` is set only if the stored plan was removed, and is the plan that replaces it.
    typealias PlanChange = (id: BucketID, plan: PlanID?, index: LogIndex)

    /// Takes the rules in force, after the entry that changed them.
    public mutating func follow(_ directory: RuleDirectory) {
        rules.follow(directory)
        unsearched = served
        if unsearched == 0 { rules.forgetNewRates() }
    }

    /// Lets a key's usage drain at the rate of the plan that it has from now on.
    package mutating func follow(
        _ plan: PlanID?, of id: BucketID, in range: RangeID, state: borrowing ReplicatedState, now: ClockTime
    ) {
        guard isServing(range) else {
            if replanned[range.index].count == 2 * Owner.replannedKeys {
                replanned[range.index].removeFirst(Owner.replannedKeys)
            }
            let isRemoval: Bool = state.accounts.storedPlan(of: id) == nil
            return replanned[range.index].append((id, isRemoval ? plan : nil, state.applied))
        }
        tenures[range].putRateInForce(
            of: id, plan: plan, by: rules, log: state[range], axis: tenures[range].axis(at: now))
        noteConversions(in: range)
    }

    /// Applies the changes of plans that the last owner may have missed. They come before all requests of this tenure.
    private mutating func followMissedPlans(in range: RangeID, state: borrowing ReplicatedState, axis: AxisTime) {
        for (id, plan, index) in replanned[range.index].takeAll() {
            // A removal that an owner has seen is not applied again: later requests may have named other plans.
            let recent: PlanID? = index > state[range].followed ? plan : nil
            tenures[range].putRateInForce(
                of: id, plan: state.accounts.storedPlan(of: id) ?? recent, by: rules, log: state[range], axis: axis)
        }
        noteConversions(in: range)
    }

    /// The range's ``RangeState/followed``, once the log has all that its tenure has proposed.
    func followed(in range: RangeID, state: borrowing ReplicatedState) -> LogIndex {
        replanned[range.index].isEmpty ? movesFollowed(in: range, state: state) : 0
    }

    private mutating func noteConversions(in range: RangeID) {
        if tenures[range].proposed.hasPending { dueCovers.needLater(range) }
    }

    /// Whether the holder and this owner have the same version of the key's rule. If not, one of them lags behind the
    /// log, and the holder asks again in a moment. Serving both versions would convert the record back and forth.
    func isCurrent(_ named: NamedBucket, state: borrowing ReplicatedState) -> Bool {
        named.key.map { rules.isCurrent($0, applied: state.applied) } ?? false
    }

    /// Opens a bucket; nil if its holder has not named the key.
    mutating func open(
        _ named: NamedBucket, in range: RangeID, to intent: Tenure.Intent, state: borrowing ReplicatedState,
        axis: AxisTime
    ) -> Tenure.Opening? {
        guard let id = named.key?.id else { return nil }
        if !replanned[range.index].isEmpty { followMissedPlans(in: range, state: state, axis: axis) }
        let proposed = tenures[range].proposed.count
        var opening: Tenure.Opening = tenures[range].open(
            named, id: id, to: intent, budget: KeyBudget(state, keysInLog: keysInLog), log: state[range], axis: axis)
        if case .noRoom = opening, state.knowsCustomer(id) {
            opening = tenures[range].open(named, id: id, to: intent, budget: .unlimited, log: state[range], axis: axis)
        }
        if tenures[range].proposed.count > proposed { noteConversions(in: range) }
        return opening
    }

    /// Answers requests whose bucket could not be opened, or lets them wait until their rate can be put in force.
    mutating func turnAway(
        _ waiter: Tenure.Waiter, _ opening: Tenure.Opening?, in range: RangeID, now: ClockTime
    ) {
        let group = waiter.group
        let axis: AxisTime = tenures[range].axis(at: now)
        let look: Verdict
        switch opening {
        case .noRoom(let tat)? where group.time == 0 || group.purpose == .giveBack, .absent(let tat)?:
            look = Verdict(looking: group, at: axis, tat: tat)
        case .otherRate(let bucket)? where group.time == 0 && group.purpose != .reset:
            let tat: AxisTime = tenures[range].convertedTat(of: bucket, to: waiter.bucket.tag, axis: axis)
            look = Verdict(looking: group, at: axis, tat: tat)
        case .noRoom?:
            count { $0.refusedKeys += UInt64(group.count) }
            limitWithoutRoom = BudgetedLimit(key: waiter.bucket.key, terms: waiter.bucket.terms)
            return give(
                Verdict(noRoomFor: group, room: waiter.bucket.terms.room(for: group.priority)), to: waiter.conversation)
        case .otherRate?:
            enqueue(waiter, in: range, now: now)
            return
        case .open?, nil: return give(Verdict(.notOwner, for: group), to: waiter.conversation)
        }
        give(look, to: waiter.conversation)
    }

    /// Does a tick's part of converting the keys whose rules have changed.
    mutating func convertOutdated(state: borrowing ReplicatedState, now: ClockTime) {
        var (cells, steps) = (Owner.searchSteps, Owner.conversionSteps)
        for range in RangeMask(unsearched & served) where cells > 0 {
            unsearched &= ~range.bit
            cells -= tenures[range].findOutdated(in: range, by: rules, log: state[range])
            followMissedPlans(in: range, state: state, axis: tenures[range].axis(at: now))
            if !tenures[range].outdated.isEmpty { converting |= range.bit }
            if unsearched & served == 0 { rules.forgetNewRates() }
        }
        for range in RangeMask(converting & served) where steps > 0 {
            let axis = tenures[range].axis(at: now)
            steps -= tenures[range].convertOutdated(steps, by: rules, state.accounts, log: state[range], axis: axis)
            noteConversions(in: range)
            if tenures[range].outdated.isEmpty { converting &= ~range.bit }
        }
    }

    /// The ranges whose bounds in the log differ from those proposed, although none is pending or in flight.
    package func rangesWithLostBounds(state: borrowing ReplicatedState, at now: ClockTime) -> [RangeID] {
        var ranges: [RangeID] = []
        for range in RangeMask(served) where batches.inFlight.isEmpty {
            guard !tenures[range].proposed.hasPending else { continue }
            let axis: AxisTime = tenures[range].axis(at: now)
            var isLost: Bool = tenures[range].proposed.count != state[range].appliedBounds
            tenures[range].buckets.forEach { id, record in
                let logged: AxisTime = state[range].bounds[id]?.time ?? .never
                if max(record.proposed, axis) != max(logged, axis) { isLost = true }
            }
            if isLost { ranges.append(range) }
        }
        return ranges
    }

    /// What the owner knows of a bucket: its `tat` and how many holders share it.
    public func inspect(
        _ bucket: RequestedBucket, key: KeyIdentity?, state: borrowing ReplicatedState, at now: ClockTime
    ) -> (tat: AxisTime, axis: AxisTime, holders: Int)? {
        let (range, named) = (bucket.range, NamedBucket(id: bucket.id, key: key, terms: bucket.terms))
        guard tenures[range].phase == .serving, let id = named.key?.id else { return nil }
        let (axis, tag) = (tenures[range].axis(at: now), LimitTag(rule: key?.rule ?? 0, terms: bucket.terms))
        guard let at = tenures[range].buckets.find(id) else {
            guard let logged = tenures[range].loggedRecord(of: id, log: state[range], axis: axis) else { return nil }
            // An owner would add the margin, which is no usage.
            let tat: AxisTime = min(logged.record.tat, logged.record.proposed)
            return tat > axis ? (axis + logged.tag.convert(tat - axis, to: tag), axis, 0) : nil
        }
        let owned = OwnedBucket(id: id, terms: bucket.terms, record: tenures[range].buckets[at])
        let tat =
            tenures[range].tags[owned.record.tag].hasSameRate(as: tag)
            ? tenures[range].shownTat(of: owned, axis: axis)
            : tenures[range].convertedTat(of: owned, to: tag, axis: axis)
        return (tat, axis, tenures[range].shares.holders(of: id, now: now))
    }

    /// Whether this process owns a key, and the key's bucket is not full.
    public func hasUsage(of id: BucketID, in range: RangeID, state: borrowing ReplicatedState, at now: ClockTime)
        -> Bool
    {
        guard tenures[range].phase == .serving else { return false }
        let axis: AxisTime = tenures[range].axis(at: now)
        if let at = tenures[range].buckets.find(id) { return tenures[range].buckets[at].tat > axis }
        guard let logged = tenures[range].loggedRecord(of: id, log: state[range], axis: axis) else { return false }
        return min(logged.record.tat, logged.record.proposed) > axis
    }

    /// How much of its budget the fullest range of this process uses; 1 is all of it.
    public func budgetUsed(state: borrowing ReplicatedState) -> Double {
        let budget = KeyBudget(state, keysInLog: keysInLog)
        return RangeMask(served).reduce(0) { most, range in
            var use: KeyBudget.Use = tenures[range].memoryUse(log: state[range])
            // The count of an earlier tenure's keys is corrected only when room is short.
            use.keys = tenures[range].liveKeys(log: state[range])
            return max(most, budget.part(use))
        }
    }
}
