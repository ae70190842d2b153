import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import MillraceTables

// The store's sections of a snapshot. ``AccountImage`` has their order.

extension AccountStore {
    /// About the size of its encoding, and rather more.
    var expectedBytes: Int {
        68 * keys.counterCount + 148 * keys.customers.count + keys.customers.names.excessBytes
            + 52 * keys.otherRates.count + 29 * blocks.count + 32 * plans.count + details.expectedBytes
            + kept.expectedBytes + splits.allocatedBytes + 48 * planEnds.count + 32 * told.count
    }

    func encodeCountersBlocksAndPlans(of keys: KeyImage, into writer: inout ByteWriter, at now: Moment) {
        let clock: ClusterClock = now.clock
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
            writer.write(counter.era)
            if !counter.limit.isOfCaller { writer.write(counter.stamp) }
            writer.write(varying: Int64(counter.minutes) << 1 | (counter.isReset ? 1 : 0))
            if counter.minutes > 0 { writer.write(UInt16(bitPattern: counter.extraMinutes)) }
        }
        writer.write(blocks, where: { $0.until > clock.time }) { writer, block in
            writer.write(block.until)
            writer.write(block.limit.rawValue)
            writer.write(block.isLockOut)
        }
        writer.write(plans, where: { _ in true }) { writer, stored in
            writer.write(stored.plan.rawValue)
            writer.write(stored.rule)
        }
    }

    mutating func readCountersBlocksAndPlans(from reader: inout ByteReader, _ semantics: Semantics)
        throws(DecodingFailure)
    {
        let counters: Int = try reader.readCount(bytesEach: 44)
        keys.reserve(counters: counters)
        for _ in 0..<counters {
            let (id, start, end) = (try reader.readBucketID(), try reader.readTime(), try reader.readTime())
            let keptUntil: UInt32 = try reader.read()
            var counter = Counter(start: start, end: end, limit: LimitNumber(rawValue: try reader.read()))
            (counter.keptUntil, counter.used) = (keptUntil, try reader.readVarying())
            counter.granted = try reader.readVarying(upTo: Quota.maximumTokens)
            counter.previousUsed = try reader.readVarying()
            counter.lentUntil = try reader.readVarying(upTo: ByteReader.latestEnd)
            if !semantics.lacksCalls {
                counter.era = try reader.read()
                if !counter.limit.isOfCaller { counter.stamp = try reader.read() }
                let bits: Int64 = try reader.readVarying(upTo: Int64(UInt32.max))
                (counter.minutes, counter.isReset) = (UInt32(bits >> 1), bits & 1 == 1)
                if counter.minutes > 0 { counter.extraMinutes = Int16(bitPattern: try reader.read()) }
            }
            keys.setCounter(id, of: id, to: counter)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 28)) {
            let id: BucketID = try reader.readBucketID()
            var block = Block(until: try reader.readTime(), limit: LimitNumber(rawValue: try reader.read()))
            if !semantics.lacksCalls { block.isLockOut = try reader.readBool() }
            store(block, as: id)
        }
        let count: Int = try reader.readCount(bytesEach: 24)
        reserve(plans: count)
        for _ in 0..<count {
            let (id, plan) = (try reader.readBucketID(), PlanID(rawValue: try reader.read()))
            store(StoredPlan(plan: plan, rule: semantics.lacksCalls ? 0 : try reader.read()), as: id)
        }
    }

    mutating func readDetails(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        try details.read(from: &reader, namesInto: &keys, semantics)
    }

    func encodeBuckets(of keys: KeyImage, into writer: inout ByteWriter, at now: Moment) {
        writer.write(keys.rates, where: { $0.keptUntil > now.clock.refill.time }) { writer, cell in
            writer.write(cell.tat)
            writer.write(cell.keptUntil)
            writer.write(varying: cell.rate.interval - 1)
            writer.write(varying: cell.rate.unit - 1)
            writer.write(cell.rule)
            writer.write(cell.plan)
            writer.write(cell.wasReset)
        }
        pledges.encode(into: &writer, now.semantics)
    }

    mutating func readBuckets(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        let count: Int = try reader.readCount(bytesEach: 47)
        keys.reserve(rates: count)
        for _ in 0..<count {
            let account: BucketID = try reader.readBucketID()
            let (tat, keptUntil): (Int64, Int64) = try (reader.readRefillTime(), reader.readRefillTime())
            let rate = try TokenTime(
                interval: reader.readVarying(upTo: Limit.maximumTolerance) + 1,
                unit: reader.readVarying(upTo: .max - 1) + 1)
            var cell = try RateCell(tat: tat, rate: rate, rule: reader.read(), plan: reader.read())
            (cell.keptUntil, cell.wasReset) = (keptUntil, try reader.readBool())
            keys.setRate(of: account, to: cell)
        }
        try pledges.read(from: &reader, semantics)
    }

    func encodeSharesAndErasures(into writer: inout ByteWriter, at now: Moment) {
        let isRecent = { (time: Int64) in now.time - time <= AccountStore.lifeOfErasures }
        writer.write(told, where: { $0.end > now.time }) { writer, told in
            writer.write(varying: Int64(told.percent))
            writer.write(told.end)
            writer.write(told.isFixed)
            writer.write(varying: told.limit)
            writer.write(told.wasRefused)
            if !now.semantics.lacksAudit { writer.write(varying: told.cap.map { $0 + 1 } ?? 0) }
        }
        writer.write(each: awaitingNotices.sorted()) { $0.write($1) }
        writer.write(erasures, where: isRecent) { $0.write($1) }
        writer.write(resets, where: { isRecent($0.last!.time) }) { writer, all in
            writer.write(each: all) { writer, reset in
                writer.write(reset.counter != nil)
                if let counter = reset.counter { writer.write(counter) }
                writer.write(reset.time)
            }
        }
    }

    mutating func readSharesAndErasures(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 26, for: &told)) {
            let counter: BucketID = try reader.readBucketID()
            let percent = Int(try reader.readVarying(upTo: Int64(Bookkeeping.percentages.upperBound)))
            let (end, isFixed): (Int64, Bool) = try (reader.readTime(), reader.readBool())
            let (limit, wasRefused): (Int64, Bool) =
                semantics.lacksLedger ? (0, false) : try (reader.readVarying(), reader.readBool())
            var entry = Tally.Told(percent: percent, limit: limit, end: end, isFixed: isFixed, wasRefused: wasRefused)
            if !semantics.lacksAudit, case let cap = try reader.readVarying(), cap > 0 { entry.cap = cap - 1 }
            told.set(counter, to: entry)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 16)) { awaitingNotices.insert(try reader.readBucketID()) }
        for _ in 0..<(try reader.readCount(bytesEach: 24, for: &erasures)) {
            try erasures.set(reader.readBucketID(), to: reader.readTime())
        }
        for _ in 0..<(semantics.lacksLedger ? 0 : try reader.readCount(bytesEach: 24, for: &resets)) {
            let account: BucketID = try reader.readBucketID()
            let all: [Reset] = try reader.readEach(limit: Reset.maximumCount, bytesEach: 9) {
                (reader: inout ByteReader) throws(DecodingFailure) -> Reset in
                try Reset(of: reader.readBool() ? reader.readBucketID() : nil, at: reader.readTime())
            }
            resets.set(account, to: all.isEmpty ? nil : all)
        }
    }
}
