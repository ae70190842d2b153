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
            flushDeferred(now: now)
        }
        if isTick || moveSeen.index < state.latestMove { handOverRules(state: state, now: now) }
        if dirtyRanges != 0, mayPropose(isTick: isTick) { proposeCovers(state: state, now: now) }
        for (holder, conversation, batch) in conversations.takePending() {
            outbox.append((holder, .verdicts(conversation: conversation, batch)))
        }
        return (outbox.takeAll(), proposals.takeAll())
    }

    /// Marks the ranges whose horizon needs renewing. A range in use is renewed when a quarter of its horizon has
    /// passed. A range with bounds ahead of its axis is renewed once a minute, and for new processes, so that the next
    /// owner's axis does not fall far back. All ranges are renewed that often while a rule's next change depends on it.
    private mutating func renew(state: borrowing ReplicatedState, now: ClockTime) {
        let needsStamps = state.needsStamps
        let oldestStamp = mayHaveNewPeers ? Anchors.maximumLag : 60_000_000_000
        mayHaveNewPeers = false
        for range in RangeMask(served) {
            let axis = tenures[range].axis(at: now)
            renew(range, left: parameters.horizon / 4 * 3, state: state, axis: axis)
            if axis - state.stamp(of: range) > oldestStamp, needsStamps || state[range].bounds.highest > axis {
                needCover(range)
            }
            if holdsMuchPassed(range, state: state, axis: axis) { needCover(range) }
            // The next tenure has the new format, and a release costs nothing.
            if tenures[range].isLegacy, state.format >= .keys, release(range, state: state, now: now) { continue }
            tenures[range].expireReturns(axis: axis)
            let freed: [BucketID] = tenures[range].reviewActivities(log: state[range], axis: axis)
            if isTracing { returnedTo += freed }
            if !tenures[range].pendingBounds.isEmpty { deferredRanges |= range.bit }
        }
    }

    /// Whether keys that have refilled may take places that new keys will need, or much memory. Only a cover drops
    /// their bounds.
    private func holdsMuchPassed(_ range: RangeID, state: borrowing ReplicatedState, axis: AxisTime) -> Bool {
        state[range].bounds.lowest < axis - parameters.margin && state[range].dropsBounds(at: axis, in: range)
            && state[range].bounds.count > min(Command.maximumBounds, state.maximumKeys / RangeID.count / 4)
    }

    /// Lets bounds that are not urgent wait for a batch, but not for long.
    private mutating func flushDeferred(now: ClockTime) {
        let since = deferredSince ?? now
        deferredSince = deferredRanges == 0 ? nil : since
        if now - since >= Owner.batchingTime { dirtyRanges |= deferredRanges }
    }

    /// An outgoing batch also carries the non-urgent bounds, and the ranges that would soon need their own batch. The
    /// cost is per batch, because every node writes and syncs each one.
    private mutating func piggyback(state: borrowing ReplicatedState, now: ClockTime) {
        dirtyRanges |= deferredRanges
        deferredRanges = 0
        deferredSince = nil
        for range in RangeMask(served & ~dirtyRanges) {
            renew(range, left: parameters.horizon / 8 * 7, state: state, axis: tenures[range].axis(at: now))
        }
    }

    /// Requests a new cover for a range in use if less than `left` of its horizon remains.
    private mutating func renew(_ range: RangeID, left: Int64, state: borrowing ReplicatedState, axis: AxisTime) {
        guard tenures[range].wasUsed, axis > state.horizon(of: range) - left else { return }
        needCover(range)
        tenures[range].wasUsed = false
    }

    /// Between ticks, bounds wait for the batch in flight unless many requests need them. So batches grow with the
    /// load.
    private func mayPropose(isTick: Bool) -> Bool {
        guard inFlight.count < Owner.maximumBatches else { return false }
        return inFlight.isEmpty || isTick
            || waitingCount >= GroupCommit.largeBatch
                && RangeMask(dirtyRanges).reduce(0) { $0 + tenures[$1].pendingBounds.count } >= GroupCommit.largeBatch
    }

    private mutating func proposeCovers(state: borrowing ReplicatedState, now: ClockTime) {
        piggyback(state: state, now: now)
        var covers: [Cover] = []
        covers.reserveCapacity(dirtyRanges.nonzeroBitCount)
        var room = maximumBounds
        var (bounds, ends): ([Bound], [Int]) = ([], [])
        bounds.reserveCapacity(min(room, RangeMask(dirtyRanges).reduce(0) { $0 + tenures[$1].pendingBounds.count }))
        ends.reserveCapacity(dirtyRanges.nonzeroBitCount)
        // If there is no room for all, the ranges take turns.
        for range in RangeMask(dirtyRanges, from: nextRange) {
            let epoch = tenures[range].epoch
            // One cover in flight is enough if there are no new bounds.
            if tenures[range].pendingBounds.isEmpty,
                inFlight.contains(where: { $0.covers.contains { $0.range == range && $0.epoch == epoch } })
            {
                dirtyRanges &= ~range.bit
                continue
            }
            let taken = min(room, tenures[range].pendingBounds.count)
            if taken > 0 { nextRange = RangeID((range.index + 1) % RangeID.count) }
            guard taken > 0 || tenures[range].pendingBounds.isEmpty else { continue }
            let axis = tenures[range].axis(at: now)
            covers.append(
                Cover(
                    range: range, epoch: epoch, stamp: axis, horizon: axis + parameters.horizon,
                    bounds: [],
                    firstBound: tenures[range].isLegacy
                        ? 0 : tenures[range].proposedBounds - UInt64(tenures[range].pendingBounds.count)))
            if !tenures[range].isCovered {
                covers[covers.count - 1].axisLag = brackets.axisLag(of: range, axis: axis, now: now, drift: drift)
            }
            if !tenures[range].pendingQueues.isEmpty {
                let end: UInt64 = covers[covers.count - 1].firstBound + UInt64(taken)
                covers[covers.count - 1].queues = tenures[range].pendingQueues.take(before: end)
            }
            bounds += tenures[range].pendingBounds.prefix(taken)
            ends.append(bounds.count)
            tenures[range].pendingBounds.removeFirst(taken)
            count { $0.boundsProposed += UInt64(taken) }
            room -= taken
            guard tenures[range].pendingBounds.isEmpty else { continue }
            dirtyRanges &= ~range.bit
            covers[covers.count - 1].followed = followed(in: range, state: state)
        }
        guard !covers.isEmpty else { return }
        covers.share(bounds, ends: ends)
        propose(covers, now: now)
    }

    private mutating func propose(_ covers: [Cover], now: ClockTime) {
        if stalledSince == nil { stalledSince = now }
        inFlight.append(CoverBatch(number: nextBatch, since: now, proposedAt: now, covers: covers))
        proposals.append(.covers(covers, RequestID(incarnation: processID.incarnation, number: nextBatch)))
        nextBatch += 1
        count { $0.coverBatches += 1 }
    }

    mutating func batchApplied(_ number: UInt64, state: borrowing ReplicatedState, now: ClockTime) {
        guard let at = inFlight.firstIndex(where: { $0.number == number }) else { return }  // it was proposed twice
        // The batches that it has overtaken are probably lost, and later bounds wait for theirs.
        for i in 0..<at where inFlight[i].proposedAt <= inFlight[at].proposedAt { repeatBatch(at: i, now: now) }
        if inFlight[at].covers.contains(where: { lacksBounds(of: $0, state: state) }) {
            repeatBatch(at: at, now: now)
        } else {
            commitTime = max(min(now - inFlight[at].since, Owner.maximumCommitTime), commitTime - commitTime / 16)
            inFlight.remove(at: at)
            stalledSince = now
        }
        dropEmptyBatches()
    }

    /// Forgets the batches whose tenures have all ended.
    private mutating func dropEmptyBatches() {
        inFlight.removeAll { $0.covers.isEmpty }
        if inFlight.isEmpty { stalledSince = nil }
    }

    private func isOfTenure(_ cover: Cover) -> Bool {
        tenures[cover.range].phase == .serving && tenures[cover.range].epoch == cover.epoch
    }

    /// Whether the log still has to take the bounds of a cover, which it does only in their order.
    private func lacksBounds(of cover: Cover, state: borrowing ReplicatedState) -> Bool {
        isOfTenure(cover) && !tenures[cover.range].isLegacy && !cover.bounds.isEmpty
            && state[cover.range].appliedBounds <= cover.firstBound
    }

    /// Proposes again whatever a snapshot lacks, since it does not say which proposals it contains. Otherwise a node
    /// that gets several snapshots in a row would keep waiting for proposals that were applied long ago.
    mutating func askForMissing(state: borrowing ReplicatedState) {
        for cover in inFlight.flatMap(\.covers) where isOfTenure(cover) {
            let isThere = tenures[cover.range].isCovered && state.horizon(of: cover.range) >= cover.horizon
            if !isThere { needCover(cover.range) }
            guard tenures[cover.range].isLegacy else { continue }
            let stamp = state.stamp(of: cover.range)
            let missing = cover.bounds.filter { $0.time > stamp && state.bound(of: $0.id, in: cover.range) < $0.time }
            tenures[cover.range].pendingBounds += missing
            if !missing.isEmpty { needCover(cover.range) }
        }
        inFlight = inFlight.filter { $0.covers.contains { lacksBounds(of: $0, state: state) } }
        for i in inFlight.indices { inFlight[i].proposedAt = ClockTime(ns: -Owner.maximumProposalTimeout) }
        if inFlight.isEmpty { stalledSince = nil }
    }

    /// There is a new leader: proposals in flight are repeated with the next tick.
    public mutating func leaderChanged() {
        for i in inFlight.indices { inFlight[i].proposedAt = ClockTime(ns: -Owner.maximumProposalTimeout) }
        for range in releases.keys { releases[range]!.proposedAt = ClockTime(ns: -Owner.maximumProposalTimeout) }
    }

    /// Repeats proposals that may have been lost with their leader. The log takes the bounds of a cover only once, so
    /// proposing it twice is harmless.
    private mutating func repeatLostProposals(state: borrowing ReplicatedState, now: ClockTime) {
        let timeout = min(max(Owner.proposalTimeout, 4 * commitTime), Owner.maximumProposalTimeout)
        for i in inFlight.indices where now - inFlight[i].proposedAt > timeout { repeatBatch(at: i, now: now) }
        dropEmptyBatches()
        guard !releases.isEmpty else { return }
        for range in releases.keys.sorted() where now - releases[range]!.proposedAt >= timeout {
            releases[range]!.proposedAt = now
            let known = state.releasedParts(of: range)
            for chunk in releases[range]!.chunks where !known.contains(chunk.chunk) {
                proposals.append(.release(chunk))
            }
        }
    }

    /// Proposes the same bounds with fresh stamps, for those tenures that still exist.
    private mutating func repeatBatch(at i: Int, now: ClockTime) {
        var covers: [Cover] = []
        for var cover in inFlight[i].covers where isOfTenure(cover) {
            cover.stamp = tenures[cover.range].axis(at: now)
            cover.horizon = cover.stamp + parameters.horizon
            covers.append(cover)
        }
        (inFlight[i].covers, inFlight[i].proposedAt) = (covers, now)
        guard !covers.isEmpty else { return }
        // The number stays the same, so the first copy that is applied counts. Otherwise a log that is slower than the
        // timeout would never seem to answer.
        proposals.append(.covers(covers, RequestID(incarnation: processID.incarnation, number: inFlight[i].number)))
    }

    private mutating func giveUpWaiters(now: ClockTime) {
        guard waitingCount > 0 else { return }
        for range in RangeMask(served) where !tenures[range].waiting.isEmpty {
            let late = tenures[range].waiting.filter { now - $0.since > Owner.logTimeout }
            guard !late.isEmpty else { continue }
            tenures[range].waiting.removeAll { now - $0.since > Owner.logTimeout }
            waitingCount -= late.count
            for waiter in late { dismiss(waiter, .unknown, in: range, now: now) }
        }
    }

    /// Whether this owner has lost touch with the log: none of its proposals has been applied for a long time.
    func hasLostTheLog(at now: ClockTime) -> Bool {
        guard let stalledSince else { return false }
        return now - stalledSince > Owner.logTimeout
    }

    // MARK: Planned handover

    /// The number of buckets in the releases in flight.
    private var releasedBuckets: Int { releases.values.flatMap(\.chunks).reduce(0) { $0 + $1.tats.count } }

    /// Notes that this node has given up turns because it stops. Their callers will repeat their calls elsewhere, and
    /// only the tenure that has set a turn knows its time exactly enough to hand it out again.
    package mutating func expectRepeats(now: ClockTime) {
        if keepsTurnsUntil == .distantPast { keepsTurnsUntil = now + Owner.repeatTime }
    }

    /// Stops granting in a range for good, and proposes its exact state. Returns false if this process does not serve
    /// the range, if too much is in flight, or if it awaits allowances or repeats. The leader will ask again.
    @discardableResult
    public mutating func release(_ range: RangeID, state: borrowing ReplicatedState, now: ClockTime) -> Bool {
        guard tenures[range].phase == .serving else { return false }
        let axis = tenures[range].axis(at: now)
        tenures[range].wantedAt = axis
        guard releasedBuckets < Owner.maximumReleasedBuckets, !tenures[range].awaitsReturns(at: axis) else {
            return false
        }
        guard now >= keepsTurnsUntil || tenures[range].turns.isEmpty else { return false }
        // A release has the exact bounds of all rules.
        (tenures[range].phase, tenures[range].movedUpTo) = (.releasing, state.applied)
        stopServing(range)
        let (tats, floors) = tenures[range].exactState(log: state[range], axis: axis)
        let count = max(1, (tats.count + maximumBounds - 1) / maximumBounds)
        var chunks = (0..<count).map { k in
            ReleaseChunk(
                range: range, epoch: tenures[range].epoch, chunk: (UInt32(k), of: UInt32(count)), stamp: axis,
                tats: Array(tats.dropFirst(k * maximumBounds).prefix(maximumBounds)),
                floors: k == count - 1 ? floors : [])
        }
        chunks[count - 1].handover = tenures[range].handover(axis: axis)
        chunks[count - 1].handover!.followed = followed(in: range, state: state)
        tellAxis(of: range, state: state, now: now)
        for waiter in tenures[range].waiting {
            // The release has what it has lowered.
            let verdict = waiter.isReturned ? waiter.confirmation(at: axis) : Verdict(.notOwner, for: waiter.group)
            give(verdict, to: waiter.conversation)
        }
        waitingCount -= tenures[range].waiting.count
        tenures[range].waiting = []
        releases[range] = Release(epoch: tenures[range].epoch, chunks: chunks, proposedAt: now)
        proposals += chunks.map { .release($0) }
        return true
    }
}
