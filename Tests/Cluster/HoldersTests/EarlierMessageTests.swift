import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceHolders

/// Messages as release 0.3.0 writes them, with the fields that it alone uses.
struct EarlierMessageTests {
    private let id = BucketID(high: 1, low: 2)

    /// The flags say: it gathers, reserves, has a claim, awaits calls, has a quota, checks a refusal; and all of these.
    @Test(arguments: [1 << 31, 1 << 26, 1 << 24, 1 << 23, 1 << 22, 1 << 21, 0x85E0_0000] as [UInt32])
    func aReportKeepsItsRequests(flags: UInt32) throws {
        var writer = ByteWriter()
        for number in [7, 8, 9] as [UInt64] { writer.write(number) }
        writer.write(UInt32(1))  // items
        writer.write(UInt8(5))  // range
        writer.write(UInt16(1 << 6))  // It has only waiting requests.
        writer.write(id)
        for time in [10, 100] as [Int64] { writer.write(time) }
        writer.write(UInt16(2))  // groups
        for ticket in [11, 14] as [UInt64] {
            writer.write(ticket)
            writer.write(3 | flags | 1 << 29)
            for time in [20, 30, 40] as [Int64] { writer.write(time) }  // cost, wait, closed part
            for flag in [1 << 26, 1 << 22, 1 << 21] as [UInt32] where flags & flag != 0 { writer.write(Int64(77)) }
            if flags & 1 << 24 != 0 { IdempotencyKey("a")!.encode(into: &writer) }
        }
        var reader = ByteReader(writer.bytes)
        let report = try Report(from: &reader)
        try reader.finish()
        let expected: [WaitingGroup] = [11, 14].map { (ticket: UInt64) in
            var group = WaitingGroup(firstTicket: ticket, count: 3, time: 20, maximumWait: 30)
            group.closed = 40
            return group
        }
        #expect(report.items.map { Array($0.waiting) } == [expected])
    }

    @Test(arguments: [0, 8, 16] as [UInt8], [false, true])
    func aVerdictKeepsItsDecision(doubt: UInt8, hasIdleTime: Bool) throws {
        var writer = ByteWriter()
        writer.write(UInt64(1))
        writer.write(UInt32(2))
        for ticket in [11, 14] as [UInt64] {
            writer.write(Verdict.Outcome.decided.rawValue | 0xC0 | doubt)
            writer.write(ticket)
            writer.write(UInt32(hasIdleTime ? 1 << 31 | 3 : 3))
            writer.write(UInt32(2))  // admitted
            for time in [100, 200, 250] as [Int64] { writer.write(time) }
            if hasIdleTime { for time in [900, 40] as [Int64] { writer.write(time) } }
        }
        var reader = ByteReader(writer.bytes)
        let batch = try VerdictBatch(from: &reader)
        try reader.finish()
        let expected: [Verdict] = [11, 14].map { (ticket: UInt64) in
            var verdict = Verdict(
                firstTicket: ticket, count: 3, outcome: .decided, admitted: 2, axis: AxisTime(ns: 100),
                tat: AxisTime(ns: 200))
            verdict.refusalTat = AxisTime(ns: 250)
            return verdict
        }
        #expect(batch.verdicts == expected)
    }

    private func refund(unused: Int64, takenAt: AxisTime, drainTime: Int64) -> [UInt8] {
        var writer = ByteWriter()
        for _ in 0..<2 { writer.write(id) }
        writer.write(UInt64(7))
        for tokens in [6, unused] { writer.write(varying: tokens) }
        writer.write(takenAt.ns)
        writer.write(varying: drainTime)
        writer.write(UInt64(9))
        return writer.bytes
    }

    @Test func bothReleasesReadEachOthersRefunds() throws {
        var (reader, writer) = (ByteReader(refund(unused: 2, takenAt: AxisTime(ns: 5), drainTime: 900)), ByteWriter())
        let read = try Refund(from: &reader)
        try reader.finish()
        #expect(read == Refund(key: id, bucket: id, turn: 7, cost: 6, epoch: 9))
        read.encode(into: &writer)
        let written: [UInt8] = writer.bytes
        #expect(written == refund(unused: 6, takenAt: .never, drainTime: 0))
    }

    @Test func aReplyToACallKeepsItsDecision() throws {
        var writer = ByteWriter()
        let reply: CallReply = .answered(Decision(outcome: .limited, limit: 10, retryAfter: 5), JointAnswer())
        reply.encode(into: &writer)
        var bytes: [UInt8] = writer.bytes
        // The idle time follows three bytes, five numbers and five flags.
        bytes.replaceSubrange(48...48, with: [1] + [UInt8](repeating: 7, count: 16))
        var reader = ByteReader(bytes)
        let read: CallReply = try CallReply.read(from: &reader)
        try reader.finish()
        #expect(read == reply)
    }
}
