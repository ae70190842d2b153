public import MillraceBasics
public import MillraceLimiterCore

// Reports to the owners. One is in flight to each.

extension Holder {
    /// The reports that are due: new ones where none is in flight, and repeats of those that were not answered.
    ///
    /// `now` is read before they are sent. The bracket of an answer begins when its report was *first* sent.
    public mutating func reportsDue(store: some AllowanceStore, now: ClockTime) -> [(to: NodeID, report: Report)] {
        var due: [(to: NodeID, report: Report)] = []
        for i in conversations.indices {
            // This runs after every event and usually has nothing to do. So copy the report only when it is needed.
            if conversations[i].outstanding != nil {
                guard now - conversations[i].lastSent > repeatAfter(i), let report = conversations[i].outstanding
                else {
                    continue
                }
                conversations[i].lastSent = now
                counters.repeats += 1
                due.append((conversations[i].processID.node, report))
                continue
            }
            if !conversations[i].queue.isEmpty { admitFromAllowances(i, store: store, now: now) }
            if !conversations[i].queue.isEmpty || !conversations[i].usage.isEmpty || conversations[i].isSettlementDue
                || isOverdue(i, now: now)
            {
                let report = makeReport(i, store: store, now: now)
                conversations[i].outstanding = report
                conversations[i].firstSent = now
                if !conversations[i].outdated.isEmpty { conversations[i].outdated = [] }
                conversations[i].lastSent = now
                if conversations[i].unansweredSince == nil { conversations[i].unansweredSince = now }
                counters.reports += 1
                due.append((conversations[i].processID.node, report))
            }
        }
        return due
    }

    /// How long the report in flight waits for its answer before it is repeated. The first repeats come quickly,
    /// because a packet may be lost. Later waits are a quarter of the time so far, so that a slow owner is not flooded.
    private func repeatAfter(_ i: Int) -> Int64 {
        let unanswered = conversations[i].lastSent - conversations[i].firstSent
        return min(Holder.maximumRepeatAfter, max(Holder.repeatAfter, unanswered / 4))
    }

    /// Whether an empty report is due. An owner pushes a verdict once and repeats it only in answers, so the holder
    /// must poll for lost verdicts. It must also retry a silent owner.
    private func isOverdue(_ i: Int, now: ClockTime) -> Bool {
        (conversations[i].waiting > 0 || conversations[i].unansweredSince != nil || probesNode)
            && now - max(conversations[i].lastSent, conversations[i].lastHeard) > Holder.repeatAfter
    }

    private mutating func makeReport(_ i: Int, store: some AllowanceStore, now: ClockTime) -> Report {
        let scaled = drift.longest(now.ns)
        let heldBack = settleAhead(i, store: store, now: now)
        let givesBack: Bool = conversations[i].queue.contains { $0.request.purpose == .giveBack }
        var items = askWaiting(i, now: now)
        conversations[i].queue.insert(contentsOf: heldBack, at: 0)
        // Settle what is spent first, since the owner shortens a refusal's wait by all that is still lent.
        for place in items.indices where !loans.isEmpty { settleSpent(of: items[place].id, store: store, now: now) }
        reportUsage(i, in: &items)
        reportSettled(i, in: &items, now: now)
        for place in items.indices {
            items[place].want = want(items[place], store: store, scaled: scaled, now: now)
            items[place].reportsSpent =
                items[place].want > 0 && keys.bucket(items[place].id).map { reportsSpending(of: $0) } == true
            items[place].weight = weight(of: items[place].id, now: now)
        }
        conversations[i].number += 1
        var report = Report(
            conversation: conversations[i].id, number: conversations[i].number,
            verdictsSeen: conversations[i].verdictsSeen, items: items)
        if givesBack, !role.isClient {
            report.addressee = conversations[i].processID.incarnation
        }
        return report
    }

    /// Gives tickets to the first requests of the queue. Returns them as items, one for each bucket.
    private mutating func askWaiting(_ i: Int, now: ClockTime) -> [ReportItem] {
        var items: [ReportItem] = []
        let taken = roomForKeys(in: conversations[i].queue, maximumCount: Report.maximumItems / 2)
        // Grouped by bucket, so that equal requests for one bucket get consecutive tickets and travel as one group.
        defer { conversations[i].queue.removeFirst(taken) }
        items.reserveCapacity(taken)
        for k in conversations[i].queue.placesByBucket(ofFirst: taken) {
            let waiting: Waiting = conversations[i].queue[k]
            keys.prefetchIdentities(near: waiting.request.bucket.id)
            waiting.askedOf = conversations[i].processID
            let ticket: UInt64 = tickets.add(waiting)
            conversations[i].waiting += 1
            let place = place(of: waiting.request, in: &items, now: now)
            items[place].add(WaitingGroup(waiting, ticket: ticket, toOwner: !role.isClient))
            guard var refund = waiting.step?.refund else { continue }
            refund.epoch = owners.epoch(of: waiting.request.bucket.range)
            items[place].refunds.append(refund)
        }
        return items
    }

    /// The index of the item for a request's bucket. Adds the item if it is missing.
    func place(of request: PendingRequest, in items: inout [ReportItem], now: ClockTime) -> Int {
        let bucket = request.bucket
        // A client may use two limits under one identity. In one item, a request could break the other one's limit,
        // and the owner would refuse the whole report.
        var place = items.count - 1
        while place >= 0, items[place].id == bucket.id, items[place].terms != bucket.terms { place -= 1 }
        if place >= 0, items[place].id == bucket.id { return place }
        var item = ReportItem(range: bucket.range, id: bucket.id, terms: bucket.terms)
        // A client names no predecessors: its node looks them up.
        item.predecessors = role.isClient ? [] : predecessors(of: bucket, key: request.keyBytes, now: now)
        item.name = name(bucket, key: request.keyBytes)
        item.key = identity(of: bucket, key: request.keyBytes)
        items.append(item)
        return items.count - 1
    }

    /// The buckets that the key had under earlier versions of its rule, and that may not have refilled yet.
    func predecessors(of bucket: RequestedBucket, key: KeyBytes, now: ClockTime) -> [RuleDirectory.Predecessor] {
        guard directory?.remembersVersions == true else { return [] }
        let axis = bracket(of: bucket.range).map { AxisTime(ns: $0.base + drift.longest(now.ns)) }
        return directory?.predecessors(of: bucket, key: key.array, axis: axis ?? .never) ?? []
    }

    /// Adds the usage that waits for this owner, as much as fits.
    private mutating func reportUsage(_ i: Int, in items: inout [ReportItem]) {
        let used = min(role.maximumUsage, conversations[i].usage.count)
        guard used > 0 else { return }
        var places: [BucketID: Int] = [:]
        for (place, item) in items.enumerated() { places[item.id] = place }
        for use in conversations[i].usage.prefix(used) {
            if let known = places[use.id] {
                items[known].used = (Amount(items[known].used) + use.used).value
                items[known].refused = UInt32(clamping: Int64(items[known].refused) + Int64(use.refused))
            } else if let entry = keys[use.id] {
                places[use.id] = items.count
                var item = ReportItem(range: entry.bucket.range, id: use.id, terms: entry.bucket.terms, used: use.used)
                item.refused = UInt32(clamping: use.refused)
                item.name = name(entry.bucket, key: entry.key)
                item.key = identity(of: entry.bucket, key: entry.key)
                items.append(item)
            }
        }
        conversations[i].usage.removeFirst(used)
    }

    /// The virtual time that a key will be asked for in the next tenth of a second. Nil if the key is quiet, or if the
    /// time is less than two tokens, which are too few for an allowance.
    mutating func expectedSpending(of id: BucketID, _ terms: BucketTerms, now: ClockTime) -> Double? {
        let figures = keys.update(id) { entry in
            entry.refresh(now: now)
            // A turn cannot come earlier when borrowed tokens return. So a key whose callers wait borrows little.
            let spending: Double = entry.bucket.maximumWait > Loans.returningTime ? 0 : entry.traffic.spending
            return (entry.demand.isBusy ? Double(entry.demand.level) : 0, spending)
        }
        guard let (demand, spending) = figures else { return nil }
        // In a small bucket, the axis would overtake a long-lived allowance.
        let window = min(Holder.demandWindow, Double(terms.room(for: .normal) / role.allowanceDivisor))
        let wanted = min(demand * window, Double(terms.room(for: .normal)))
        guard wanted >= Double(2 * terms.emissionInterval) else { return nil }
        // Demand also counts refusals, and overrates a short burst. What is borrowed would be lost in a crash, so it is
        // at most a quarter of a second's real spending.
        let spent = terms.isExact ? 0 : spending / Double(terms.unit) * Double(terms.emissionInterval)
        let ahead = min(wanted, max(Double(Holder.minimumCredit), spent / 4))
        return ahead >= Double(2 * terms.emissionInterval) ? ahead : nil
    }

    /// The allowance that a holder would like to have: what it expects to spend, less what it still has.
    private mutating func want(_ item: ReportItem, store: some AllowanceStore, scaled: Int64, now: ClockTime) -> Int64 {
        guard borrows, let ahead = expectedSpending(of: item.id, item.terms, now: now) else { return 0 }
        // Looks do not tell the owner how large the requests are, and a settlement is no sign that more will come.
        let isAsked: Bool = item.waiting.isEmpty ? item.refused > 0 : item.waiting.contains { $0.time > 0 }
        guard isAsked || item.used > 0 else { return 0 }
        guard item.terms.tolerance <= HeldSpan.longLife || loans.hasRoom(for: item.id) else { return 0 }
        // Returned tokens are for everybody, and must not come straight back as an allowance.
        if item.settlement?.spans.contains(where: { $0.used < $0.end - $0.start }) == true { return 0 }
        if let bucket = keys.bucket(item.id), directory?.isNeverLent(bucket) == true { return 0 }
        let (held, spans) = store.withTable(for: item.id) { table in
            (table.held(item.id, scaled: scaled), table.contents(of: item.id)?.spans ?? [])
        }
        // Ask for large spans, and only if there is room for another. Many small spans would overflow the table and be
        // lost.
        let live = spans.count { $0.end > max($0.start, $0.base + scaled) }
        guard held < Int64(ahead) / 2, live < AllowanceTable.maximumSpans - 1 else { return 0 }
        let hasRoom = store.withTable(for: item.id) { $0.hasRoom(forAllowanceOf: item.id, scaled: scaled) }
        return hasRoom ? Int64(ahead) - held : 0
    }

    /// How many of the first requests fit into one report. A client sends their keys, which may be long.
    private func roomForKeys(in queue: [Waiting], maximumCount: Int) -> Int {
        guard role.isClient else { return min(maximumCount, queue.count) }
        var bytes = 0
        for (i, waiting) in queue.prefix(maximumCount).enumerated() {
            bytes += waiting.request.key.count
            if bytes > Report.maximumKeyBytes { return i + 1 }
        }
        return min(maximumCount, queue.count)
    }

    private func name(_ bucket: RequestedBucket, key: KeyBytes) -> ItemName? {
        guard role.isClient else { return nil }
        let rule = bucket.ruleIndex < 0 ? nil : directory?.ruleName(ofAnyVersion: bucket)
        return ItemName(rule: rule.map { Array($0.utf8) } ?? [], version: bucket.ruleVersion, key: key.array)
    }
}

extension WaitingGroup {
    /// A group of one. Only an owner takes a short turn back, and a client's node does not.
    fileprivate init(_ waiting: Holder.Waiting, ticket: UInt64, toOwner: Bool) {
        let longest: Int64 =
            waiting.request.purpose == .charge ? waiting.request.bucket.terms.maximumDebt : Rule.maximumDelay
        self.init(
            firstTicket: ticket, count: 1, purpose: waiting.request.purpose, time: waiting.request.time ?? 0,
            maximumWait: waiting.request.bucket.mayWait ? min(max(0, waiting.request.maximumWait), longest) : 0,
            priority: waiting.request.bucket.priority)
        (closed, mayRefund) = (waiting.request.closed, toOwner && waiting.request.keepsShortTurns)
    }
}

extension ReportItem {
    /// Adds a request to the last group if it matches. Otherwise starts a new group.
    fileprivate mutating func add(_ request: WaitingGroup) {
        guard var last = waiting.last else { return waiting.append(request) }
        (last.firstTicket, last.count) = (last.firstTicket + UInt64(last.count), 1)
        if last == request { waiting[waiting.count - 1].count += 1 } else { waiting.append(request) }
    }
}

extension [Holder.Waiting] {
    /// The places of the first requests, grouped by bucket, critical ones first. Otherwise they keep their order.
    func placesByBucket(ofFirst count: Int) -> [Int] {
        guard count > 1 else { return [Int](0..<count) }
        // Requests are large, so only their keys are sorted.
        var keys = (0..<count).map { i in
            let id = self[i].request.bucket.id
            return (id.high, id.low, self[i].request.bucket.priority == .critical ? 0 : 1, place: i)
        }
        keys.sort { $0 < $1 }
        return keys.map(\.place)
    }
}
