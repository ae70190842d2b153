import MillraceAccounts
public import MillraceBasics
public import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore

// Reports and answers. The tenures decide, and this file turns their rulings into verdicts, allowances and bounds for
// the log.

extension Owner {
    /// Answers a report, or repeats the answer; nil if the report is older than the newest one.
    public mutating func receive(
        _ report: Report, from holder: NodeID, state: borrowing ReplicatedState, now: ClockTime
    ) -> Answer? {
        switch conversations.heard(report, from: holder, now: now) {
        case .new: break
        case .repeated(let answer):
            count { $0.repeatedReports += 1 }
            return answer
        case .late: return nil
        }
        count { $0.reports += 1 }
        var readings: [AxisReading] = []
        readings.reserveCapacity(min(report.items.count, RangeID.count))
        var seenRanges: UInt64 = 0
        var items: [AnswerItem] = []
        items.reserveCapacity(report.items.count)
        for i in report.items.indices {
            prefetch(report.items[i].key?.id ?? report.items[i].id, in: report.items[i].range, state: state)
            for refund in report.items[i].refunds { take(refund, in: report.items[i].range, state: state, now: now) }
        }
        let isForAnotherProcess: Bool = report.addressee ?? processID.incarnation != processID.incarnation
        for var item in report.items {
            if isForAnotherProcess {
                for group in item.waiting where group.purpose == .giveBack {
                    give(Verdict(.unknown, for: group), to: report.conversation)
                }
                item.waiting = ShortList(item.waiting.filter { $0.purpose != .giveBack })
            }
            guard tenures[item.range].phase == .serving else {
                for group in item.waiting { give(Verdict(.notOwner, for: group), to: report.conversation) }
                continue
            }
            if seenRanges & item.range.bit == 0 {
                seenRanges |= item.range.bit
                let axis = tenures[item.range].axis(at: now)
                readings.append(AxisReading(range: item.range, epoch: tenures[item.range].epoch, axis: axis))
            }
            // No span may come back twice: see ``Settlement/asOf``.
            if let reading = item.settlement?.asOf,
                reading.epoch != tenures[item.range].epoch
                    || !conversations.isCurrent(reading, in: report.conversation)
            {
                item.settlement = nil
            }
            if !item.refunds.isEmpty { confirmRefunds(of: &item, to: report.conversation, state: state, now: now) }
            if item.used > 0 {
                let axis: AxisTime = tenures[item.range].axis(at: now)
                tenures[item.range].noteReported(item.used, of: NamedBucket(item), axis: axis)
            }
            // A request under another version of the rule is turned away, but a settlement still counts.
            if !isCurrent(NamedBucket(item), state: state) {
                for group in item.waiting { give(Verdict(.notOwner, for: group), to: report.conversation) }
                guard item.settlement != nil else { continue }
                (item.waiting, item.want, item.refused, item.predecessors) = ([], 0, 0, [])
            }
            if let served = serve(item, conversation: report.conversation, state: state, now: now) {
                items.append(served)
            }
        }
        return conversations.answer(report, readings: readings, items: items)
    }

    /// Decides what one bucket's waiting requests get, and its holder's allowance.
    private mutating func serve(
        _ item: ReportItem, conversation: UInt64, state: borrowing ReplicatedState, now: ClockTime
    ) -> AnswerItem? {
        let (range, named) = (item.range, NamedBucket(item))
        let axis = tenures[range].axis(at: now)
        func waiter(_ group: WaitingGroup) -> Tenure.Waiter {
            Tenure.Waiter(conversation: conversation, bucket: named, group: group, since: now)
        }
        let hasUnused: Bool = item.settlement?.spans.contains { $0.used < $0.end - $0.start } == true
        if isTracing, hasUnused { returnedTo.append(item.id) }
        let hasKeptRate: Bool = item.settlement == nil || item.key.map(rules.hasKeptRate) != false
        // Convert the key first. Only then can it take back the allowances of its earlier rate.
        if !hasKeptRate, let id = item.key?.id {
            follow(state.accounts.storedPlan(of: id), of: id, in: range, state: state, now: now)
        }
        var settled: [SettledSpan] = item.settlement?.spans ?? []
        if !settled.isEmpty { settled = tenures[range].takeBackEarlier(settled, of: named, axis: axis) }
        let isChange: Bool = item.waiting.indices.contains { !item.waiting[$0].isLook }
        let intent: Tenure.Intent = isChange ? .change : item.want > 0 ? .borrow : .look
        let opening = open(named, in: range, to: intent, state: state, axis: axis)
        guard case .open(var bucket)? = opening else {
            for group in item.waiting { turnAway(waiter(group), opening, in: range, now: now) }
            return nil
        }
        // If the rate has changed since the loan, even back to the same one, these spans now belong to other tokens.
        for span in settled where hasKeptRate { tenures[range].takeBack(span, to: &bucket, axis: axis) }
        // Postponed requests have waited for these tokens, so they come first.
        if !settled.isEmpty { servePostponed(for: named, in: range, &bucket, state: state, now: now) }
        if item.want > 0 { tenures[range].expectLoan(of: bucket, axis: axis) }
        var turn = tenures[range].shares.begin(item, of: bucket.id, for: conversation, now: now)
        let closed = turn.share.closed
        let before = tenures[range].shownTat(of: bucket, axis: axis)
        for i in item.waiting.indices
        where decide(waiter(item.waiting[i]), in: range, &bucket, closed: closed, state: state, now: now) {
            turn.isRefused = true
        }
        var allowance: Allowance?
        if item.want > 0, bucket.record.lendingPause > 0 {
            bucket.record.lendingPause -= 1
        } else if item.want > 0 {
            allowance = lend(item, &bucket, in: turn, state: state, now: now)
            // A holder does not count as unsatisfied if the bucket is too small or too slow for an allowance.
            let possible = min(item.want, item.terms.room(for: .normal) / 8, Tenure.maximumAllowance(of: item.terms))
            if possible >= item.terms.emissionInterval, (allowance?.length ?? 0) < possible {
                turn.isUnsatisfied = true
            }
        }
        let shown = tenures[range].shownTat(of: bucket, axis: axis)
        tenures[range].shares.end(turn, granted: max(0, shown - max(before, axis)), of: item.terms, now: now)
        tenures[range].update(bucket, axis: axis)
        // A key may be reset or get a faster limit at any time. Holders must not refuse it for long after that.
        let mayFall = bucket.record.mayFall || item.key != nil && shown - axis > Owner.longestRefusal
        return AnswerItem(
            range: range, id: item.id, tat: shown + turn.share.shownClosed, mayFall: mayFall, allowance: allowance)
    }

    /// Decides a group of requests, and queues those that must wait for the log. Returns whether any were refused.
    mutating func decide(
        _ waiter: Tenure.Waiter, in range: RangeID, _ bucket: inout OwnedBucket, closed: Int64,
        state: borrowing ReplicatedState, now: ClockTime
    ) -> Bool {
        let axis = tenures[range].axis(at: now)
        if waiter.group.purpose == .reset {
            reset(waiter, in: range, &bucket, state: state, now: now)
            return false
        }
        let waited: Int64 = now - waiter.since
        if waiter.group.purpose == .giveBack {
            let given = (Amount(waiter.group.time) * Int64(waiter.group.count)).value
            if waited < Owner.longestPostponement, tenures[range].awaitsSpending(given, of: bucket, axis: axis),
                postpone(waiter, in: range)
            {
                return false
            }
            let taken = tenures[range].takeBack(min(given, bucket.terms.tolerance), to: &bucket, axis: axis)
            if taken > 0 { trace(-taken, waiter.group, of: waiter.bucket, shown: axis, in: range, at: now) }
            tenures[range].lowerAfterReturn(&bucket, axis: axis)
            if bucket.record.loweredAt > state[range].appliedBounds {
                var waiter: Tenure.Waiter = waiter
                waiter.lowering = (tenures[range].shownTat(of: bucket, axis: axis) - axis, bucket.record.loweredAt)
                confirmLowering(waiter, in: range, state: state, now: now)
                return false
            }
        }
        guard waiter.group.time > 0, waiter.group.purpose != .giveBack else {  // read-only
            var look = Verdict(looking: waiter.group, at: axis, tat: tenures[range].shownTat(of: bucket, axis: axis))
            look.refusalTat = look.tat - tenures[range].borrowedTime(of: bucket.id, axis: axis)
            give(look, to: waiter.conversation)
            return false
        }
        // Close no more than leaves room for this request in a full bucket, or the request could never pass.
        let spare = max(0, bucket.terms.room(for: waiter.group.priority) - waiter.group.time)
        let closed = min(closed + waiter.group.closed, spare)
        if tenures[range].awaitsReturns(for: waiter.group, of: bucket, closed: closed, waited: waited, axis: axis),
            postpone(waiter, in: range)
        {
            return false
        }
        var rest: Tenure.Waiter = waiter
        var isAnyRefused = false
        let atOnce = tenures[range].dueAtOnce(rest.group, of: bucket, closed: closed, axis: axis)
        if atOnce > 0 {
            var first = rest
            (first.group.count, first.group.maximumWait) = (atOnce, 0)
            isAnyRefused = admit(
                first, mayWait: rest.group.maximumWait, in: range, &bucket, closed: closed, state: state, now: now)
            rest.group.firstTicket += UInt64(atOnce)
            rest.group.count -= atOnce
        }
        while rest.group.count > 0 {
            let dead: Tenure.Reuse = tenures[range].takeDeadTurn(
                for: rest, of: bucket, closed: closed, log: state[range], axis: axis)
            if case .uncovered(let end) = dead {
                wait(rest, in: range, &bucket, upTo: end, state: state, now: now)
                return isAnyRefused
            }
            guard case .admitted(let end) = dead else { break }
            noteAdmitted(1, of: rest, upTo: end, in: range, now: now)
            let shown: AxisTime = tenures[range].shownTat(of: bucket, axis: axis)
            give(rest.takeFirst(endingAt: end, shown: shown, axis: axis), to: rest.conversation)
        }
        return admit(rest, in: range, &bucket, closed: closed, state: state, now: now) || isAnyRefused
    }

    /// Gives the verdicts for requests that take tokens. Returns whether any were refused.
    ///
    /// `mayWait` is the original maximum wait of requests that were found due at once. They get it back if they must
    /// wait for the log, since others may take their tokens meanwhile.
    private mutating func admit(
        _ waiter: Tenure.Waiter, mayWait: Int64? = nil, in range: RangeID, _ bucket: inout OwnedBucket, closed: Int64,
        state: borrowing ReplicatedState, now: ClockTime
    ) -> Bool {
        let (group, axis) = (waiter.group, tenures[range].axis(at: now))
        guard group.count > 0 else { return false }
        let ruling = tenures[range].admit(
            group, to: &bucket, closed: closed, log: state[range], axis: axis)
        // A turn's due time comes from the bucket's real `tat`. Other requests see the `tat` less the returned time.
        let shown = tenures[range].shownTat(of: bucket, axis: axis)
        let tat = group.mayWaitForTurn && ruling.admitted > 0 ? bucket.tat : shown
        let standing = group.mayWaitForTurn ? bucket.tat : shown
        if ruling.admitted > 0 {
            tenures[range].noteTurns(ruling.admitted, of: waiter, upTo: tat, in: bucket, axis: axis)
            noteAdmitted(ruling.admitted, of: waiter, upTo: tat, in: range, now: now)
        }
        if ruling.admitted > 0 || ruling.waiting == 0 {
            count { $0.refused += UInt64(ruling.waiting == 0 ? ruling.refused : 0) }
            // If some must wait for the log, those over the limit wait behind them. They may still pass by then.
            let decided = ruling.waiting == 0 ? Int64(group.count) : ruling.admitted
            var verdict = Verdict(
                firstTicket: group.firstTicket, count: UInt32(decided), outcome: .decided,
                admitted: UInt32(ruling.admitted), axis: axis, tat: tat)
            verdict.refusalTat = standing
            if decided > ruling.admitted {
                verdict.refusalTat = tenures[range].refusalTat(
                    standing, closed: closed, for: group, of: bucket, axis: axis)
            } else if group.purpose == .charge {
                verdict.refusalTat = standing - tenures[range].borrowedTime(of: bucket.id, axis: axis)
            }
            give(verdict, to: waiter.conversation)
        }
        if ruling.waiting > 0 {
            var rest = waiter
            rest.group.firstTicket += UInt64(ruling.admitted)
            rest.group.count -= UInt32(ruling.admitted)
            if let mayWait { rest.group.maximumWait = mayWait }
            wait(rest, in: range, &bucket, upTo: ruling.end, state: state, now: now)
        } else {
            requestNextBound(&bucket, in: range, state: state, axis: axis)
        }
        return ruling.refused > 0
    }

    /// Lets requests wait for the log, and asks the log for what they need.
    private mutating func wait(
        _ waiter: Tenure.Waiter, in range: RangeID, _ bucket: inout OwnedBucket, upTo end: AxisTime,
        state: borrowing ReplicatedState, now: ClockTime
    ) {
        var asking = waiter
        (asking.hasAsked, asking.neededBounds) = (true, 0)
        guard enqueue(asking, in: range, now: now) else { return }
        let axis: AxisTime = tenures[range].axis(at: now)
        let isFirst: Bool =
            !tenures[range].awaitsBound(bucket, log: state[range], axis: axis)
        let proposed: UInt64 = tenures[range].proposed.count
        tenures[range].requestBound(
            upTo: end, for: &bucket, isNew: !waiter.hasAsked, log: state[range], axis: axis,
            commitTime: batches.commitTime)
        if waiter.group.mayWaitForTurn {
            let hasBound: Bool = tenures[range].proposed.count > proposed
            tenures[range].requestQueue(upTo: end, of: &bucket, hasBound: hasBound, log: state[range], axis: axis)
        }
        guard isFirst, tenures[range].proposed.count > proposed, parameters.slack(of: bucket.terms) == 0 else { return }
        tenures[range].waiting[tenures[range].waiting.count - 1].neededBounds = tenures[range].proposed.count
    }

    /// Lets requests wait for the range's next cover. Returns false if they had to be turned away.
    @discardableResult
    mutating func enqueue(_ waiter: Tenure.Waiter, in range: RangeID, now: ClockTime) -> Bool {
        guard waitingCount < Owner.maximumWaiting, !batches.hasLostTheLog(at: now) else {
            dismiss(waiter, .unknown, in: range, now: now)
            return false
        }
        needCover(range)
        tenures[range].waiting.append(waiter)
        waitingCount += 1
        return true
    }

    /// Ends the wait of requests without a decision. It watches their key, so that the needless bound is lowered later.
    mutating func dismiss(_ waiter: Tenure.Waiter, _ outcome: Verdict.Outcome, in range: RangeID, now: ClockTime) {
        give(Verdict(outcome, for: waiter.group), to: waiter.conversation)
        guard waiter.hasAsked, let id = waiter.bucket.key?.id else { return }
        tenures[range].watch(id, at: tenures[range].axis(at: now))
    }

    mutating func requestNextBound(
        _ bucket: inout OwnedBucket, in range: RangeID, state: borrowing ReplicatedState, axis: AxisTime
    ) {
        let need = tenures[range].requestNextBound(
            for: &bucket, log: state[range], axis: axis, commitTime: batches.commitTime)
        if need.contains(.deferred) { dueCovers.needLater(range) }
        if need.contains(.now) { needCover(range) }
    }

    private mutating func lend(
        _ item: ReportItem, _ bucket: inout OwnedBucket, in turn: FairShare.Turn, state: borrowing ReplicatedState,
        now: ClockTime
    ) -> Allowance? {
        let range = item.range
        let axis = tenures[range].axis(at: now)
        switch tenures[range].lend(item.want, of: &bucket, in: turn, log: state[range], axis: axis) {
        case .allowance(let allowance):
            count { $0.allowances += 1 }
            if !bucket.record.hearsOfSpending { bucket.record.loans = item.reportsSpent ? .reported : .something }
            requestNextBound(&bucket, in: range, state: state, axis: axis)
            if isTracing {
                lentAllowances.append(
                    LentAllowance(
                        id: item.id, range: range, epoch: tenures[range].epoch, start: allowance.start,
                        end: allowance.end, axis: axis))
            }
            return allowance
        case .uncovered:
            if state.horizon(of: range) < axis { needCover(range) }
            requestNextBound(&bucket, in: range, state: state, axis: axis)
            return nil
        case .tooLittle:
            return nil
        }
    }

    /// Serves the requests that waited for the log, after a cover was applied.
    mutating func serveWaiting(_ range: RangeID, state: borrowing ReplicatedState, now: ClockTime) {
        guard !tenures[range].waiting.isEmpty else { return }
        var waiting: [Tenure.Waiter] = spareWaiters.takeAll()
        swap(&waiting, &tenures[range].waiting)
        // Stop at the first waiter whose bound is not applied yet, so that the later waiters keep their order.
        let applied: UInt64 = state[range].appliedBounds
        let due: Int = waiting.firstIndex { $0.neededBounds > applied } ?? waiting.count
        waitingCount -= due
        // Serve the waiters with a bound first. The others may change their keys' rates, which makes the bounds
        // useless.
        for waiter in waiting[..<due] where waiter.hasAsked { decideAgain(waiter, in: range, state: state, now: now) }
        for waiter in waiting[..<due] where !waiter.hasAsked { decideAgain(waiter, in: range, state: state, now: now) }
        tenures[range].waiting += waiting[due...]
        // One burst must not keep its memory for ever.
        waiting.removeAll(keepingCapacity: waiting.capacity <= 64)
        spareWaiters = waiting
    }

    mutating func decideAgain(
        _ waiter: Tenure.Waiter, in range: RangeID, state: borrowing ReplicatedState, now: ClockTime
    ) {
        if waiter.lowering != nil { return confirmLowering(waiter, in: range, state: state, now: now) }
        let axis = tenures[range].axis(at: now)
        guard isCurrent(waiter.bucket, state: state) else {
            return dismiss(waiter, .notOwner, in: range, now: now)
        }
        let intent: Tenure.Intent = waiter.group.isLook ? .look : .change
        let opening = open(waiter.bucket, in: range, to: intent, state: state, axis: axis)
        guard case .open(var bucket)? = opening else {
            return turnAway(waiter, opening, in: range, now: now)
        }
        _ = decide(waiter, in: range, &bucket, closed: 0, state: state, now: now)
        tenures[range].update(bucket, axis: axis)
    }
}
