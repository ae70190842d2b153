import MillraceBasics
import MillraceJudge
package import MillraceLimiterCore

/// Every change of a bill or of a balance under the rules that say `journal`, until all readers have acknowledged
/// it (docs/internals/log.md, "The journal").
package struct Journal: Sendable {
    /// Why a key is saved. Its lines say that.
    struct Cause {
        var kind: JournalLine.Kind
        var note: CallNote?
        var by: String = ""
        /// The part of the new usage that was lent.
        var lent: Int64 = 0
        /// When an ending reservation or a replayed line was counted. Each has a line even if nothing changes.
        var counted: Int64?
        /// The plan that has counted it.
        var plan: PlanID?
        /// The tokens of a grant for one window.
        var granted: Int64 = 0

        /// Whether its note is that of a change of the key, and not of a call.
        var isOfRequest: Bool { kind == .set || kind == .grant }

        init(_ kind: JournalLine.Kind, note: CallNote? = nil) { (self.kind, self.note) = (kind, note) }
    }

    private var outbox = Outbox()
    /// The size at which the outbox is full, in bytes.
    package var capacity: Int = Journal.maximumBytes
    /// See ``Semantics/lacksReaders``.
    var lacksReaders: Bool = false
    private var whenFull: JournalChange.WhenFull = .refuse
    private var readers = JournalReaders()
    /// How many lines have gone before all readers have acknowledged them.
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
    /// A burst of lines says nothing of the next hour, so their rate is taken over at least a minute.
    private static let shortestSample: Int64 = 60_000_000_000

    // MARK: Room

    private var dropsLines: Bool { lacksReaders || whenFull == .drop }
    private var used: Double { Double(outbox.bytes) / Double(max(1, capacity)) }

    /// All replicas have the same lines and the same capacity, so each can tell this by itself.
    var room: JournalRoom {
        if outbox.bytes < capacity || dropsLines { return .forAll }
        return outbox.bytes < capacity + capacity / 2 ? .forChargesAndChanges : .none
    }

    private mutating func dropExcess() {
        while outbox.bytes > capacity, dropsLines {
            outbox.free(through: outbox.gone + 1)
            dropped += 1
        }
    }

    // MARK: Lines

    /// Writes the lines that explain how a key differs from `old`. `period` is the ``AccountPolicy/journal`` of its
    /// rule's `policy`. `lostPlans` names the plans that the rule may no longer have.
    mutating func add(
        _ new: Account, since old: Account, in period: UInt64, under policy: AccountPolicy, _ cause: Cause,
        lostPlans: [PlanID: String], at now: Moment
    ) {
        guard let key = (new.name ?? old.name)?.key else { return }
        guard now.semantics.lacksAudit else {
            let lines = RowLines(cause: cause, policy: policy, lostPlans: lostPlans, now: now)
            for line in lines.lines(of: key, from: old, to: new, in: period) { add(line, of: new.id) }
            return
        }
        var line = JournalLine(cause.kind, at: now.time, rule: policy.name)
        (line.keyBytes, line.note, line.by) = (key, cause.note, cause.by)
        // Credits that a take-back had missed come back whole, and then go in a line of their own.
        let balance: Int64 = new.credits + new.forfeited
        var credits: Int64 = balance - old.credits
        let counted: Int64? = cause.counted ?? (credits == 0 ? nil : now.time)
        for movement in new.movements(since: old, in: period, under: policy, orIn: counted, at: now) {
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
                line.figures?.plan = policy.name(of: plan) ?? lostPlans[plan] ?? ""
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
        dropExcess()
    }

    /// Blanks a key's waiting lines, and tells the readers to do the same with those that they have.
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

    // MARK: Readers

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

    /// Up to `top` lines after a cursor, or else from the oldest one that the reader has not acknowledged.
    package func page(
        after cursor: JournalPage.Cursor?, top: Int, for reader: String = JournalChange.defaultReader,
        in cluster: UInt64
    ) -> JournalAnswer {
        guard let last = cursor == nil ? readers.place(of: reader) : number(before: cursor!, in: cluster) else {
            return .foreignCursor
        }
        let start: UInt64 = max(last, outbox.gone)
        let (bytes, count): ([UInt8], Int) = outbox.lines(after: start, top: min(top, JournalPage.maximumTop))
        var page = JournalPage(
            bytes: bytes, count: count, next: Journal.cursor(start + UInt64(count), in: cluster),
            missed: last < outbox.gone)
        page.outboxUsed = used
        return .page(page)
    }

    mutating func acknowledge(through last: UInt64, by reader: String) -> JournalAnswer {
        guard last <= outbox.count else { return .foreignCursor }
        if lacksReaders {
            readers.passed = max(readers.passed, last)
        } else if !readers.move(reader, to: last) {
            return .tooManyReaders
        }
        outbox.free(through: readers.passed)
        return .acknowledged(waiting: waiting(after: readers.place(of: reader)), outboxUsed: used)
    }

    mutating func apply(_ change: JournalChange) -> JournalAnswer {
        guard !lacksReaders else { return .unavailable(.notUpgraded) }
        switch change {
        case .addReader(let name): guard readers.move(name, to: 0) else { return .tooManyReaders }
        case .removeReader(let name): readers.remove(name)
        case .whenFull(let choice): whenFull = choice
        case .closeRestore: break  // The replicated state has the restores.
        }
        outbox.free(through: readers.passed)
        dropExcess()
        return .changed
    }

    private func waiting(after last: UInt64) -> UInt64 { outbox.count - min(outbox.count, max(last, outbox.gone)) }

    package func figures(at time: Int64) -> JournalFigures {
        func age(since then: Int64?) -> Int64 { then.map { max(0, (Amount(time) - $0).value) } ?? 0 }
        var figures = JournalFigures()
        figures.whenFull = dropsLines ? .drop : .refuse
        figures.readers = readers.places.sorted { $0.key < $1.key }.map { name, last in
            .init(name: name, waiting: waiting(after: last), oldestAge: age(since: outbox.time(after: last)))
        }
        // A restore writes its break even if no rule has ever had a journal.
        guard !(wanted ?? periods).isEmpty else { return figures }
        (figures.isInUse, figures.lines, figures.dropped) = (isInUse, outbox.count, dropped)
        (figures.waiting, figures.used, figures.oldestAge) = (
            waiting(after: 0), used, age(since: outbox.time(after: 0))
        )
        figures.timeLeft = outbox.newest(bytes: capacity / 16).map { bytes, since in
            let sample = Int128(max(Journal.shortestSample, age(since: since)))
            return Int64(clamping: sample * Int128(max(0, capacity - outbox.bytes)) / Int128(max(1, bytes)))
        }
        return figures
    }

    // MARK: Snapshots

    var expectedBytes: Int { outbox.bytes }

    func encode(into writer: inout ByteWriter) {
        for number in [readers.passed, dropped] { writer.write(number) }
        writer.write(each: periods.sorted { $0.key < $1.key }) { writer, rule in
            writer.write(rule.key)
            writer.write(rule.value)
        }
        writer.write(each: ancestors) { for number in [$1.cluster, $1.count] { $0.write(number) } }
        writer.write(owesRestore)
        outbox.encode(into: &writer)
        guard !lacksReaders else { return }
        writer.write(whenFull == .drop)
        readers.encodePlaces(into: &writer)
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        (readers.passed, dropped) = try (reader.read(), UInt64(max(0, reader.read(Int64.self))))
        for _ in 0..<(try reader.readCount(bytesEach: 13)) {
            let name: String = try reader.readString(limit: Rule.maximumNameLength)
            periods[name] = try reader.read(UInt64.self)
        }
        for _ in 0..<(try reader.readCount(limit: Journal.maximumAncestors, bytesEach: 16)) {
            try ancestors.append((reader.read(), reader.read()))
        }
        owesRestore = try reader.readBool()
        try outbox.read(from: &reader)
        guard !lacksReaders else { return }
        whenFull = try reader.readBool() ? .drop : .refuse
        try readers.readPlaces(from: &reader)
    }
}
