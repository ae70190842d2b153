package import MillraceBasics
import MillraceLimiterCore

// Answers and verdicts. A range takes six bits of its byte, an outcome five: the highest bits say what follows.

extension Answer {
    /// In an answer item's range: an allowance follows.
    private static let hasAllowance: UInt8 = 1 << 7
    /// The `tat` may fall again.
    private static let mayFall: UInt8 = 1 << 6
    private static let readingBytes = 17
    /// An item without an allowance.
    private static let minimumItemBytes = 25

    /// Its approximate size in bytes.
    package var encodedSize: Int {
        21 + readings.count * Answer.readingBytes + items.count * (Answer.minimumItemBytes + 16) + verdicts.encodedSize
    }

    package func encode(into writer: inout ByteWriter) {
        precondition(
            readings.count <= RangeID.count && items.count <= Report.maximumItems,
            "an answer with \(readings.count) readings and \(items.count) buckets is more than peers accept"
        )
        writer.write(conversation)
        writer.write(number)
        writer.write(UInt8(readings.count))
        for reading in readings {
            writer.write(reading.range.rawValue)
            writer.write(reading.epoch)
            writer.write(reading.axis.ns)
        }
        writer.write(UInt32(items.count))
        for item in items {
            writer.write(
                item.range.rawValue | (item.allowance == nil ? 0 : Answer.hasAllowance)
                    | (item.mayFall ? Answer.mayFall : 0))
            writer.write(item.id)
            writer.write(item.tat.ns)
            if let allowance = item.allowance {
                writer.write(allowance.start.ns)
                writer.write(allowance.end.ns)
            }
        }
        verdicts.encode(into: &writer)
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        let (conversation, number) = (try reader.read(UInt64.self), try reader.read(UInt64.self))
        self.init(
            conversation: conversation, number: number, readings: try Answer.decodeReadings(from: &reader),
            items: try Answer.decodeItems(from: &reader), verdicts: try VerdictBatch(from: &reader))
    }

    private static func decodeReadings(from reader: inout ByteReader) throws(DecodingFailure) -> [AxisReading] {
        let count = Int(try reader.read(UInt8.self))
        try reader.check(count, limit: RangeID.count, bytesEach: readingBytes)
        var readings: [AxisReading] = []
        readings.reserveCapacity(count)
        for _ in 0..<count {
            readings.append(
                AxisReading(
                    range: try reader.readRange(), epoch: try reader.read(), axis: AxisTime(ns: try reader.read())))
        }
        return readings
    }

    private static func decodeItems(from reader: inout ByteReader) throws(DecodingFailure) -> [AnswerItem] {
        let count = try reader.readCount(limit: Report.maximumItems, bytesEach: minimumItemBytes)
        var items: [AnswerItem] = []
        items.reserveCapacity(count)
        for _ in 0..<count {
            let byte = try reader.read(UInt8.self)
            // Six bits are left, and there are 64 ranges.
            let range = RangeID(rawValue: byte & ~(hasAllowance | mayFall))
            var item = AnswerItem(
                range: range, id: try reader.readBucketID(), tat: AxisTime(ns: try reader.read()),
                mayFall: byte & mayFall != 0, allowance: nil)
            if byte & hasAllowance != 0 {
                item.allowance = Allowance(start: AxisTime(ns: try reader.read()), end: AxisTime(ns: try reader.read()))
            }
            items.append(item)
        }
        return items
    }
}

extension VerdictBatch {
    /// A flag in a verdict's outcome: the axis and `tat` follow. They default to ``AxisTime/never``.
    private static let hasTimes: UInt8 = 1 << 7
    /// A flag in a verdict's outcome: the refusal's `tat` follows. It defaults to the verdict's `tat`.
    private static let hasRefusal: UInt8 = 1 << 6
    /// A verdict without times.
    private static let minimumVerdictBytes = 17
    /// Its approximate size in bytes.
    package var encodedSize: Int { 12 + verdicts.count * (VerdictBatch.minimumVerdictBytes + 24) }

    package func encode(into writer: inout ByteWriter) {
        precondition(
            verdicts.count <= VerdictBatch.maximumVerdicts,
            "\(verdicts.count) verdicts; peers accept \(VerdictBatch.maximumVerdicts)")
        writer.write(first)
        writer.write(UInt32(verdicts.count))
        for verdict in verdicts {
            let times = verdict.axis != .never || verdict.tat != .never
            let refusal = verdict.refusalTat != verdict.tat
            writer.write(verdict.outcome.rawValue | (times ? Self.hasTimes : 0) | (refusal ? Self.hasRefusal : 0))
            writer.write(verdict.firstTicket)
            writer.write(verdict.count)
            writer.write(verdict.admitted)
            if times {
                writer.write(verdict.axis.ns)
                writer.write(verdict.tat.ns)
            }
            if refusal { writer.write(verdict.refusalTat.ns) }
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        let first = try reader.read(UInt64.self)
        let count = try reader.readCount(
            limit: VerdictBatch.maximumVerdicts, bytesEach: VerdictBatch.minimumVerdictBytes)
        var verdicts: [Verdict] = []
        verdicts.reserveCapacity(count)
        for _ in 0..<count { verdicts.append(try VerdictBatch.decodeVerdict(from: &reader)) }
        self.init(first: first, verdicts: verdicts)
    }

    private static func decodeVerdict(from reader: inout ByteReader) throws(DecodingFailure) -> Verdict {
        let byte = try reader.read(UInt8.self)
        guard let outcome = Verdict.Outcome(rawValue: byte & ~(hasTimes | hasRefusal)) else {
            throw DecodingFailure(
                "the outcome \(byte) at offset \(reader.consumed - 1) is not known to this version of Millrace: "
                    + "upgrade this node")
        }
        let (ticket, count): (UInt64, UInt32) = (try reader.read(), try reader.read())
        var verdict = Verdict(
            firstTicket: ticket, count: count, outcome: outcome, admitted: try reader.read())
        if byte & hasTimes != 0 {
            verdict.axis = AxisTime(ns: try reader.read())
            verdict.tat = AxisTime(ns: try reader.read())
            guard verdict.axis != .never || verdict.tat != .never else {
                throw DecodingFailure(
                    "a verdict at offset \(reader.consumed - 16) spells out times that it does not have")
            }
        }
        verdict.refusalTat = verdict.tat
        if byte & hasRefusal != 0 {
            verdict.refusalTat = AxisTime(ns: try reader.read(Int64.self, otherThan: verdict.tat.ns))
        }
        return verdict
    }
}
