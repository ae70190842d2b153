package import MillraceBasics
import MillraceLimiterCore

// Reports are most of what nodes send. An item's flags say which of its fields differ from their defaults:
//
//     range     UInt8
//     flags     UInt16   ``ReportItem/Flags``
//     id        16 bytes
//     interval  Int64
//     tolerance Int64
//     as the flags say: unit, reserve, used, refused, want, weight (UInt32), predecessors (UInt8 count),
//     waiting (UInt16 count), settlement: epoch, axis, spans (UInt8 count),
//     the key's id (16 bytes), its rule and version, its plan, refunds
//     name: rule (UInt8 count), version UInt64, key (UInt16 count); from clients
//
// So a bucket that only reports its usage takes 43 bytes, and one request for an unknown bucket takes 65. Between
// nodes, the key adds 16 or 32.

extension Report {
    /// Conversation, number, verdicts seen, and the count of items.
    private static let headerBytes = 28

    /// Its approximate size in bytes.
    package var encodedSize: Int {
        precondition(
            items.count <= Report.maximumItems,
            "\(items.count) buckets in a report; peers accept \(Report.maximumItems)")
        var bytes = Report.headerBytes + items.count * (ReportItem.minimumBytes + 60)
        var groups = 0
        for item in items {
            bytes += item.predecessors.count * ReportItem.predecessorBytes
            groups += item.waiting.count
            if let settlement = item.settlement { bytes += 17 + settlement.spans.count * ReportItem.settledBytes }
            if let name = item.name { bytes += 11 + name.rule.count + name.key.count }
        }
        precondition(
            groups <= Report.maximumGroups,
            "\(groups) groups of requests in a report; peers accept \(Report.maximumGroups)")
        return bytes + groups * (ReportItem.groupBytes + 10)
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(conversation)
        writer.write(number)
        writer.write(verdictsSeen)
        writer.write(UInt32(items.count))
        items.span.forEachInPlace { $1.encode(into: &writer) }
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        let (conversation, number, seen) = (
            try reader.read(UInt64.self), try reader.read(UInt64.self), try reader.read(UInt64.self)
        )
        let count = try reader.readCount(limit: Report.maximumItems, bytesEach: ReportItem.minimumBytes)
        var items: [ReportItem] = []
        items.reserveCapacity(count)
        var groups = 0
        for _ in 0..<count {
            let item = try ReportItem(from: &reader)
            groups += item.waiting.count
            guard groups <= Report.maximumGroups else {
                throw DecodingFailure(
                    "more than \(Report.maximumGroups) groups of requests in a report, at offset \(reader.consumed)")
            }
            items.append(item)
        }
        self.init(conversation: conversation, number: number, verdictsSeen: seen, items: items)
    }
}

extension ReportItem {
    /// Which fields of an item follow; ``exact`` and ``reportsSpent`` are fields themselves.
    struct Flags: OptionSet {
        var rawValue: UInt16

        static let exact = Flags(rawValue: 1 << 0)
        /// The unit is not 1.
        static let unit = Flags(rawValue: 1 << 1)
        static let used = Flags(rawValue: 1 << 2)
        static let refused = Flags(rawValue: 1 << 3)
        static let want = Flags(rawValue: 1 << 4)
        static let predecessors = Flags(rawValue: 1 << 5)
        static let waiting = Flags(rawValue: 1 << 6)
        static let named = Flags(rawValue: 1 << 7)
        /// A part of the bucket is kept for critical requests.
        static let reserve = Flags(rawValue: 1 << 8)
        /// The weight is not 1.
        static let weight = Flags(rawValue: 1 << 9)
        static let settled = Flags(rawValue: 1 << 10)
        static let reportsSpent = Flags(rawValue: 1 << 11)
        static let key = Flags(rawValue: 1 << 12)
        /// The key belongs to a rule.
        static let rule = Flags(rawValue: 1 << 13)
        static let plan = Flags(rawValue: 1 << 14)
        static let refunds = Flags(rawValue: 1 << 15)

        init(rawValue: UInt16) { self.rawValue = rawValue }

        init(_ item: ReportItem) {
            rawValue = 0
            if item.terms.isExact { insert(.exact) }
            if item.terms.unit != 1 { insert(.unit) }
            if item.used != 0 { insert(.used) }
            if item.refused != 0 { insert(.refused) }
            if item.want != 0 { insert(.want) }
            if !item.predecessors.isEmpty { insert(.predecessors) }
            if !item.waiting.isEmpty { insert(.waiting) }
            if item.name != nil { insert(.named) }
            if item.terms.criticalReserve != 0 { insert(.reserve) }
            if item.weight != 1 { insert(.weight) }
            if item.settlement != nil { insert(.settled) }
            if item.reportsSpent { insert(.reportsSpent) }
            if let key = item.key { formUnion(key.rule == 0 ? .key : [.key, .rule]) }
            if contains(.rule), item.key?.plan != 0 { insert(.plan) }
            if !item.refunds.isEmpty { insert(.refunds) }
        }
    }

    /// An item without any of the fields that flags announce.
    fileprivate static let minimumBytes = 35
    fileprivate static let predecessorBytes = 32
    /// The size of a group of requests without a closed part.
    fileprivate static let groupBytes = 28
    /// A flag in a group's count: its requests are critical.
    private static let critical: UInt32 = 1 << 30
    /// A part of the bucket is closed to its requests. The size of that part follows the group's other fields.
    private static let closed: UInt32 = 1 << 29
    /// Its requests are charges.
    private static let charges: UInt32 = 1 << 28
    /// Its requests give tokens back.
    private static let givesBack: UInt32 = 1 << 27
    /// Even a short turn of its requests may be given up.
    private static let mayRefund: UInt32 = 1 << 25
    /// The count is below all flags.
    private static let groupFlags: UInt32 = .max << 21
    fileprivate static let settledBytes = 24

    fileprivate func encode(into writer: inout ByteWriter) {
        let flags = Flags(self)
        writer.write(range.rawValue)
        writer.write(flags.rawValue)
        writer.write(id)
        writer.write(terms.emissionInterval)
        writer.write(terms.tolerance)
        if flags.contains(.unit) { writer.write(terms.unit) }
        if flags.contains(.reserve) { writer.write(terms.criticalReserve) }
        if flags.contains(.used) { writer.write(used) }
        if flags.contains(.refused) { writer.write(refused) }
        if flags.contains(.want) { writer.write(want) }
        if flags.contains(.weight) { writer.write(weight) }
        if flags.contains(.predecessors) {
            precondition(
                predecessors.count <= Report.maximumPredecessors,
                "\(predecessors.count) predecessors of a bucket; peers accept \(Report.maximumPredecessors)")
            writer.write(UInt8(predecessors.count))
            for predecessor in predecessors {
                writer.write(predecessor.id)
                writer.write(predecessor.emissionInterval)
                writer.write(predecessor.unit)
            }
        }
        if flags.contains(.waiting) {
            writer.write(UInt16(waiting.count))
            for i in waiting.indices {
                let group: WaitingGroup = waiting[i]
                writer.write(group.firstTicket)
                var bits: UInt32 = group.count | Self.bits(of: group.purpose)
                if group.mayRefund { bits |= Self.mayRefund }
                if group.priority == .critical { bits |= Self.critical }
                if group.closed != 0 { bits |= Self.closed }
                writer.write(bits)
                writer.write(group.time)
                writer.write(group.maximumWait)
                if group.closed != 0 { writer.write(group.closed) }
            }
        }
        if let settlement {
            writer.write(settlement.asOf.epoch)
            writer.write(settlement.asOf.axis.ns)
            precondition(
                settlement.spans.count <= Settlement.maximumSpans,
                "\(settlement.spans.count) settled spans; peers accept \(Settlement.maximumSpans)")
            writer.write(UInt8(settlement.spans.count))
            for span in settlement.spans {
                writer.write(span.start.ns)
                writer.write(span.end.ns)
                writer.write(span.used)
            }
        }
        if let key { writer.write(key.id) }
        if let key, flags.contains(.rule) {
            writer.write(key.rule)
            writer.write(key.version)
        }
        if let key, flags.contains(.plan) { writer.write(key.plan) }
        if flags.contains(.refunds) { writer.write(each: refunds) { $1.encode(into: &$0) } }
        if let name {
            precondition(
                name.rule.count <= Rule.maximumNameLength && name.key.count <= Rule.maximumKeyBytes,
                "a name of \(name.rule.count) and \(name.key.count) bytes is more than nodes accept")
            writer.write(UInt8(name.rule.count))
            writer.write(raw: name.rule)
            writer.write(name.version)
            writer.write(UInt16(name.key.count))
            writer.write(raw: name.key)
        }
    }

    private static func bits(of purpose: Purpose) -> UInt32 {
        switch purpose {
        case .take: 0
        case .charge: charges
        case .giveBack: givesBack
        case .reset: charges | givesBack
        }
    }

    private static func purpose(of bits: UInt32) -> Purpose {
        bits & charges != 0 ? (bits & givesBack != 0 ? .reset : .charge) : bits & givesBack != 0 ? .giveBack : .take
    }

    fileprivate init(from reader: inout ByteReader) throws(DecodingFailure) {
        let range = try reader.readRange()
        let flags = Flags(rawValue: try reader.read())
        guard flags.contains(.rule) || !flags.contains(.plan), flags.contains(.key) || !flags.contains(.rule) else {
            throw DecodingFailure("unknown flags of a bucket in a report, at offset \(reader.consumed)")
        }
        let id = try reader.readBucketID()
        let (interval, tolerance) = (try reader.read(Int64.self), try reader.read(Int64.self))
        let unit = flags.contains(.unit) ? try reader.read(Int64.self, otherThan: 1) : 1
        self.init(
            range: range, id: id,
            terms: BucketTerms(
                emissionInterval: interval, tolerance: tolerance, unit: unit, isExact: flags.contains(.exact)))
        reportsSpent = flags.contains(.reportsSpent)
        if flags.contains(.reserve) { terms.criticalReserve = try reader.read(Int64.self, otherThan: 0) }
        if flags.contains(.used) { used = try reader.read(Int64.self, otherThan: 0) }
        if flags.contains(.refused) { refused = try reader.read(UInt32.self, otherThan: 0) }
        if flags.contains(.want) { want = try reader.read(Int64.self, otherThan: 0) }
        if flags.contains(.weight) { weight = try reader.read(UInt32.self, otherThan: 1) }
        if flags.contains(.predecessors) { predecessors = try Self.decodePredecessors(from: &reader) }
        if flags.contains(.waiting) { waiting = try Self.decodeGroups(from: &reader) }
        if flags.contains(.settled) { settlement = try Self.decodeSettlement(of: range, from: &reader) }
        if flags.contains(.key) { key = KeyIdentity(id: try reader.readBucketID(), rule: 0, version: 0) }
        if flags.contains(.rule) {
            key!.rule = try reader.read(UInt64.self, otherThan: 0)
            key!.version = try reader.read()
        }
        if flags.contains(.plan) { key!.plan = try reader.read(UInt32.self, otherThan: 0) }
        if flags.contains(.refunds) {
            refunds = try reader.readEach(limit: Report.maximumItems, bytesEach: 51) {
                (reader: inout ByteReader) throws(DecodingFailure) -> Refund in try Refund(from: &reader)
            }
            guard !refunds.isEmpty else { throw DecodingFailure("no refunds, at offset \(reader.consumed)") }
        }
        if flags.contains(.named) { name = try Self.decodeName(from: &reader) }
    }

    private static func decodePredecessors(
        from reader: inout ByteReader
    ) throws(DecodingFailure) -> [RuleDirectory.Predecessor] {
        let count = Int(try reader.read(UInt8.self, otherThan: 0))
        try reader.check(count, limit: Report.maximumPredecessors, bytesEach: predecessorBytes)
        var predecessors: [RuleDirectory.Predecessor] = []
        predecessors.reserveCapacity(count)
        for _ in 0..<count {
            predecessors.append(
                RuleDirectory.Predecessor(
                    id: try reader.readBucketID(), emissionInterval: try reader.read(), unit: try reader.read()))
        }
        return predecessors
    }

    private static func decodeGroups(from reader: inout ByteReader) throws(DecodingFailure) -> ShortList<WaitingGroup> {
        let count = Int(try reader.read(UInt16.self, otherThan: 0))
        try reader.check(count, limit: Report.maximumGroups, bytesEach: groupBytes)
        var groups = ShortList<WaitingGroup>()
        for _ in 0..<count {
            let (ticket, count) = (try reader.read(UInt64.self), try reader.read(UInt32.self))
            var group = WaitingGroup(
                firstTicket: ticket, count: count & ~groupFlags,
                purpose: purpose(of: count),
                time: try reader.read(), maximumWait: try reader.read(),
                priority: count & critical != 0 ? .critical : .normal)
            group.mayRefund = count & mayRefund != 0
            group.closed = count & closed != 0 ? try reader.read(Int64.self, otherThan: 0) : 0
            groups.append(group)
        }
        return groups
    }

    private static func decodeSettlement(
        of range: RangeID, from reader: inout ByteReader
    ) throws(DecodingFailure) -> Settlement {
        let asOf = AxisReading(range: range, epoch: try reader.read(), axis: AxisTime(ns: try reader.read()))
        let count = Int(try reader.read(UInt8.self))
        try reader.check(count, limit: Settlement.maximumSpans, bytesEach: settledBytes)
        var spans: [SettledSpan] = []
        spans.reserveCapacity(count)
        for _ in 0..<count {
            spans.append(
                SettledSpan(
                    start: AxisTime(ns: try reader.read()), end: AxisTime(ns: try reader.read()),
                    used: try reader.read()))
        }
        return Settlement(asOf: asOf, spans: spans)
    }

    private static func decodeName(from reader: inout ByteReader) throws(DecodingFailure) -> ItemName {
        let ruleCount = Int(try reader.read(UInt8.self))
        try reader.check(ruleCount, limit: Rule.maximumNameLength, bytesEach: 1)
        let rule = Array(try reader.read(rawCount: ruleCount))
        let version = try reader.read(UInt64.self)
        let keyCount = Int(try reader.read(UInt16.self))
        try reader.check(keyCount, limit: Rule.maximumKeyBytes, bytesEach: 1)
        return ItemName(rule: rule, version: version, key: Array(try reader.read(rawCount: keyCount)))
    }
}
