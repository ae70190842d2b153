import MillraceBasics
import MillraceLimiterCore

/// The items of a report while it is put together: first its requests, then usage, settlements and wanted allowances.
struct ReportDraft: ~Copyable {
    private let role: Holder.Role
    private let directory: RuleDirectory?
    private let now: ClockTime
    private(set) var items: [ReportItem] = []

    init(role: Holder.Role, directory: RuleDirectory?, requests: Int, now: ClockTime) {
        (self.role, self.directory, self.now) = (role, directory, now)
        items.reserveCapacity(requests)
    }

    /// Adds a request. Equal requests for one bucket with consecutive tickets travel as one group.
    mutating func add(_ waiting: WaitingRequest, ticket: UInt64, owners: RangeOwners, loans: borrowing OwnerLoans) {
        let place: Int = place(of: waiting.request, loans: loans)
        items[place].add(WaitingGroup(waiting, ticket: ticket, toOwner: !role.isClient))
        guard var refund = waiting.step?.refund else { return }
        refund.epoch = owners.epoch(of: waiting.request.bucket.range)
        items[place].refunds.append(refund)
    }

    /// Takes as much usage as fits.
    mutating func take(_ usage: inout [AllowanceTable.Usage], keys: HotKeys) {
        let used = min(role.maximumUsage, usage.count)
        guard used > 0 else { return }
        var places: [BucketID: Int] = [:]
        for (place, item) in items.enumerated() { places[item.id] = place }
        for use in usage.prefix(used) {
            if let known = places[use.id] {
                items[known].used = (Amount(items[known].used) + use.used).value
                items[known].refused = UInt32(clamping: Int64(items[known].refused) + Int64(use.refused))
            } else if let entry = keys[use.id] {
                places[use.id] = items.count
                var item = ReportItem(range: entry.bucket.range, id: use.id, terms: entry.bucket.terms, used: use.used)
                item.refused = UInt32(clamping: use.refused)
                name(&item, entry.bucket, key: entry.key)
                items.append(item)
            }
        }
        usage.removeFirst(used)
    }

    /// Takes as many settlements as fit. Each says how much of a span was spent, so that the owner can reuse the rest.
    mutating func take(
        _ waiting: inout [SettledAllowance], for conversation: Conversation, owners: RangeOwners,
        loans: borrowing OwnerLoans
    ) {
        // An owner takes an item's settlement before its requests.
        var places = Dictionary(zip(items.map(\.id), items.indices)) { first, _ in first }
        for settled in waiting.takeAll().sorted(by: { $0.span.start < $1.span.start }) {
            let (bucket, range) = (settled.bucket, settled.bucket.range)
            // Only the owner that has handed out a span can take it back.
            guard settled.span.tag == loans.brackets[range].tag, settled.span.generation == loans.brackets.generation,
                owners[range] == conversation.processID
            else { continue }
            let known = places[bucket.id].flatMap { items[$0].terms == bucket.terms ? $0 : nil }
            guard known != nil || items.count < role.maximumUsage else {
                waiting.append(settled)
                continue
            }
            // Even without the settlement, the item makes the owner read the axis of the range.
            let look = PendingRequest(bucket: bucket, key: settled.key, cost: 0, number: 0)
            let place: Int = if let known { known } else { place(of: look, loans: loans) }
            places[bucket.id] = place
            let reading: AxisReading? = conversation.reading(of: range, by: loans.brackets)
            guard var settlement = items[place].settlement ?? reading.map({ Settlement(asOf: $0, spans: []) }),
                settlement.spans.count < Settlement.maximumSpans
            else {
                waiting.append(settled)
                continue
            }
            settlement.spans.append(SettledSpan(start: settled.span.start, end: settled.span.end, used: settled.used))
            items[place].settlement = settlement
        }
    }

    /// Says for each item how much the holder would like to borrow, and with what weight it competes.
    mutating func askForAllowances(loans: borrowing OwnerLoans, keys: inout HotKeys, store: some AllowanceStore) {
        let scaled: Int64 = loans.drift.longest(now.ns)
        for place in items.indices {
            items[place].want = loans.want(items[place], keys: &keys, store: store, scaled: scaled, now: now)
            if items[place].want > 0, let bucket = keys.bucket(items[place].id) {
                items[place].reportsSpent = loans.reportsSpending(of: bucket)
            }
            items[place].weight = keys.weight(of: items[place].id, as: role, now: now)
        }
    }

    /// The index of the item for a request's bucket. Adds the item if it is missing.
    private mutating func place(of request: PendingRequest, loans: borrowing OwnerLoans) -> Int {
        let bucket = request.bucket
        // A client may use two limits under one identity. In one item, a request could break the other one's limit,
        // and the owner would refuse the whole report.
        var place = items.count - 1
        while place >= 0, items[place].id == bucket.id, items[place].terms != bucket.terms { place -= 1 }
        if place >= 0, items[place].id == bucket.id { return place }
        var item = ReportItem(range: bucket.range, id: bucket.id, terms: bucket.terms)
        // A client names no predecessors: its node looks them up.
        if !role.isClient { item.predecessors = loans.predecessors(of: bucket, key: request.keyBytes, now: now) }
        name(&item, bucket, key: request.keyBytes)
        items.append(item)
        return items.count - 1
    }

    /// A node gives the identity of the item's key. A client gives its rule and its key, and its node finds the rest.
    @inline(__always)
    private func name(_ item: inout ReportItem, _ bucket: RequestedBucket, key: KeyBytes) {
        guard role.isClient else {
            item.key = directory?.identityWithPlan(of: bucket, key: key)
            return
        }
        let rule = bucket.ruleIndex < 0 ? nil : directory?.ruleName(ofAnyVersion: bucket)
        item.name = ItemName(rule: rule.map { Array($0.utf8) } ?? [], version: bucket.ruleVersion, key: key.array)
    }
}

extension WaitingGroup {
    /// A group of one. Only an owner takes a short turn back, and a client's node does not.
    fileprivate init(_ waiting: WaitingRequest, ticket: UInt64, toOwner: Bool) {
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
