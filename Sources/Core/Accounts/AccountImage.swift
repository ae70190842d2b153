package import Basics
import LimiterCore

/// A copy of all accounts, for a snapshot. It has nothing that is over, so equal states give equal bytes.
package struct AccountImage: Sendable {
    fileprivate var clock: ClusterClock
    fileprivate var counters: [(id: BucketID, value: Counter)]
    fileprivate var blocks: [(id: BucketID, value: Block)]
    fileprivate var plans: [(id: BucketID, value: PlanID)]
    fileprivate var changes: [PastKeyChange]
    fileprivate var proposers: [AccountTable.Proposer]

    package func encode(into writer: inout ByteWriter) {
        writer.write(clock.time)
        writer.write(clock.steady)
        writer.write(each: counters.sorted { $0.id < $1.id }) { writer, entry in
            writer.write(entry.id)
            let counter: Counter = entry.value
            writer.write(counter.start)
            writer.write(counter.end)
            writer.write(counter.keptUntil)
            writer.write(counter.limit.rawValue)
            // Most of these are small.
            writer.write(varying: counter.used)
            writer.write(varying: counter.granted)
            writer.write(varying: counter.previousUsed)
            writer.write(varying: counter.lentUntil)
        }
        writer.write(each: blocks.sorted { $0.id < $1.id }) { writer, entry in
            writer.write(entry.id)
            writer.write(entry.value.until)
            writer.write(entry.value.limit.rawValue)
        }
        writer.write(each: plans.sorted { $0.id < $1.id }) { writer, entry in
            writer.write(entry.id)
            writer.write(entry.value.rawValue)
        }
        writer.write(each: changes) { writer, change in
            writer.write(change.version)
            writer.write(change.rule)
            writer.write(KeyRequest.Item(key: change.key, action: change.action))
            writer.write(UInt32(change.others))
            writer.write(change.origin)
        }
        writer.write(each: proposers) { writer, proposer in
            writer.write(proposer.process)
            writer.write(proposer.number)
            writer.write(proposer.since)
        }
    }
}

extension AccountTable {
    package func image() -> AccountImage {
        let clock: ClusterClock = clock
        return AccountImage(
            clock: clock, counters: counters.all { !$0.isOver(at: clock) },
            blocks: blocks.all { $0.until > clock.time },
            plans: plans.all(), changes: history.all, proposers: proposers)
    }

    /// Reads what ``AccountImage/encode(into:)`` has written into an empty table.
    package mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        clock = ClusterClock(time: try reader.readTime(), steady: try reader.readTime())
        for _ in 0..<(try reader.readCount(bytesEach: 44)) {
            let (id, start, end) = (try reader.readBucketID(), try reader.readTime(), try reader.readTime())
            var counter: Counter = Counter(
                start: start, end: end, keptUntil: try reader.read(), limit: LimitNumber(rawValue: try reader.read()))
            (counter.used, counter.granted) = (
                try reader.readVarying(), try reader.readVarying(upTo: Quota.maximumTokens)
            )
            counter.previousUsed = try reader.readVarying()
            counter.lentUntil = try reader.readVarying(upTo: ByteReader.latestEnd)
            store(counter, as: id)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 28)) {
            let id: BucketID = try reader.readBucketID()
            store(Block(until: try reader.readTime(), limit: LimitNumber(rawValue: try reader.read())), as: id)
        }
        for _ in 0..<(try reader.readCount(bytesEach: 24)) {
            plans.set(try reader.readBucketID(), to: PlanID(rawValue: try reader.read()))
        }
        let changes: [PastKeyChange] = try reader.readEach(limit: 2 * PastKeyChange.maximumCount, bytesEach: 30) {
            (reader: inout ByteReader) throws(DecodingFailure) -> PastKeyChange in
            PastKeyChange(
                version: try reader.read(), rule: try reader.readString(limit: Rule.maximumNameLength),
                item: try reader.readKeyItem(), others: Int(try reader.read(UInt32.self)),
                origin: try reader.readOrigin())
        }
        for change in changes { history.add(change) }
        proposers = try reader.readEach(limit: AccountTable.maximumProposers, bytesEach: 28) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Proposer in
            Proposer(process: try reader.readTenant(), number: try reader.read(), since: try reader.read())
        }
    }
}
