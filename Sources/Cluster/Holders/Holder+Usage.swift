import MillraceBasics
package import MillraceLimiterCore

// What this holder and its clients have spent, on its way to the owners.

extension Holder {
    /// Records the total weight of a bucket's unsatisfied clients.
    package mutating func weigh(_ id: BucketID, clients weight: Int64, now: ClockTime) {
        keys.update(id) { $0.shortfall.weigh(clients: UInt32(clamping: weight), now: now) }
    }

    /// This holder's weight for a bucket, as its reports state it.
    func weight(of id: BucketID, now: ClockTime) -> UInt32 {
        switch role {
        case .node: min(Report.maximumWeight, keys.shortfall(id)?.weight(now: now) ?? 1)
        case .client(let weight): weight
        }
    }

    /// Counts what a client spent and refused as this node's own usage. So it adds to the node's demand, and the owner
    /// hears of it.
    package mutating func noteUsage(
        of bucket: RequestedBucket, key: [UInt8], used: Int64, refused: Int64, store: some AllowanceStore,
        now: ClockTime
    ) {
        let interval = bucket.terms.emissionInterval
        let used = min(used, Holder.maximumNotedUse)
        let counted = RuleDecisions(clientTokens: UInt64(max(0, used)))
        store.withTable(for: bucket.id) { $0.decisions.add(counted, for: bucket) }
        // The numbers come from a message. Each is capped at one whole bucket.
        let maximumTokens = bucket.room / interval
        let spent = keys[bucket.id]?.demand.hasBegun == true ? min(maximumTokens, used / bucket.terms.unit) : 0
        let asked = (Amount(spent) + min(maximumTokens, refused)) * interval
        keys.ask(bucket, key: KeyBytes(key), asked: asked.value, requests: (Amount(spent) + refused).value, now: now)
        keys.update(bucket.id) { $0.traffic.count(admitted: used, refused: refused) }
        report(AllowanceTable.Usage(id: bucket.id, used: used, refused: Int(refused)), in: bucket.range, now: now)
    }

    /// Puts usage into the next report to its range's owner.
    private mutating func report(_ use: AllowanceTable.Usage, in range: RangeID, now: ClockTime) {
        guard let owner = owners[range] else { return keepUnheard(use.used, of: use.id, in: range) }
        let i = conversation(with: owner, now: now)
        // If an owner stays silent for a long time, the rest is dropped. No promise depends on usage.
        if conversations[i].usage.count < Holder.maximumUsage { conversations[i].usage.append(use) }
    }

    /// Keeps spent tokens for a range's next owner.
    mutating func keepUnheard(_ used: Int64, of id: BucketID, in range: RangeID) {
        guard used > 0, !role.isClient, unheardUsage.count < Holder.maximumUsage else { return }
        unheardUsage.append((range, AllowanceTable.Usage(id: id, used: used, refused: 0)))
    }

    /// Keeps the usage that a former owner has not confirmed. After a long silence, it is too late for the next owner.
    mutating func keepUnheard(of conversation: Conversation, now: ClockTime) {
        guard now - (conversation.unansweredSince ?? now) < Holder.reportingTime else { return }
        for item in conversation.outstanding?.items ?? [] { keepUnheard(item.used, of: item.id, in: item.range) }
        for use in conversation.usage {
            if let range = keys.bucket(use.id)?.range { keepUnheard(use.used, of: use.id, in: range) }
        }
    }

    /// Collects what this process's callers have used.
    mutating func collectUsage(store: some AllowanceStore, now: ClockTime) {
        let scaled = drift.longest(now.ns)
        var usage: [AllowanceTable.Usage] = []
        var returned: [(view: AccountView, tokens: Int64)] = []
        for id in loans.due(at: now) { settleSpent(of: id, returnsRest: true, store: store, now: now) }
        store.withEachTable { table in
            table.refresh(scaled: scaled)
            guard !table.isEmpty else { return }
            // This comes first, so that the records with usage are still there below.
            table.clear(4, scaled: scaled)
            if table.hasUsage { table.takeUsage(limit: Report.maximumItems, scaled: scaled) { usage.append($0) } }
            if !table.accounts.returned.isEmpty { returned += table.accounts.returned.takeAll() }
        }
        sendReturned(returned, now: now)
        if unheardUsage.contains(where: { owners[$0.range] != nil }) {
            for (range, use) in unheardUsage.takeAll() { report(use, in: range, now: now) }
        }
        for use in usage {
            if use.used > 0 { settleSpent(of: use.id, store: store, now: now) }
            // A key that was replaced in the cache has no demand to report.
            guard let entry = keys[use.id] else { continue }
            let interval = entry.bucket.terms.emissionInterval
            let spent = Amount(entry.demand.hasBegun ? use.used / entry.bucket.terms.unit : 0)
            // Refusals count as demand for one whole bucket at most.
            let refused = min((Amount(Int64(use.refused)) * interval).value, entry.bucket.room)
            keys.update(use.id) { entry in
                entry.demand.add((spent * interval + refused).value, requests: (spent + Int64(use.refused)).value)
                entry.traffic.count(admitted: use.used, refused: Int64(use.refused))
                if use.refused > 0 { entry.shortfall.noteRefusal(now: now) }
            }
            report(use, in: entry.bucket.range, now: now)
        }
        noteDueSettlements()
    }
}
