package import MillraceLimiterCore

// Settlements on their way to the owner. Each says how much of a span was spent, so that the owner can reuse the rest.

extension Holder {
    /// Makes a report due to each owner for which settlements wait.
    mutating func noteDueSettlements() {
        for i in conversations.indices { conversations[i].isSettlementDue = !conversations[i].settled.isEmpty }
    }

    /// Keeps a span for the next report to its owner.
    mutating func settle(_ allowance: SettledAllowance, now: ClockTime) {
        guard let owner = owners[allowance.bucket.range] else { return }
        let i = conversation(with: owner, now: now)
        // Spans that were used up may fill only half of the queue. The rest is for spans that bring tokens back.
        let limit = allowance.rest.time > 0 ? Holder.maximumSettled : Holder.maximumSettled / 2
        if conversations[i].settled.count < limit { conversations[i].settled.append(allowance) }
    }

    /// Keeps requests that read or give back from overtaking their buckets' settlements. So after a read, the
    /// caller knows that the owner has received all earlier returns.
    ///
    /// Returns the requests that must wait for the next report, because their settlements need a reading of the axis.
    mutating func settleAhead(_ i: Int, store: some AllowanceStore, now: ClockTime) -> [Waiting] {
        var unread: Set<BucketID> = []
        for k in conversations[i].queue.indices.prefix(Report.maximumItems / 2)
        where conversations[i].queue[k].followsSettlements {
            let waiting = conversations[i].queue[k]
            let (id, range) = (waiting.request.bucket.id, waiting.request.bucket.range)
            if waiting.needsLoanBack { settleSpent(of: id, returnsRest: true, store: store, now: now) }
            if reading(of: range, in: i) == nil { unread.insert(id) }
        }
        guard !unread.isEmpty else { return [] }
        let late = unread.intersection(conversations[i].settled.map(\.bucket.id))
        guard !late.isEmpty else { return [] }
        let mustWait = { (waiting: Waiting) in !waiting.wasHeldBack && late.contains(waiting.request.bucket.id) }
        let heldBack: [Waiting] = conversations[i].queue.filter(mustWait)
        conversations[i].queue.removeAll(where: mustWait)
        for waiting in heldBack { waiting.wasHeldBack = true }
        return heldBack
    }

    /// The reading for a range's current epoch in the conversation's last answer.
    private func reading(of range: RangeID, in i: Int) -> AxisReading? {
        conversations[i].readings.first { $0.range == range && $0.epoch == brackets[range].epoch }
    }

    /// Passes a client's settlement on to the owner.
    package mutating func takeBack(
        _ span: SettledSpan, of bucket: RequestedBucket, key: [UInt8], epoch: UInt64, now: ClockTime
    ) {
        let bracket = brackets[bucket.range]
        guard bracket.epoch == epoch else { return }
        let held = HeldSpan(
            start: span.start, end: span.end, base: bracket.base, tag: bracket.tag, generation: brackets.generation)
        settle(SettledAllowance(bucket: bucket, key: key, span: held, used: span.used), now: now)
    }

    /// Adds the settlements that wait for this owner, as many as fit.
    mutating func reportSettled(_ i: Int, in items: inout [ReportItem], now: ClockTime) {
        conversations[i].isSettlementDue = false
        guard !conversations[i].settled.isEmpty else { return }
        // An owner takes an item's settlement before its requests.
        var places = Dictionary(zip(items.map(\.id), items.indices)) { first, _ in first }
        for settled in conversations[i].settled.takeAll().sorted(by: { $0.span.start < $1.span.start }) {
            let (bucket, range) = (settled.bucket, settled.bucket.range)
            // Only the owner that has handed out a span can take it back.
            guard settled.span.tag == brackets[range].tag, settled.span.generation == brackets.generation,
                owners[range] == conversations[i].processID
            else { continue }
            let known = places[bucket.id].flatMap { items[$0].terms == bucket.terms ? $0 : nil }
            guard known != nil || items.count < role.maximumUsage else {
                conversations[i].settled.append(settled)
                continue
            }
            // Even without the settlement, the item makes the owner read the axis of the range.
            let look = PendingRequest(bucket: bucket, key: settled.key, cost: 0, number: 0)
            let place = known ?? place(of: look, in: &items, now: now)
            places[bucket.id] = place
            let reading = reading(of: range, in: i)
            var settlement = items[place].settlement ?? reading.map { Settlement(asOf: $0, spans: []) }
            guard settlement != nil, settlement!.spans.count < Settlement.maximumSpans else {
                conversations[i].settled.append(settled)
                continue
            }
            settlement!.spans.append(SettledSpan(start: settled.span.start, end: settled.span.end, used: settled.used))
            items[place].settlement = settlement
        }
    }
}

extension Holder.Waiting {
    /// Whether the owner must get the bucket's settlements before this request.
    fileprivate var followsSettlements: Bool { !wasHeldBack && (request.cost == 0 || needsLoanBack) }
    /// Whether the holder must return its loan of the bucket before the owner decides this request.
    fileprivate var needsLoanBack: Bool {
        request.purpose == .giveBack || request.purpose == .charge || endsLoan
            || request.cost > 1 && request.maximumWait > Loans.returningTime
    }
}
