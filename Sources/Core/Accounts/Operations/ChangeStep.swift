import MillraceBasics
import MillraceJudge
package import MillraceLimiterCore

/// Applies the changes of an operator's request under one rule. ``KeyChanges`` makes each.
struct ChangeStep {
    let request: KeyRequest
    private let author: String
    private let rule: UInt64
    private let policy: AccountPolicy
    /// The account of each item.
    let accounts: [BucketID]
    /// The account under which its idempotency key is remembered.
    var scope: BucketID

    /// Nil if there is no such rule. The keys of a deleted rule can still be erased.
    init?(_ request: KeyRequest, by author: String = "", _ books: Books) {
        let (now, rule): (Moment, UInt64) = (books.now, books.now.hash(ofRule: request.rule))
        let erasesDeleted: Bool = request.items[0].action == .erase && books.rules.pastPeriods[rule] != nil
        guard
            let policy = books.rules.policies[rule]
                ?? (erasesDeleted ? (try? Rule(name: request.rule, limit: .unlimited)).map({ AccountPolicy($0) }) : nil)
        else { return nil }
        (self.request, self.author, self.rule, self.policy) = (request, author, rule, policy)
        accounts = request.items.map { now.account(of: $0.key.span.bytes, rule: rule) }
        scope = accounts[0]
    }

    /// The answer to a request that is invalid or a repeat, whatever its keys have; nil for any other.
    func earlyAnswer(_ calls: borrowing CallMemory, at now: Moment) -> KeyAnswer? {
        if let reason = policy.refusal(ofPlan: request.plan, rule: request.rule) { return .refused(reason) }
        if case .known(let known, let result) = calls.recall(CallID(of: request), in: scope, at: now) {
            return known == .replayed ? answer(returning: Int64(clamping: result), isReplayed: true) : .conflict
        }
        return nil
    }

    /// Makes all changes, which must have no ``refusal(_:)``. The records are for the history.
    func apply(_ books: inout Books, _ calls: inout CallMemory) -> (answer: KeyAnswer, records: [KeyChanges.Record]) {
        let changed: [CompletedChanges.Change] = changes(books).filter { $0.item.action != .show }
        // A window that is about to end keeps the bill that it has now.
        var ending: Set<BucketID> = []
        for change in changed where change.item.action == .newWindow && ending.insert(change.account).inserted {
            let customer = Customer(key: KeyBytes(change.item.key))
            books.update(change.account, rule: rule) { Bookkeeper(at: $1).update(&$0, as: customer) }
        }
        let wasBlocked: Bool = request.items[0].action == .reset && books.load(accounts[0], rule: rule).block != nil
        var records: [KeyChanges.Record] = []
        for change in changed {
            if change.item.action == .newWindow { ending.remove(change.account) }
            let keepsBills: Bool =
                change.item.action == .erase || change.isUnfinished || ending.contains(change.account)
            records += apply(change.item, to: change.account, updatesBills: !keepsBills, &books)
        }
        if policy.journal != nil, !books.now.semantics.lacksReaders {
            addLinesOfTerms(of: changed, wasBlocked: wasBlocked, &books)
        }
        for change in changed where policy.bookkeeping.hasNotices { books.notify(change.account) }
        let returned: Int64 = if case .refund(let tokens)? = records.first?.item.action { tokens } else { 0 }
        if let call = CallID(of: request) {
            calls.remember(
                call, in: scope, under: books.rules.policies[rule], result: UInt64(returned),
                isGrant: request.isLikeGrant, at: books.now)
        }
        return (answer(returning: returned, isReplayed: false), records)
    }

    private func changes(_ books: Books) -> [CompletedChanges.Change] {
        CompletedChanges(of: request, accounts: accounts, under: policy, at: books.now) { books.load($0, rule: rule) }
            .all
    }

    /// Writes one line for each key whose plan or terms the changes name.
    private func addLinesOfTerms(of changes: [CompletedChanges.Change], wasBlocked: Bool, _ books: inout Books) {
        let places: [BucketID: [Int]] = Dictionary(grouping: changes.indices) { changes[$0].account }
        for (i, id) in changes.map(\.account).enumerated() where places[id]![0] == i {
            var line = JournalLine(.terms, at: books.now.time, rule: request.rule)
            (line.key, line.note, line.by) = (changes[i].item.key, request.note, author)
            line.terms = JournalLine.Terms(
                namedBy: places[id]!.map { changes[$0].item.action }, of: books.load(id, rule: rule),
                wasBlocked: wasBlocked)
            if line.terms != nil { books.journal.add(line, of: id) }
        }
    }

    func refusal(_ books: Books) -> KeyAnswer? {
        if policy.journal != nil, books.journal.room == .none, !request.isReadOnly {
            return .unavailable(Shortage.journal.text)
        }
        let changes: [CompletedChanges.Change] = changes(books)
        var whole: KeyRequest = request
        whole.items = changes.map(\.item)
        let check = KeyChangeCheck(of: whole, under: policy, zones: books.store.details.zones, at: books.now)
        if let reason = check.refusal(loading: { books.load(changes[$0].account, rule: rule) }) {
            return .refused(reason)
        }
        guard case .refund = request.items[0].action,
            !KeyChanges(at: books.now).knowsWhatIsSpent(by: books.load(accounts[0], rule: rule))
        else { return nil }
        return .unavailable("the key has more loans or waiting calls than the cluster can tell apart: try again")
    }

    func apply(_ item: KeyRequest.Item, to id: BucketID, updatesBills: Bool, _ books: inout Books)
        -> [KeyChanges.Record]
    {
        let other: [Period] = item.action.resetsRate ? books.rules.otherPeriods(of: rule, policy) : []
        let counters: [BucketID] = other.map { CounterTerms.id(of: $0, in: id) }
        var account: Account = books.load(id, rule: rule, counters: counters)
        var cause = Journal.Cause(item.action.kindOfLine, note: request.note)
        cause.by = author
        switch item.action {
        case .refund, .credit, .setCredits: books.noteHolds(of: &account)
        case .used: account.holds = books.holds.held(in: account)
        case .replay(let line):
            account.holds = books.holds.held(in: account)
            (cause.note, cause.counted) = (line.note, min(line.window, books.now.time))
            cause.plan = account.plan(of: line, under: policy, at: books.now.time)
            cause.granted = line.details?.granted ?? 0
        case .grant(let tokens) where !books.now.semantics.lacksAudit:
            cause.kind = .grant
            cause.granted = tokens
            cause.counted = books.now.time
        case .plan, .until, .erase: books.skippedEnds.forget(id)
        default: break
        }
        let changes = KeyChanges(at: books.now)
        let records: [KeyChanges.Record] = changes.apply(
            item, to: &account, under: policy, requesting: changes.plan(of: item, in: request, policy), other: other)
        if updatesBills { Bookkeeper(at: books.now).update(&account, as: Customer(key: KeyBytes(item.key))) }
        books.save(account, as: cause)
        guard item.action == .erase else { return records }
        books.expired.apply(.erase(marks: true), to: id)
        books.notices.forget(item.key, ofRule: request.rule)
        books.journal.erase(item.key, id, ofRule: request.rule, by: author, at: books.now.time)
        return records
    }

    private func answer(returning tokens: Int64, isReplayed: Bool) -> KeyAnswer {
        if case .refund = request.items[0].action { return .refunded(tokens, isReplayed: isReplayed) }
        return isReplayed ? .replayed(nil) : .done(nil)
    }
}

extension KeyRequest {
    var isLikeGrant: Bool { items.contains(where: \.action.isLikeGrant) || others.contains(where: \.isLikeGrant) }
}

extension KeyRequest.Action {
    /// Whether it is worth money each time. Its id is then remembered for a week, since such repeats may come late.
    fileprivate var isLikeGrant: Bool {
        switch self {
        case .grant, .credit, .refund, .newWindow, .replay: true
        case .show, .reset, .block, .plan, .setCredits, .startDay, .startMonth, .timeZone, .quotas, .used, .paid,
            .until,
            .thenNewWindow, .thenSameWindow, .cap, .erase:
            false
        }
    }

    fileprivate var kindOfLine: JournalLine.Kind {
        switch self {
        case .credit, .setCredits: .credits
        case .refund: .refund
        case .erase: .erase
        case .replay: .replay
        case .show, .reset, .block, .plan, .grant, .startDay, .startMonth, .timeZone, .quotas, .used, .paid, .until,
            .thenNewWindow, .thenSameWindow, .cap, .newWindow:
            .set
        }
    }
}

extension CallID {
    package init?(of request: KeyRequest) {
        guard let key = request.idempotencyKey, !request.isReadOnly else { return nil }
        let parts: [[UInt8]] = request.parts.map { part in
            var writer = ByteWriter()
            if !request.others.isEmpty { writer.write(part.rule) }
            for item in part.items { writer.write(item) }
            return writer.bytes
        }
        // A repeat may have the parts in another order.
        self.init(key, ofChanges: Array(parts.sorted { $0.lexicographicallyPrecedes($1) }.joined()))
    }
}
