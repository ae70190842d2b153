import MillraceHolders
import MillraceLimiterCore

// One item of a client's report: what the node decides itself, what it forwards, and what it lends.

extension Lender {
    /// Decides or forwards a bucket's waiting requests, and lends part of the node's allowances. Returns the lent span
    /// and how much of the bucket is closed to the client.
    mutating func serve(
        _ item: ReportItem, _ bucket: RequestedBucket, conversation: UInt64, holder: inout Holder,
        store: some AllowanceStore,
        now: ClockTime
    ) -> (Allowance?, closed: Int64) {
        var turn = shares.begin(item, of: item.id, for: conversation, now: now)
        let share = turn.share
        var granted = Amount.zero
        for group in item.waiting {
            let bucket = bucket.with(group.priority)
            let local = Lender.decide(group, bucket, closed: share.closed, holder: holder, store: store, now: now)
            tell(local, of: group, to: conversation)
            if local.admitted > 0 {
                note(local.admitted, group, item, in: conversation, now: now)
                let counted = RuleDecisions(allowed: UInt64(local.admitted))
                store.withTable(for: bucket.id) { $0.decisions.add(counted, for: bucket) }
            }
            let key = item.name?.key ?? []
            if local.refused > 0 {
                turn.isRefused = true
                let (over, isShadow) = (UInt64(local.refused), holder.directory?.isShadow(bucket) ?? false)
                let counted = isShadow ? RuleDecisions(shadowed: over) : RuleDecisions(limited: over)
                store.withTable(for: bucket.id) { $0.decisions.add(counted, for: bucket) }
                holder.noteUsage(of: bucket, key: key, used: 0, refused: Int64(local.refused), store: store, now: now)
            }
            var rest = group
            rest.firstTicket += UInt64(local.admitted + local.refused)
            rest.count -= local.admitted + local.refused
            rest.closed = share.closed
            if rest.count > 0 {
                forward(rest, of: item, to: bucket, conversation: conversation, holder: &holder, now: now)
            }
            granted += (Amount(group.time) * Int64(local.admitted)).value
            turn.isUnsatisfied = turn.isUnsatisfied || local.admitted < group.count
        }
        guard turn.isShared else { return (nil, 0) }
        var allowance: Allowance?
        if item.want > 0 {
            let scaled = holder.drift.longest(now.ns)
            allowance = lend(item, in: turn, holder: &holder, store: store, now: now)
            if let allowance, let bracket = holder.bracket(of: item.range) {
                let axis = AxisTime(ns: bracket.base + scaled)
                remember(allowance, of: item.id, lentTo: conversation, at: axis)
                if allowance.isLong(at: axis) { lent[conversation]!.hasLong = true }
            }
            turn.isUnsatisfied = turn.isUnsatisfied || (allowance?.length ?? 0) < item.want
        }
        shares.end(turn, granted: (granted + (allowance?.length ?? 0)).value, of: item.terms, now: now)
        // The owner sees this node as a single holder, so the node reports the total weight of its unsatisfied clients.
        holder.weigh(item.id, clients: shares.refusedWeight(of: item.id, now: now), now: now)
        return (allowance, share.shownClosed)
    }

    /// The decision about a group of equal requests, based on the node's own allowances. The first ones pass, and the
    /// next ones are certain to fail. Only the owner can decide the rest.
    private struct LocalDecision {
        var admitted: UInt32 = 0
        var refused: UInt32 = 0
        /// The `tat` on which the decision is based.
        var tat = AxisTime.never
        var axis = AxisTime.never
    }

    private static func decide(
        _ group: WaitingGroup, _ bucket: RequestedBucket, closed: Int64, holder: borrowing Holder,
        store: some AllowanceStore,
        now: ClockTime
    ) -> LocalDecision {
        var local = LocalDecision()
        // Other requests only read the bucket, or affect it as a whole.
        guard group.time > 0, group.purpose == .take else { return local }
        let cost = bucket.terms.tokens(in: group.time)
        let scaled = holder.drift.longest(now.ns)
        store.withTable(for: bucket.id) { table in
            // A client over its fair share cannot use the closed part.
            var room = closed > 0 ? table.held(bucket.id, scaled: scaled) - closed : .max
            while local.admitted < group.count, room >= group.time {
                switch table.decide(bucket.id, time: group.time, tokens: cost, tolerance: bucket.room, scaled: scaled) {
                case .allowed(let tat, let axis): (local.tat, local.axis) = (tat, axis)
                case .limited(let tat, let axis):
                    // Count the refusal for the client, not for local callers.
                    table.forgetRefusal(of: bucket.id)
                    guard group.maximumWait == 0 else { return }
                    local.refused = group.count - local.admitted
                    if local.admitted == 0 { (local.tat, local.axis) = (tat, axis) }
                    return
                case .unknown: return
                }
                local.admitted += 1
                if room != .max { room -= group.time }
            }
        }
        return local
    }

    /// Tells a client what the node has decided about a group of its requests.
    private mutating func tell(_ local: LocalDecision, of group: WaitingGroup, to conversation: UInt64) {
        counters.admitted += UInt64(local.admitted)
        counters.refused += UInt64(local.refused)
        if local.admitted + local.refused > 0 {
            conversations.give(
                Verdict(
                    firstTicket: group.firstTicket, count: local.admitted + local.refused, outcome: .decided,
                    admitted: local.admitted, axis: local.axis, tat: local.tat),
                to: conversation)
        }
    }

    /// Forwards a group of a client's requests as this node's own.
    mutating func forward(
        _ group: WaitingGroup, of item: ReportItem, to bucket: RequestedBucket, mayBeBlocked: Bool = false,
        conversation: UInt64, holder: inout Holder, now: ClockTime
    ) {
        let count = Int(group.count)
        let mine = waiting[conversation, default: 0] + count
        // A client may not queue more requests than there are places left afterwards. So the greediest clients are
        // refused first, and there is always room for another client.
        guard mine <= min(Lender.maximumWaitingPerClient, Lender.maximumWaiting - asked.count - count) else {
            return conversations.give(Verdict(.overloaded, for: group), to: conversation)
        }
        waiting[conversation] = mine
        counters.forwarded += UInt64(count)
        let cost = item.terms.tokens(in: group.time)
        for k in 0..<UInt64(group.count) {
            let number = nextNumber
            nextNumber += 1
            asked[number] = Asked(
                conversation: conversation, ticket: group.firstTicket + k, id: bucket.id, time: group.time,
                tolerance: item.terms.room(for: group.priority), terms: item.terms,
                mayWait: group.mayWaitForTurn)
            var request = PendingRequest(
                bucket: bucket, key: item.name?.key ?? [], cost: cost, purpose: group.purpose,
                maximumWait: group.maximumWait,
                number: number)
            (request.mayBeBlocked, request.closed) = (mayBeBlocked, group.closed)
            holder.submit(request, sink: Holder.clientSink, now: now)
        }
    }

    /// Takes a part of the node's allowances out of its table, for a client; nil if that is not worth the message.
    private mutating func lend(
        _ item: ReportItem, in turn: FairShare.Turn, holder: inout Holder,
        store: some AllowanceStore, now: ClockTime
    ) -> Allowance? {
        let scaled = holder.drift.longest(now.ns)
        guard let bracket = holder.bracket(of: item.range) else { return nil }
        let (interval, share) = (item.terms.emissionInterval, turn.share)
        let span: HeldSpan? = holder.takeOut(of: item.id, store: store, now: now) { table in
            guard let standing = table.standing(item.id, scaled: scaled) else { return nil }
            let room = standing.held - share.closed
            let minimum = max(interval, turn.request)
            // Each client gets its share. If there are many clients, the first ones get at least enough for two
            // requests, or nobody would get anything useful. A client over its fair share cannot use the closed part.
            let offer = max(share.portion(of: room), min(room, item.want, 2 * minimum))
            // If the spans lie just ahead of the axis, they expire before they are used up.
            let isNear = standing.tat - standing.axis < item.terms.room(for: .normal) / 2
            let maximum = min(offer, isNear ? max(item.want, Lender.pieceTime) : item.want)
            guard maximum >= minimum else { return nil }
            return table.take(item.id, from: minimum, to: maximum, unit: interval, tag: bracket.tag, scaled: scaled)
        }
        guard let span else { return nil }
        if span.end.ns - (bracket.base + scaled) < Lender.minimumLife {
            // It would expire on its way to the client. The node can still use it.
            _ = store.withTable(for: item.id) { $0.putBack(span, of: item.id, scaled: scaled) }
            return nil
        }
        counters.lent += 1
        return Allowance(start: span.start, end: span.end)
    }

    /// The `tat` that a client can use to refuse requests, and whether it may fall; nil if nothing is known. Nothing
    /// that ends before `tat - tau` can pass, either at the owner or from this node's allowances.
    static func tat(
        of item: ReportItem, store: some AllowanceStore, scaled: Int64
    ) -> (tat: AxisTime, mayFall: Bool)? {
        guard let standing = store.withTable(for: item.id, { $0.standing(item.id, scaled: scaled) }) else { return nil }
        guard standing.held >= item.terms.emissionInterval else { return (standing.tat, standing.mayFall) }
        // A bucket that holds only returned tokens has no known `tat`, and nothing lies before `never`.
        let tat = max(.never, min(standing.tat, standing.axis + item.terms.room(for: .normal)) - standing.held)
        return (tat, standing.mayFall)
    }

    mutating func remember(
        _ span: AxisSpan, of id: BucketID, lentTo conversation: UInt64, at axis: AxisTime
    ) {
        if lent[conversation] == nil, lent.count >= 2 * Lender.maximumClients {
            lent = lent.filter { conversations.has($0.key) }
        }
        lent[conversation, default: LentSpans()].add(span, of: id, at: axis)
    }

    private mutating func note(
        _ count: UInt32, _ group: WaitingGroup, _ item: ReportItem, in conversation: UInt64, now: ClockTime
    ) {
        guard isTracing else { return }
        for k in 0..<UInt64(count) {
            let name = AdmissionID(conversation: conversation, ticket: group.firstTicket &+ k, axis: nil)
            admissions.append(
                ClientAdmission(
                    id: item.id, terms: item.terms, time: group.time, priority: group.priority, at: now, name: name))
        }
    }
}
