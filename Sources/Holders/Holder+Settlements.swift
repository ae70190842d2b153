package import LimiterCore

// Tokens of ended reservations and refused requests. What was not used stays among this process's allowances until a
// report takes it to the owner. From there, any node can use it.

extension Holder {
    /// Notes the reservations that have ended since the last tick. Pending settlements make a report due.
    mutating func settle(_ reservations: [SettledReservation], now: ClockTime) {
        for reservation in reservations { settle(reservation, now: now) }
        for i in conversations.indices { conversations[i].isSettlementDue = !conversations[i].settled.isEmpty }
    }

    private mutating func settle(_ reservation: SettledReservation, now: ClockTime) {
        guard canSettle, let owner = owners[reservation.bucket.range.index] else { return }
        let i = conversation(with: owner, now: now)
        if conversations[i].settled.count < Holder.maximumSettled { conversations[i].settled.append(reservation) }
    }

    /// Takes back what an embedded client has not used of a reservation, and passes it on.
    package mutating func takeBack(
        _ span: SettledSpan, of bucket: RequestedBucket, key: [UInt8], epoch: UInt64, store: some AllowanceStore,
        now: ClockTime
    ) {
        let bracket = brackets[bucket.range.index]
        guard bracket.epoch == epoch else { return }
        let held = HeldSpan(
            start: span.start, end: span.end, base: bracket.base, tag: bracket.tag, generation: generation)
        var settled = SettledReservation(bucket: bucket, key: key, span: held, used: span.used)
        let scaled = drift.longest(now.ns)
        settled.isStored = store.withTable(for: bucket.id) {
            $0.putBack(settled.rest, of: bucket.id, scaled: scaled)
        }
        settle(settled, now: now)
    }

    /// Adds the ended reservations that wait for this owner, as many as fit.
    mutating func reportSettled(
        _ i: Int, in items: inout [ReportItem], store: some AllowanceStore, now: ClockTime
    ) {
        conversations[i].isSettlementDue = false
        guard !conversations[i].settled.isEmpty else { return }
        let scaled = drift.longest(now.ns)
        for settled in conversations[i].settled.takeAll() {
            let (bucket, range) = (settled.bucket, settled.bucket.range)
            // Only the owner that has handed out a span can take it back.
            guard settled.span.tag == brackets[range.index].tag, settled.span.generation == generation,
                owners[range.index] == conversations[i].tenant
            else { continue }
            guard items.count < role.maximumUsage else {
                conversations[i].settled.append(settled)
                continue
            }
            // Even without the settlement, the item makes the owner read the axis of the range.
            let place = place(
                of: PendingRequest(bucket: bucket, key: settled.key, cost: 0, number: 0), in: &items, now: now)
            let reading = conversations[i].readings.first {
                $0.range == range && $0.epoch == brackets[range.index].epoch
            }
            var settlement = items[place].settlement ?? reading.map { Settlement(asOf: $0, spans: []) }
            guard settlement != nil, settlement!.spans.count < Settlement.maximumSpans else {
                conversations[i].settled.append(settled)
                continue
            }
            let rest: HeldSpan? =
                settled.isStored
                ? store.withTable(for: bucket.id) { $0.takeOut(settled.rest, of: bucket.id, scaled: scaled) }
                : settled.rest
            guard let rest else { continue }
            // If a part of the rest was taken meanwhile, somebody may still hold it. Then only what lies behind it
            // counts.
            let isWhole = rest.start == settled.rest.start
            settlement!.spans.append(
                SettledSpan(
                    start: isWhole ? settled.span.start : rest.start, end: rest.end, used: isWhole ? settled.used : 0))
            items[place].settlement = settlement
        }
    }
}
