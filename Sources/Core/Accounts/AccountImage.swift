package import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import MillracePlainKeys
import MillraceTables

/// A copy of all accounts, for a snapshot. It leaves out what only some replicas have swept, so equal states give equal
/// bytes. Each log format has appended its sections to those before.
package struct AccountImage: Sendable {
    /// They lack their store's ``AccountStore/keys``.
    fileprivate let books: Books
    fileprivate let sharedKeys: SharedKeys
    fileprivate let calls: CallMemory
    fileprivate let history: KeyHistory
    fileprivate let proposers: Proposers
    fileprivate let plain: PlainKeys
    fileprivate let retention: Retention
    fileprivate let chores: Chores

    /// About the size of its encoding, and rather more.
    package let expectedBytes: Int

    package func encode(into writer: inout ByteWriter) {
        precondition(!books.now.semantics.lacksLedger, "only the present formats are written")
        let keys: KeyImage = sharedKeys.image()
        let (now, clock): (Moment, ClusterClock) = (books.now, books.now.clock)
        writer.write(clock.time)
        writer.write(clock.steady)
        books.store.encodeCountersBlocksAndPlans(of: keys, into: &writer, at: now)
        history.encode(into: &writer)
        proposers.encode(into: &writer)

        writer.write(clock.offset)
        writer.write(now.steps.era)
        writer.write(each: now.steps.last) { writer, step in
            writer.write(step.by)
            writer.write(step.to)
        }
        books.holds.encode(into: &writer)
        plain.encode(into: &writer, at: clock)
        books.store.details.encode(into: &writer, namesOf: keys, at: now)
        calls.encode(into: &writer, at: clock)
        writer.write(now.closing.haltedAt)
        writer.write(now.closing.heldUntil)
        books.store.loans.encode(into: &writer)
        books.store.waitingCalls.encode(into: &writer)

        clock.refill.encode(into: &writer)
        books.holds.past.encode(into: &writer)
        books.rules.homes.encode(into: &writer)
        books.store.encodeBuckets(of: keys, into: &writer, at: now)
        writer.write(each: books.rules.changed.sorted()) { $0.write($1) }
        books.store.kept.encode(into: &writer, at: clock)
        retention.encode(into: &writer)
        books.store.planEnds.encode(into: &writer)
        books.notices.encode(into: &writer)
        books.store.encodeSharesAndErasures(into: &writer, at: now)

        writer.write(varying: clock.retentionLimit)
        writer.write(clock.birth)
        books.rules.pastPeriods.encode(into: &writer)
        writer.write(each: books.rules.lastConverted.map { [$0] } ?? []) { $0.write($1) }
        calls.ids.encodeClaims(into: &writer, at: now)
        books.holds.encodeCallsAndProgress(into: &writer)
        books.journal.encode(into: &writer)
        guard !now.semantics.lacksRows else { return }
        books.store.splits.encode(into: &writer, at: now)
        books.expired.encode(into: &writer)
        books.skippedEnds.encode(into: &writer, now.semantics)
        chores.encode(into: &writer)
        writer.write(each: books.rules.briefUntil.sorted { $0.key < $1.key }) { writer, rule in
            writer.write(rule.key)
            writer.write(rule.value)
        }
    }
}

extension AccountTable {
    package func image() -> AccountImage {
        var rest: Books = books
        rest.store.keys = KeyStore()
        return AccountImage(
            books: rest, sharedKeys: SharedKeys(books.store.keys), calls: calls, history: history, proposers: proposers,
            plain: plain, retention: retention, chores: chores,
            expectedBytes: books.store.expectedBytes + books.notices.expectedBytes + books.journal.expectedBytes
                + 48 * plain.count + 40 * calls.ids.count)
    }

    /// Reads what ``AccountImage/encode(into:)`` has written into an empty table.
    package mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        let semantics: Semantics = semantics
        (books.now.clock.time, books.now.clock.steady) = try (reader.readTime(), reader.readTime())
        try books.store.readCountersBlocksAndPlans(from: &reader, semantics)
        try history.read(from: &reader)
        try proposers.read(from: &reader)

        guard !semantics.lacksCalls else { return }
        (books.now.clock.offset, books.now.steps.era) = try (reader.readOffset(), reader.read())
        for _ in 0..<(try reader.readCount(limit: ClockSteps.maximumCount, bytesEach: 16)) {
            try books.now.steps.last.append(ClockStep(by: reader.readOffset(), to: reader.readTime()))
        }
        try books.holds.read(from: &reader)
        try plain.read(from: &reader)
        try books.store.readDetails(from: &reader, semantics)
        try calls.read(from: &reader)
        (books.now.closing.haltedAt, books.now.closing.heldUntil) = try (reader.readTime(), reader.read())
        try books.store.loans.read(from: &reader)
        try books.store.waitingCalls.read(from: &reader)

        guard !semantics.leavesRatesToOwners else { return }
        books.now.clock.refill = try RefillClock(from: &reader)
        try books.holds.readPast(from: &reader)
        try books.rules.homes.read(from: &reader)
        try books.store.readBuckets(from: &reader, semantics)
        for _ in 0..<(try reader.readCount(bytesEach: 8)) { books.rules.changed.insert(try reader.read()) }
        try books.store.kept.read(from: &reader)
        try retention.read(from: &reader)
        try books.store.planEnds.read(from: &reader)
        try books.notices.read(from: &reader, semantics)
        try books.store.readSharesAndErasures(from: &reader, semantics)

        guard !semantics.lacksLedger else { return }
        (books.now.clock.retentionLimit, books.now.clock.birth) = try (reader.readVarying(), reader.readTime())
        try books.rules.pastPeriods.read(from: &reader)
        if try reader.readCount(limit: 1, bytesEach: 16) == 1 { books.rules.lastConverted = try reader.readBucketID() }
        try calls.ids.readClaims(from: &reader, semantics)
        try books.holds.readCallsAndProgress(from: &reader)
        try books.journal.read(from: &reader)
        guard !semantics.lacksRows else { return }
        try books.store.splits.read(from: &reader, semantics)
        try books.expired.read(from: &reader)
        try books.skippedEnds.read(from: &reader, semantics)
        try chores.read(from: &reader)
        for _ in 0..<(try reader.readCount(bytesEach: 16)) {
            let rule: UInt64 = try reader.read()
            books.rules.briefUntil[rule] = try reader.readTime()
        }
    }
}

extension ByteReader {
    fileprivate mutating func readOffset() throws(DecodingFailure) -> Int64 {
        let offset: Int64 = try read()
        guard offset.magnitude <= ByteReader.latestEnd else { throw DecodingFailure("no clock is off by \(offset)") }
        return offset
    }
}
