import MillraceAccounts
public import MillraceBasics
public import MillraceClusterState
import MillraceHolders
public import MillraceLimiterCore

// What the owner proposes to the log: releases, and covers ahead of need, in one batch for all its ranges.

extension Owner {
    /// The messages and proposals that follow from a batch of events. `isTick` allows work that is not needed every
    /// time.
    public mutating func flush(state: borrowing ReplicatedState, now: ClockTime, isTick: Bool) -> (
        messages: [(to: NodeID, message: CoordinationMessage)], proposals: [Command]
    ) {
        if isTick {
            renew(state: state, now: now)
            convertOutdated(state: state, now: now)
            repeatLostProposals(state: state, now: now)
            giveUpWaiters(now: now)
            servePostponed(state: state, now: now)
            dueCovers.tick(now: now)
        }
        if isTick || moveSeen.index < state.latestMove { handOverRules(state: state, now: now) }
        if dueCovers.urgent != 0, mayPropose(isTick: isTick) { proposeCovers(state: state, now: now) }
        for (holder, conversation, batch) in conversations.takePending() {
            outbox.append((holder, .verdicts(conversation: conversation, batch)))
        }
        return (outbox.takeAll(), proposals.takeAll())
    }

    /// Marks the ranges that need a new cover. A range in use needs one when a quarter of its horizon has passed.
    ///
    /// An idle range with bounds ahead of its axis gets a cover once a minute, and when there are new processes. The
    /// fresh stamp keeps the next owner's axis from falling far back.
    private mutating func renew(state: borrowing ReplicatedState, now: ClockTime) {
        let oldestStamp = mayHaveNewPeers ? Anchors.maximumLag : 60_000_000_000
        mayHaveNewPeers = false
        for range in RangeMask(served) {
            let axis = tenures[range].axis(at: now)
            renew(range, left: parameters.horizon / 4 * 3, state: state, axis: axis)
            if axis - state.stamp(of: range) > oldestStamp, state[range].bounds.highest > axis {
                needCover(range)
            }
            if holdsMuchPassed(range, state: state, axis: axis) { needCover(range) }
            tenures[range].expireReturns(axis: axis)
            let freed: [BucketID] = tenures[range].reviewActivities(log: state[range], axis: axis)
            if isTracing { returnedTo += freed }
            if tenures[range].proposed.hasPending { dueCovers.needLater(range) }
        }
    }

    /// Whether the log keeps many bounds that the axis has passed. They take memory, and only a cover drops them.
    private func holdsMuchPassed(_ range: RangeID, state: borrowing ReplicatedState, axis: AxisTime) -> Bool {
        state[range].bounds.lowest < axis - parameters.margin && state[range].dropsBounds(at: axis, in: range)
            && state[range].bounds.count > min(Command.maximumBounds, state.maximumKeys / RangeID.count / 4)
    }

    /// An outgoing batch also carries the non-urgent bounds, and the ranges that would soon need their own batch. The
    /// cost is per batch, because every node writes and syncs each one.
    private mutating func piggyback(state: borrowing ReplicatedState, now: ClockTime) {
        dueCovers.beginBatch()
        for range in RangeMask(served & ~dueCovers.urgent) {
            renew(range, left: parameters.horizon / 8 * 7, state: state, axis: tenures[range].axis(at: now))
        }
    }

    /// Requests a new cover for a range in use if less than `left` of its horizon remains.
    private mutating func renew(_ range: RangeID, left: Int64, state: borrowing ReplicatedState, axis: AxisTime) {
        guard tenures[range].wasUsed, axis > state.horizon(of: range) - left else { return }
        needCover(range)
        tenures[range].wasUsed = false
    }

    /// Whether a batch may leave now. Between ticks, bounds wait for the batch in flight unless many requests need
    /// them. So batches grow with the load.
    private func mayPropose(isTick: Bool) -> Bool {
        guard batches.inFlight.count < CoverBatches.maximumCount else { return false }
        return batches.inFlight.isEmpty || isTick
            || waitingCount >= GroupCommit.largeBatch
                && RangeMask(dueCovers.urgent).reduce(0) { $0 + tenures[$1].proposed.pendingCount }
                    >= GroupCommit.largeBatch
    }

    private mutating func proposeCovers(state: borrowing ReplicatedState, now: ClockTime) {
        piggyback(state: state, now: now)
        var covers: [Cover] = []
        covers.reserveCapacity(dueCovers.urgent.nonzeroBitCount)
        var room = maximumBounds
        var (bounds, ends): ([Bound], [Int]) = ([], [])
        bounds.reserveCapacity(
            min(room, RangeMask(dueCovers.urgent).reduce(0) { $0 + tenures[$1].proposed.pendingCount }))
        ends.reserveCapacity(dueCovers.urgent.nonzeroBitCount)
        // If there is no room for all, the ranges take turns.
        for range in dueCovers.inTurn {
            let epoch = tenures[range].epoch
            // One cover in flight is enough if there are no new bounds.
            if !tenures[range].proposed.hasPending, batches.hasCover(of: range, epoch: epoch) {
                dueCovers.covered(range)
                continue
            }
            let taken = min(room, tenures[range].proposed.pendingCount)
            if taken > 0 { dueCovers.hadTurn(range) }
            guard taken > 0 || !tenures[range].proposed.hasPending else { continue }
            let axis = tenures[range].axis(at: now)
            covers.append(
                Cover(
                    range: range, epoch: epoch, stamp: axis, horizon: axis + parameters.horizon,
                    bounds: [],
                    firstBound: tenures[range].proposed.firstPending))
            if !tenures[range].isCovered {
                covers[covers.count - 1].axisLag = brackets.axisLag(of: range, axis: axis, now: now, drift: drift)
            }
            covers[covers.count - 1].queues = tenures[range].proposed.take(taken, into: &bounds)
            ends.append(bounds.count)
            count { $0.boundsProposed += UInt64(taken) }
            room -= taken
            guard !tenures[range].proposed.hasPending else { continue }
            dueCovers.covered(range)
            covers[covers.count - 1].followed = followed(in: range, state: state)
        }
        guard !covers.isEmpty else { return }
        covers.share(bounds, ends: ends)
        propose(covers, now: now)
    }

    private mutating func propose(_ covers: [Cover], now: ClockTime) {
        let number: UInt64 = batches.add(covers, now: now)
        proposals.append(.covers(covers, RequestID(incarnation: processID.incarnation, number: number)))
        count { $0.coverBatches += 1 }
    }

    mutating func batchApplied(_ number: UInt64, state: borrowing ReplicatedState, now: ClockTime) {
        // Expected: it may have been proposed twice.
        guard let at = batches.inFlight.firstIndex(where: { $0.number == number }) else { return }
        // Earlier batches that this one has overtaken are probably lost. Repeat them, since the log takes bounds in
        // order.
        for i in 0..<at where batches.inFlight[i].proposedAt <= batches.inFlight[at].proposedAt {
            repeatBatch(at: i, now: now)
        }
        if batches.inFlight[at].covers.contains(where: { lacksBounds(of: $0, state: state) }) {
            repeatBatch(at: at, now: now)
        } else {
            batches.applied(at: at, now: now)
        }
        dropEmptyBatches()
    }

    /// Forgets the batches whose tenures have all ended.
    private mutating func dropEmptyBatches() { batches.keep { !$0.covers.isEmpty } }

    private func isOfTenure(_ cover: Cover) -> Bool {
        tenures[cover.range].phase == .serving && tenures[cover.range].epoch == cover.epoch
    }

    /// Whether the log still has to take the bounds of a cover, which it does only in their order.
    private func lacksBounds(of cover: Cover, state: borrowing ReplicatedState) -> Bool {
        isOfTenure(cover) && !cover.bounds.isEmpty
            && state[cover.range].appliedBounds <= cover.firstBound
    }

    /// Proposes again whatever a snapshot lacks, since it does not say which proposals it contains. Otherwise a node
    /// that gets several snapshots in a row would keep waiting for proposals that were applied long ago.
    mutating func askForMissing(state: borrowing ReplicatedState) {
        for cover in batches.inFlight.flatMap(\.covers) where isOfTenure(cover) {
            let isThere = tenures[cover.range].isCovered && state.horizon(of: cover.range) >= cover.horizon
            if !isThere { needCover(cover.range) }
        }
        let needed: [UInt64] = batches.inFlight.filter { $0.covers.contains { lacksBounds(of: $0, state: state) } }.map(
            \.number)
        batches.keep { needed.contains($0.number) }
        batches.repeatSoon()
    }

    /// There is a new leader: proposals in flight are repeated with the next tick.
    public mutating func leaderChanged() {
        batches.repeatSoon()
        releases.repeatSoon()
    }

    /// Repeats proposals that may have been lost with their leader. The log takes the bounds of a cover only once, so
    /// proposing it twice is harmless.
    private mutating func repeatLostProposals(state: borrowing ReplicatedState, now: ClockTime) {
        let timeout: Int64 = batches.timeout
        for i in batches.inFlight.indices where now - batches.inFlight[i].proposedAt > timeout {
            repeatBatch(at: i, now: now)
        }
        dropEmptyBatches()
        proposals += releases.takeOverdue(after: timeout, state: state, now: now).map { .release($0) }
    }

    /// Proposes the same bounds with fresh stamps, for those tenures that still exist.
    private mutating func repeatBatch(at i: Int, now: ClockTime) {
        var covers: [Cover] = []
        for var cover in batches.inFlight[i].covers where isOfTenure(cover) {
            cover.stamp = tenures[cover.range].axis(at: now)
            cover.horizon = cover.stamp + parameters.horizon
            covers.append(cover)
        }
        batches.repeated(at: i, with: covers, now: now)
        guard !covers.isEmpty else { return }
        // The number stays the same, so the first copy that is applied counts. Otherwise a log that is slower than the
        // timeout would never seem to answer.
        proposals.append(
            .covers(covers, RequestID(incarnation: processID.incarnation, number: batches.inFlight[i].number)))
    }

    private mutating func giveUpWaiters(now: ClockTime) {
        guard waitingCount > 0 else { return }
        for range in RangeMask(served) where !tenures[range].waiting.isEmpty {
            let late = tenures[range].waiting.filter { now - $0.since > CoverBatches.logTimeout }
            guard !late.isEmpty else { continue }
            tenures[range].waiting.removeAll { now - $0.since > CoverBatches.logTimeout }
            waitingCount -= late.count
            for waiter in late { dismiss(waiter, .unknown, in: range, now: now) }
        }
    }

    // MARK: Planned handover

    /// Notes that this node has given up turns because it stops. Their callers will repeat their calls at other nodes.
    /// Ranges with turns are released a little later, since only this tenure knows the turns' times exactly.
    package mutating func expectRepeats(now: ClockTime) { releases.expectRepeats(now: now) }

    /// Stops granting in a range for good, and proposes its exact state. Returns false if this process does not serve
    /// the range, if too much is in flight, or if it awaits allowances or repeats. The leader will ask again.
    @discardableResult
    public mutating func release(_ range: RangeID, state: borrowing ReplicatedState, now: ClockTime) -> Bool {
        guard tenures[range].phase == .serving else { return false }
        let axis = tenures[range].axis(at: now)
        tenures[range].wantedAt = axis
        guard releases.mayBegin(hasTurns: !tenures[range].turns.isEmpty, now: now),
            !tenures[range].awaitsReturns(at: axis)
        else { return false }
        // A release has the exact bounds of all rules.
        (tenures[range].phase, tenures[range].movedUpTo) = (.releasing, state.applied)
        stopServing(range)
        let tats: [Bound] = tenures[range].exactState(log: state[range], axis: axis)
        let count = max(1, (tats.count + maximumBounds - 1) / maximumBounds)
        var chunks = (0..<count).map { k in
            ReleaseChunk(
                range: range, epoch: tenures[range].epoch, chunk: (UInt32(k), of: UInt32(count)), stamp: axis,
                tats: Array(tats.dropFirst(k * maximumBounds).prefix(maximumBounds)),
                floors: [])
        }
        chunks[count - 1].handover = tenures[range].handover(axis: axis)
        chunks[count - 1].handover!.followed = followed(in: range, state: state)
        tellAxis(of: range, state: state, now: now)
        for waiter in tenures[range].waiting {
            // A return that is done can be confirmed: the release has the lowered `tat`.
            let verdict = waiter.isReturned ? waiter.confirmation(at: axis) : Verdict(.notOwner, for: waiter.group)
            give(verdict, to: waiter.conversation)
        }
        waitingCount -= tenures[range].waiting.count
        tenures[range].waiting = []
        releases.begin(chunks, of: range, now: now)
        proposals += chunks.map { .release($0) }
        return true
    }
}
