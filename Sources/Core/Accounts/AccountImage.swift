package import MillraceBasics
import MillraceLimiterCore

/// A copy of all accounts, for a snapshot. It leaves out what only some replicas have swept, so equal states give equal
/// bytes.
package struct AccountImage: Sendable {
    fileprivate var clock: ClusterClock
    fileprivate var keys: KeyStore
    fileprivate var blocks: ShardedTable<Block>
    fileprivate var plans: ShardedTable<StoredPlan>
    fileprivate var history: KeyHistory
    fileprivate var proposers: [AccountTable.Proposer]
    fileprivate var holds: Holds
    fileprivate var pastPeriods: PastPeriods
    fileprivate var clockSteps: [ClockStep]
    fileprivate var era: UInt8
    fileprivate var semantics: Semantics
    fileprivate var plain: PlainTable
    fileprivate var books: KeyBooks
    fileprivate var kept: KeptWindowTable
    fileprivate var retention: Retention
    fileprivate var planEnds: PlanEnds
    fileprivate var notices: NoticeLog
    fileprivate var erasures: Erasures
    fileprivate var ids: RememberedCalls
    fileprivate var turns: SharedTurns
    fileprivate var closing: WindowClosing
    fileprivate var loans: OpenLoans
    fileprivate var waitingCalls: OpenLoans
    /// Nil before log format 13.
    fileprivate var rates: (table: RateTable, homes: RuleHomes)?

    /// About the size of its encoding, and rather more.
    package var expectedBytes: Int {
        68 * keys.counterCount + 148 * keys.customers.count + keys.customers.names.excessBytes + 52
            * keys.otherRates.count
            + 29 * blocks.count + 32 * plans.count + 48 * plain.count + books.expectedBytes + 40 * ids.count
            + kept.expectedBytes + 48 * planEnds.count + notices.expectedBytes
    }

    /// It lets the customers' pages go at once, so it can be called only once.
    package mutating func encode(into writer: inout ByteWriter) {
        let (keys, knowsCalls): (KeyImage, Bool) = (KeyImage(of: self.keys), semantics.knowsCalls)
        self.keys = KeyStore()
        writer.write(clock.time)
        writer.write(clock.steady)
        writer.write(keys.counters, where: { !$0.isOver(at: clock) }) { writer, counter in
            writer.write(counter.start)
            writer.write(counter.end)
            writer.write(counter.keptUntil)
            writer.write(counter.limit.rawValue)
            // Most of these are small.
            writer.write(varying: counter.used)
            writer.write(varying: counter.granted)
            writer.write(varying: counter.previousUsed)
            writer.write(varying: counter.lentUntil)
            guard knowsCalls else { return }
            writer.write(counter.era)
            if !counter.limit.isOfCaller { writer.write(counter.stamp) }
            writer.write(varying: Int64(counter.minutes) << 1 | (counter.isReset ? 1 : 0))
            if counter.minutes > 0 { writer.write(UInt16(bitPattern: counter.extraMinutes)) }
        }
        writer.write(blocks, where: { $0.until > clock.time }) { writer, block in
            writer.write(block.until)
            writer.write(block.limit.rawValue)
            if knowsCalls { writer.write(block.isLockOut) }
        }
        writer.write(plans, where: { _ in true }) { writer, stored in
            writer.write(stored.plan.rawValue)
            if knowsCalls { writer.write(stored.rule) }
        }
        history.encode(into: &writer)
        writer.write(each: proposers) { writer, proposer in
            writer.write(proposer.process)
            writer.write(proposer.number)
            writer.write(proposer.since)
        }
        guard knowsCalls else { return }
        writer.write(clock.offset)
        writer.write(era)
        writer.write(each: clockSteps) { writer, step in
            writer.write(step.by)
            writer.write(step.to)
        }
        holds.encode(into: &writer)
        plain.encode(into: &writer, at: clock)
        books.encode(into: &writer, namesOf: keys, at: clock)
        ids.encode(into: &writer, at: clock)
        turns.encode(into: &writer, at: clock, ids: ids)
        writer.write(closing.haltedAt)
        writer.write(closing.heldUntil)
        loans.encode(into: &writer)
        waitingCalls.encode(into: &writer)
        guard let rates else { return }
        clock.refill.encode(into: &writer)
        holds.past.encode(into: &writer)
        rates.homes.encode(into: &writer)
        rates.table.encode(into: &writer, ratesOf: keys, at: clock.refill.time, semantics)
        kept.encode(into: &writer, at: clock)
        retention.encode(into: &writer)
        planEnds.encode(into: &writer)
        notices.encode(into: &writer, at: clock)
        erasures.encode(into: &writer, at: clock)
        guard semantics.storesLedger else { return }
        writer.write(varying: clock.retentionLimit)
        writer.write(clock.birth)
        pastPeriods.encode(into: &writer)
    }
}

extension ByteWriter {
    /// Writes the number of the values that match, and then each one after its identity.
    mutating func write<Value>(
        _ table: some SortedTable<Value>, where isKept: (Value) -> Bool, _ body: (inout ByteWriter, Value) -> Void
    ) {
        let start: Int = count
        var kept: UInt32 = 0
        write(kept)
        table.forEach { id, value in
            guard isKept(value) else { return }
            kept += 1
            write(id)
            body(&self, value)
        }
        patch(kept, at: start)
    }
}

extension AccountTable {
    package func image() -> AccountImage {
        AccountImage(
            clock: clock, keys: keys, blocks: blocks, plans: plans, history: history, proposers: proposers,
            holds: holds, pastPeriods: pastPeriods, clockSteps: clockSteps, era: era,
            semantics: semantics, plain: plain, books: books, kept: kept, retention: retention, planEnds: planEnds,
            notices: notices, erasures: erasures, ids: ids, turns: turns, closing: closing, loans: loans,
            waitingCalls: waitingCalls,
            rates: knowsRates ? (rates, homes) : nil)
    }

    /// Reads what ``AccountImage/encode(into:)`` has written into an empty table.
    package mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        clock = ClusterClock(time: try reader.readTime(), steady: try reader.readTime())
        let counters: Int = try reader.readCount(bytesEach: 44)
        keys.reserve(counters: counters)
        for _ in 0..<counters {
            let (id, start, end) = (try reader.readBucketID(), try reader.readTime(), try reader.readTime())
            var counter = Counter(
                start: start, end: end, keptUntil: try reader.read(), limit: LimitNumber(rawValue: try reader.read()))
            (counter.used, counter.granted) = (
                try reader.readVarying(), try reader.readVarying(upTo: Quota.maximumTokens)
            )
            counter.previousUsed = try reader.readVarying()
            counter.lentUntil = try reader.readVarying(upTo: ByteReader.latestEnd)
            if knowsCalls {
                counter.era = try reader.read()
                if !counter.limit.isOfCaller { counter.stamp = try reader.read() }
                let bits: Int64 = try reader.readVarying(upTo: Int64(UInt32.max))
                (counter.minutes, counter.isReset) = (UInt32(bits >> 1), bits & 1 == 1)
                if counter.minutes > 0 { counter.extraMinutes = Int16(bitPattern: try reader.read()) }
            }
            keys.setCounter(id, of: id, to: counter)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 28, for: &blocks)) {
            let id: BucketID = try reader.readBucketID()
            var block = Block(until: try reader.readTime(), limit: LimitNumber(rawValue: try reader.read()))
            if knowsCalls { block.isLockOut = try reader.readBool() }
            store(block, as: id)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 24, for: &plans)) {
            let (id, plan) = (try reader.readBucketID(), PlanID(rawValue: try reader.read()))
            store(StoredPlan(plan: plan, rule: knowsCalls ? try reader.read() : 0), as: id)
        }
        try history.read(from: &reader)
        proposers = try reader.readEach(limit: AccountTable.maximumProposers, bytesEach: 28) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Proposer in
            Proposer(process: try reader.readNodeProcessID(), number: try reader.read(), since: try reader.read())
        }
        guard knowsCalls else { return }
        try readClockAndReservations(from: &reader)
        try plain.read(from: &reader)
        try books.read(from: &reader, namesInto: &keys)
        try ids.read(from: &reader)
        try turns.read(from: &reader)
        closing = WindowClosing(haltedAt: try reader.readTime(), heldUntil: try reader.read())
        try loans.read(from: &reader)
        try waitingCalls.read(from: &reader)
        guard knowsRates else { return }
        clock.refill = try RefillClock(from: &reader)
        try holds.readPast(from: &reader)
        try homes.read(from: &reader)
        try rates.read(from: &reader, ratesInto: &keys, semantics)
        try kept.read(from: &reader)
        try retention.read(from: &reader)
        try planEnds.read(from: &reader)
        try notices.read(from: &reader)
        try erasures.read(from: &reader)
        guard semantics.storesLedger else { return }
        (clock.retentionLimit, clock.birth) = try (reader.readVarying(upTo: .max), reader.readTime())
        try pastPeriods.read(from: &reader)
    }

    private mutating func readClockAndReservations(from reader: inout ByteReader) throws(DecodingFailure) {
        (clock.offset, era) = (try reader.readOffset(), try reader.read())
        clockSteps = try reader.readEach(limit: ClockStep.maximumCount, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> ClockStep in
            ClockStep(by: try reader.readOffset(), to: try reader.readTime())
        }
        try holds.read(from: &reader)
    }
}

extension ByteReader {
    /// Reads the number of a table's values, and makes room for them.
    mutating func readCount<Value>(bytesEach: Int, for table: inout ShardedTable<Value>) throws(DecodingFailure) -> Int
    {
        let count: Int = try readCount(bytesEach: bytesEach)
        table.reserve(count)
        return count
    }

    fileprivate mutating func readOffset() throws(DecodingFailure) -> Int64 {
        let offset: Int64 = try read()
        guard offset.magnitude <= ByteReader.latestEnd else { throw DecodingFailure("no clock is off by \(offset)") }
        return offset
    }
}
