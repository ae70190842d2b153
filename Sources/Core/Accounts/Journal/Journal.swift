import MillraceBasics
package import MillraceLimiterCore

/// Every change of a bill or of a balance under the rules that say `journal`, until one reader has acknowledged it
/// (docs/internals/log.md, "The journal").
package struct Journal: Sendable {
    /// Why a key is saved. Its lines say that.
    struct Cause {
        var kind: JournalLine.Kind
        var note: CallNote?
        var by: String = ""
        /// The part of the new usage that was lent.
        var lent: Int64 = 0
        /// When a reservation that ends was counted. Its end has a line even if nothing changes.
        var counted: Int64?
        /// The plan that has counted that reservation.
        var plan: PlanID?

        init(_ kind: JournalLine.Kind, note: CallNote? = nil) { (self.kind, self.note) = (kind, note) }
    }

    private var outbox = Outbox()
    /// The size of the outbox in bytes. Beyond it, the oldest lines go.
    package var capacity: Int = Journal.maximumBytes
    /// The last line that the reader has acknowledged, and how many have gone before it did.
    private var acknowledged: UInt64 = 0
    private var dropped: UInt64 = 0
    /// The rules that have ever had a journal, each with the ``Period/counter`` of its last break; 0 after `stopped`.
    private var periods: [String: UInt64] = [:]
    /// The clusters that this one was restored from, each with the number of its last line here.
    private var ancestors: [(cluster: UInt64, count: UInt64)] = []
    private var owesRestore: Bool = false
    /// The periods that the rules have now, while those differ. Only a batch has a time for their breaks.
    private var wanted: [String: UInt64]?

    package static let maximumBytes: Int = 256 << 20
    private static let maximumAncestors: Int = 64
    /// Beyond so many rules, those without a journal are forgotten.
    private static let maximumRules: Int = 4 * RuleDirectory.maximumRules

    // MARK: Lines

    /// Writes the lines that explain how a key differs from `old`. Its rule has a journal. `lostPlans` names the plans
    /// that the rule may no longer have.
    mutating func add(_ new: Account, since old: Account, _ cause: Cause, lostPlans: [PlanID: String], at now: Moment) {
        guard let key = (new.name ?? old.name)?.key else { return }
        var line = JournalLine(cause.kind, at: now.time, rule: new.policy!.name)
        (line.keyBytes, line.note, line.by) = (key, cause.note, cause.by)
        // Credits that a take-back had missed come back whole, and then go in a line of their own.
        let balance: Int64 = new.credits + new.forfeited
        var credits: Int64 = balance - old.credits
        for movement in new.movements(since: old, orIn: cause.counted ?? (credits == 0 ? nil : now.time), at: now) {
            if movement.repeatsStart {
                var warning = JournalLine(.break, at: now.time, rule: line.rule)
                (warning.keyBytes, warning.reason) = (key, .window)
                add(warning, of: new.id)
            }
            let lent: Int64 = min(cause.lent, max(0, movement.tokens))
            line.figures = JournalLine.Figures(
                window: movement.start, tokens: movement.tokens - lent, usedAfter: movement.usedAfter - lent,
                credits: credits, creditsAfter: balance)
            if let own = movement.plan, case let plan = movement.tokens == 0 ? cause.plan ?? own : own {
                line.figures?.plan = new.policy?.name(of: plan) ?? lostPlans[plan] ?? ""
            }
            if lent == 0 || lent < movement.tokens || credits != 0 { add(line, of: new.id) }
            credits = 0
            guard lent > 0, case var loan = line else { continue }
            (loan.kind, loan.note, loan.figures!.credits) = (.borrow, nil, 0)
            (loan.figures!.tokens, loan.figures!.usedAfter) = (lent, movement.usedAfter)
            add(loan, of: new.id)
        }
        guard new.forfeited > 0, var figures = line.figures else { return }
        (figures.tokens, figures.credits, figures.creditsAfter) = (0, -new.forfeited, new.credits)
        (line.kind, line.note, line.figures) = (.credits, nil, figures)
        add(line, of: new.id)
    }

    /// `account` is nil if an erasure must leave the line alone.
    mutating func add(_ line: JournalLine, of account: BucketID?) {
        outbox.append(line, mark: account.map { $0.high | 1 } ?? 0)
        while outbox.bytes > capacity {
            outbox.free(through: outbox.gone + 1)
            dropped += 1
        }
    }

    /// Blanks a key's waiting lines, and tells the reader to do the same with those that it has.
    mutating func erase(_ key: [UInt8], _ account: BucketID, ofRule rule: String, by author: String, at time: Int64) {
        guard periods[rule] != nil else { return }
        outbox.erase(mark: account.high | 1)
        var line = JournalLine(.erase, at: time, rule: rule)
        (line.key, line.by) = (key, author)
        add(line, of: nil)
    }

    /// Renames the keys in these rules' waiting lines, and tells the reader to do the same with those that it has.
    mutating func useFingerprints(inRules rules: Set<String>, at now: Moment) {
        let known: [String] = rules.filter { periods[$0] != nil }.sorted()
        guard !known.isEmpty else { return }
        outbox.rewrite { line in
            guard rules.contains(line.rule), let key = line.key.map({ KeyFingerprint.name(of: $0) }) else { return nil }
            line.key = key
            return now.account(of: key.span.bytes, rule: now.hash(ofRule: line.rule)).high | 1
        }
        for rule in known { addBreak(.hashed, of: rule, at: now.time) }
    }

    // MARK: Breaks

    var owesBreaks: Bool { owesRestore || wanted != nil }

    /// Takes the rules in force.
    mutating func follow(_ policies: [AccountPolicy]) {
        var new: [String: UInt64] = periods.mapValues { _ in 0 }
        for policy in policies { if let period = policy.journal { new[policy.name] = period } }
        wanted = new == periods ? nil : new
    }

    /// Notes that the lines go to a new cluster. The old one may give others the same numbers.
    mutating func leave(cluster: UInt64) {
        (ancestors, owesRestore) = ((ancestors + [(cluster, outbox.count)]).suffix(Journal.maximumAncestors), true)
    }

    mutating func addOwedBreaks(at time: Int64) {
        if owesRestore { addBreak(.restore, at: time) }
        for (name, period) in (wanted ?? [:]).sorted(by: { $0.key < $1.key }) where period != periods[name] ?? 0 {
            addBreak(period == 0 ? .stopped : periods[name] ?? 0 == 0 ? .started : .period, of: name, at: time)
        }
        (periods, wanted, owesRestore) = (wanted ?? periods, nil, false)
        if periods.count > Journal.maximumRules { periods = periods.filter { $0.value != 0 } }
    }

    mutating func noteStepOfClock(to time: Int64) { if isInUse { addBreak(.clock, at: time) } }

    private var isInUse: Bool { (wanted ?? periods).values.contains { $0 != 0 } }

    private mutating func addBreak(_ reason: JournalLine.Reason, of rule: String = "", at time: Int64) {
        var line = JournalLine(.break, at: time, rule: rule)
        line.reason = reason
        add(line, of: nil)
    }

    // MARK: The reader

    /// The place behind the last line.
    package func end(in cluster: UInt64) -> JournalPage.Cursor { Journal.cursor(outbox.count, in: cluster) }

    /// The notices' cursors have the cluster's own number.
    private static func cursor(_ count: UInt64, in cluster: UInt64) -> JournalPage.Cursor {
        JournalPage.Cursor(cluster: ~cluster, count: count)
    }

    /// The last line before a cursor; nil if the cursor is foreign. It may be ahead of this replica.
    package func number(before cursor: JournalPage.Cursor, in cluster: UInt64) -> UInt64? {
        guard cursor.cluster != ~cluster else { return cursor.count }
        return ancestors.last { cursor.cluster == ~$0.cluster }.map { min($0.count, cursor.count) }
    }

    /// Up to `top` lines after a cursor, or else from the oldest one that is not acknowledged.
    package func page(after cursor: JournalPage.Cursor?, top: Int, in cluster: UInt64) -> JournalAnswer {
        guard let last = cursor == nil ? acknowledged : number(before: cursor!, in: cluster) else {
            return .foreignCursor
        }
        let start: UInt64 = max(last, outbox.gone)
        let (bytes, count): ([UInt8], Int) = outbox.lines(after: start, top: min(top, JournalPage.maximumTop))
        return .page(
            JournalPage(
                bytes: bytes, count: count, next: Journal.cursor(start + UInt64(count), in: cluster),
                missed: last < outbox.gone))
    }

    mutating func acknowledge(through last: UInt64) -> JournalAnswer {
        guard last <= outbox.count else { return .foreignCursor }
        outbox.free(through: last)
        acknowledged = max(acknowledged, last)
        return .acknowledged(waiting: outbox.count - outbox.gone)
    }

    package func figures(at time: Int64) -> JournalFigures {
        var figures = JournalFigures()
        // A restore writes its break even if no rule has ever had a journal.
        guard !(wanted ?? periods).isEmpty else { return figures }
        (figures.isInUse, figures.lines, figures.dropped) = (isInUse, outbox.count, dropped)
        (figures.waiting, figures.used) = (outbox.count - outbox.gone, Double(outbox.bytes) / Double(max(1, capacity)))
        figures.oldestAge = outbox.oldest.map { max(0, (Amount(time) - $0).value) } ?? 0
        return figures
    }

    // MARK: Snapshots

    var expectedBytes: Int { outbox.bytes }

    func encode(into writer: inout ByteWriter) {
        for number in [acknowledged, dropped] { writer.write(number) }
        writer.write(each: periods.sorted { $0.key < $1.key }) { writer, rule in
            writer.write(rule.key)
            writer.write(rule.value)
        }
        writer.write(each: ancestors) { for number in [$1.cluster, $1.count] { $0.write(number) } }
        writer.write(owesRestore)
        outbox.encode(into: &writer)
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        (acknowledged, dropped) = try (reader.read(), UInt64(max(0, reader.read(Int64.self))))
        for _ in 0..<(try reader.readCount(bytesEach: 13)) {
            let name: String = try reader.readString(limit: Rule.maximumNameLength)
            periods[name] = try reader.read(UInt64.self)
        }
        for _ in 0..<(try reader.readCount(limit: Journal.maximumAncestors, bytesEach: 16)) {
            try ancestors.append((reader.read(), reader.read()))
        }
        owesRestore = try reader.readBool()
        try outbox.read(from: &reader)
    }
}
