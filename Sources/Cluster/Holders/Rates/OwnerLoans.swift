import MillraceBasics
import MillraceLimiterCore

/// The allowances that a holder borrows from owners: how much it wants, the brackets by which it spends them, and what
/// it settles.
///
/// A holder settles a long allowance: it tells the owner which parts are spent, and returns the rest when the key has
/// gone quiet. The `tat` can fall by that rest only if the owner knows that the spans above it are spent. Short
/// allowances are settled too if callers may give tokens back (docs/internals/owners.md, "Holders"). Each method that
/// settles spans passes them to `settle`, for the next report.
struct OwnerLoans: ~Copyable {
    typealias Settle = (SettledAllowance) -> Void

    private let role: Holder.Role
    private(set) var directory: RuleDirectory?
    private(set) var drift = DriftBound.standard
    private(set) var brackets = Brackets()
    private var loans: Loans
    /// Whether the holder asks for allowances. It stops asking before it leaves.
    private var borrows: Bool = true
    /// How many allowances were put into the table, and how many found no room there.
    private(set) var installedCount: UInt64 = 0
    private(set) var lostCount: UInt64 = 0
    private let inPlace = InPlace()

    init(role: Holder.Role) {
        self.role = role
        loans = Loans(capacity: 2 * role.hotKeys)
    }

    /// Brings the busy keys up to date, and returns the allowances that nobody will spend under the new rules.
    mutating func follow(_ directory: RuleDirectory?, keys: inout HotKeys) {
        self.directory = directory
        guard let directory else { return }
        var outdated: [(bucket: RequestedBucket, key: [UInt8])] = loans.all.map { (loans[$0]!.bucket, loans[$0]!.key) }
        outdated.removeAll { directory.current($0.bucket, key: KeyBytes($0.key)) != nil }
        keys.updateEach { entry in
            // Reports about a key whose requests the table decides have no other source for its rule's settings.
            if let current = directory.current(entry.bucket, key: entry.key) {
                entry.bucket = current
            } else if !entry.demand.isNegligible {
                outdated.append((entry.bucket, entry.key.array))
            }
        }
        for (bucket, key) in outdated where bucket.ruleHash != 0 { loans.end(bucket, key: key) }
    }

    // MARK: Brackets

    mutating func setDrift(_ drift: DriftBound) { self.drift = drift }

    /// The bracket of a range's newest known epoch; nil if none is known.
    func bracket(of range: RangeID) -> Holder.Bracket? {
        let bracket = brackets[range]
        return bracket.epoch == 0 ? nil : bracket
    }

    /// Takes a reading from the answer to a report that was first `sent` at this time.
    mutating func take(_ reading: AxisReading, sent: ClockTime, store: some AllowanceStore, now: ClockTime) {
        brackets.narrow(by: reading, sent: sent, isClient: role.isClient, drift: drift, store: store, now: now)
    }

    /// Notes that a client has connected to a node, which may know other epochs.
    mutating func changeNode() { brackets.changeNode() }

    mutating func distrustClock(store: some AllowanceStore) { brackets.distrustClock(store: store) }

    /// The buckets that the key had under earlier versions of its rule, and that may not have refilled yet.
    func predecessors(of bucket: RequestedBucket, key: KeyBytes, now: ClockTime) -> [RuleDirectory.Predecessor] {
        guard directory?.remembersVersions == true else { return [] }
        let axis = bracket(of: bucket.range).map { AxisTime(ns: $0.base + drift.longest(now.ns)) }
        return directory?.predecessors(of: bucket, key: key.array, axis: axis ?? .never) ?? []
    }

    /// Makes the table ask before it refuses a bucket's next request.
    func doubtRefusals(of id: BucketID, store: some AllowanceStore, now: ClockTime) {
        let scaled: Int64 = drift.longest(now.ns)
        store.withTable(for: id) { $0.doubtRefusals(of: id, scaled: scaled) }
    }

    /// Lets the table give long waits for these buckets. It skips buckets with a loan, since an allowance in the same
    /// answer was lent after the verdict.
    func confirmWaits(of buckets: [BucketID], store: some AllowanceStore) {
        for id in buckets where loans[id] == nil { store.withTable(for: id) { $0.confirmWaits(of: id) } }
    }

    // MARK: Borrowing

    var isEmpty: Bool { loans.isEmpty }

    func hasLoan(of id: BucketID) -> Bool { loans[id] != nil }

    /// Whether the owner should hear what is spent of a bucket's allowances, however soon they expire.
    func reportsSpending(of bucket: RequestedBucket) -> Bool {
        !role.isClient && directory?.mayGetTokensBack(bucket) == true
    }

    /// The allowance that a holder would like to have: what it expects to spend, less what it still has.
    func want(_ item: ReportItem, keys: inout HotKeys, store: some AllowanceStore, scaled: Int64, now: ClockTime)
        -> Int64
    {
        guard borrows, let ahead = keys.expectedSpending(of: item.id, item.terms, as: role, in: directory, now: now)
        else { return 0 }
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

    /// Puts an answer's item into the table. A key `isQuiet` if its report had no usage.
    mutating func install(
        _ item: AnswerItem, terms: BucketTerms?, isQuiet: Bool, bracket: Holder.Bracket, keys: HotKeys,
        store: some AllowanceStore, now: ClockTime, settle: Settle
    ) {
        let scaled = drift.longest(now.ns)
        let interval = terms?.emissionInterval ?? 0
        let tolerance = terms?.room(for: .normal) ?? 0
        let axis = bracket.base + scaled
        // Other nodes may lower the `tat`. So a quiet key is refused locally only once its requests keep being refused.
        let isEmpty: Bool = item.tat.ns + interval > axis + tolerance
        let isExact: Bool = isQuiet && item.allowance == nil && keys.shortfall(item.id)?.persists(now: now) == false
        // A record is needed only if there is something to spend, or if the next request will be refused.
        let isNeeded: Bool = item.allowance != nil || isEmpty && !isExact
        guard isNeeded || isEmpty || item.mayFall else { return }
        var loan = item.allowance.flatMap {
            self.loan(of: item.id, for: $0, axis: AxisTime(ns: axis), keys: keys, now: now)
        }
        var spent: [HeldSpan] = []
        let isInstalled = store.withTable(for: item.id) { table in
            // An old record may have the bracket of another epoch. The new `tat` must not be compared with that one.
            let isInstalled =
                !isNeeded && !table.contains(item.id)
                || table.install(
                    item.id, span: item.allowance.map { ($0.start, $0.end) }, tat: item.tat, base: bracket.base,
                    tag: bracket.tag, scaled: scaled)
            if item.mayFall { table.expectReturns(of: item.id, tat: item.tat, scaled: scaled) }
            if item.mayFall, isExact { table.doubtRefusals(of: item.id, scaled: scaled) }
            // Under the same lock, so that the new span is known before anybody spends from it.
            if loan != nil { spent = table.spentSpans(of: item.id, since: &loan!.spans) }
            return isInstalled
        }
        guard let allowance = item.allowance else { return }
        if isInstalled { installedCount += 1 } else { lostCount += 1 }
        guard let loan else { return }
        loans[item.id] = loan
        for span in spent { settle(loan.settled(span, used: span.time)) }
        guard !isInstalled else { return }
        let whole = HeldSpan(
            start: allowance.start, end: allowance.end, base: bracket.base, tag: bracket.tag,
            generation: brackets.generation)
        settle(loan.settled(whole, used: 0))
    }

    /// The loan that a new allowance begins or continues; nil if it is left to expire.
    private func loan(of id: BucketID, for allowance: Allowance, axis: AxisTime, keys: HotKeys, now: ClockTime)
        -> Loans.Loan?
    {
        let due = borrows ? now + Loans.keepingTime : now
        if var known = loans[id] {
            known.due = due
            return known
        }
        // The bracket is ahead of the axis. So add a margin, or the owner could await a settlement that never comes.
        let isLong = allowance.isLong(at: axis - HeldSpan.longLife / 8)
        guard let bucket = keys.bucket(id), isLong || reportsSpending(of: bucket) else { return nil }
        return Loans.Loan(bucket: bucket, key: keys[id]!.key.array, due: due)
    }

    // MARK: Settling

    /// Settles what was spent of a bucket's allowances since the last call. With `returnsRest`, it also returns the
    /// remainder, and the loan ends.
    mutating func settleSpent(
        of id: BucketID, returnsRest: Bool = false, store: some AllowanceStore, now: ClockTime, settle: Settle
    ) {
        guard var loan = loans[id] else { return }
        let (tag, scaled) = (brackets[loan.bucket.range].tag, drift.longest(now.ns))
        var ended: [(span: HeldSpan, used: Int64)] = []
        store.withTable(for: id) { table in
            for span in table.spentSpans(of: id, since: &loan.spans) { ended.append((span, span.time)) }
            guard returnsRest else { return }
            for span in loan.spans where span.tag == tag {
                if let rest = table.takeOut(span, of: id, scaled: scaled) { ended.append((rest, 0)) }
            }
        }
        loans[id] = returnsRest ? nil : loan
        for (span, used) in ended { settle(loan.settled(span, used: used)) }
    }

    /// Returns the loans whose keys have gone quiet.
    mutating func returnDue(store: some AllowanceStore, now: ClockTime, settle: Settle) {
        for id in loans.due(at: now) { settleSpent(of: id, returnsRest: true, store: store, now: now, settle: settle) }
    }

    /// Returns all loans, and asks for no more.
    mutating func stopBorrowing(store: some AllowanceStore, now: ClockTime, settle: Settle) {
        borrows = false
        for id in loans.all { settleSpent(of: id, returnsRest: true, store: store, now: now, settle: settle) }
    }

    mutating func resumeBorrowing() { borrows = true }

    /// Lets the rest of a bucket's allowances go back with the next tick, even if they are short.
    mutating func returnSoon(_ bucket: RequestedBucket, key: [UInt8], store: some AllowanceStore) {
        if store.withTable(for: bucket.id, { $0.contains(bucket.id) }) { loans.end(bucket, key: key) }
    }

    /// Ends a loan without a settlement, because its key was reset.
    mutating func drop(_ id: BucketID) { loans[id] = nil }

    /// Lets `body` take spans out of a bucket's allowances for a client, which will settle them. The spans spent so far
    /// are settled first, since afterwards they would look the same as the lent ones.
    mutating func takeOut<Result>(
        of id: BucketID, store: some AllowanceStore, _ body: (inout AllowanceTable) -> Result, settle: Settle
    ) -> Result {
        guard var loan = loans[id] else { return store.withTable(for: id, body) }
        var spent: [HeldSpan] = []
        let result = store.withTable(for: id) { table in
            spent = table.spentSpans(of: id, since: &loan.spans)
            defer { _ = table.spentSpans(of: id, since: &loan.spans) }
            return body(&table)
        }
        loans[id] = loan
        for span in spent { settle(loan.settled(span, used: span.time)) }
        return result
    }

    /// A client's settlement as this holder's own; nil if its epoch is over.
    func settled(_ span: SettledSpan, of bucket: RequestedBucket, key: [UInt8], epoch: UInt64) -> SettledAllowance? {
        let bracket = brackets[bucket.range]
        guard bracket.epoch == epoch else { return nil }
        let held = HeldSpan(
            start: span.start, end: span.end, base: bracket.base, tag: bracket.tag, generation: brackets.generation)
        return SettledAllowance(bucket: bucket, key: key, span: held, used: span.used)
    }
}

extension Loans.Loan {
    /// The settlement of a span that is no longer in the table.
    fileprivate func settled(_ span: HeldSpan, used: Int64) -> SettledAllowance {
        SettledAllowance(bucket: bucket, key: key, span: span, used: used)
    }
}
