import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners
import Raft
import Testing

/// The receiver accepts a message at each limit and refuses one past it.
///
/// Our own sender would trap beyond a limit. So the tests raise the count of a message at its limit, and append the
/// bytes of one more element.
struct LimitTests {
    private static let terms = BucketTerms(emissionInterval: 1_000, tolerance: 100_000, unit: 1, isExact: false)
    private static let id = BucketID(high: 1, low: 2)

    private func item(_ groups: Int = 0, predecessors: Int = 0) -> ReportItem {
        var item = ReportItem(
            range: RangeID(1), id: Self.id, terms: Self.terms,
            waiting: Array(
                repeating: WaitingGroup(firstTicket: 1, count: 1, time: 1_000, maximumWait: 0), count: groups))
        item.predecessors = Array(
            repeating: RuleDirectory.Predecessor(id: Self.id, emissionInterval: 1, unit: 1), count: predecessors)
        return item
    }

    private func report(_ items: [ReportItem]) -> PeerMessage {
        .coordination(.report(Report(conversation: 1, number: 2, verdictsSeen: 3, items: items)))
    }

    private func raft(_ body: Message.Body) -> PeerMessage {
        .raft(Message(from: NodeID(1), to: NodeID(2), term: 3, body: body))
    }

    /// Expects that `message` is accepted, and refused with one more element of `bytes` at its end. The count is at
    /// `offset`.
    private func check<Count: FixedWidthInteger>(
        _ message: PeerMessage, countAt offset: Int, as: Count.Type, elementBytes: Int, trailer: Int = 0,
        location: SourceLocation = #_sourceLocation
    ) throws {
        let bytes = PeerCodec.encode(message)
        #expect(try PeerCodec.decode(bytes[...]) == message, sourceLocation: location)
        var longer = bytes
        let end = longer.count - trailer
        longer.insert(contentsOf: bytes[(end - elementBytes)..<end], at: end)
        let count = bytes[offset..<offset + MemoryLayout<Count>.size].reversed().reduce(0) { $0 << 8 | Int($1) } + 1
        for i in 0..<MemoryLayout<Count>.size { longer[offset + i] = UInt8(truncatingIfNeeded: count >> (8 * i)) }
        do {
            _ = try PeerCodec.decode(longer[...])
            Issue.record("one more than the limit was taken", sourceLocation: location)
        } catch {
            // The reason must be the count and not the length.
            let text = error.description
            #expect(
                text.hasPrefix("a count of \(count)") || text.hasPrefix("more than"), "\(text)",
                sourceLocation: location)
        }
    }

    @Test("Buckets in a report")
    func items() throws {
        try check(
            report(Array(repeating: item(), count: Report.maximumItems)), countAt: 26, as: UInt32.self, elementBytes: 35
        )
    }

    @Test("Groups in a report, of one bucket and of several")
    func groups() throws {
        try check(report([item(Report.maximumGroups)]), countAt: 65, as: UInt16.self, elementBytes: 28)
        // The first bucket has the maximum. A second bucket with one group is too much.
        let bytes = PeerCodec.encode(report([item(Report.maximumGroups), item()]))
        #expect(throws: Never.self) { try PeerCodec.decode(bytes[...]) }
        var one = PeerCodec.encode(report([item(1)]))
        one.removeFirst(30)
        var longer = Array(bytes.dropLast(35)) + one
        longer[26] = 2
        #expect(throws: DecodingFailure("more than 8192 groups of requests in a report, at offset \(longer.count)")) {
            try PeerCodec.decode(longer[...])
        }
    }

    @Test("Predecessors of a bucket")
    func predecessors() throws {
        try check(
            report([item(predecessors: Report.maximumPredecessors)]), countAt: 65, as: UInt8.self, elementBytes: 32)
    }

    @Test("Readings, buckets and verdicts in an answer")
    func answers() throws {
        let reading = AxisReading(range: RangeID(1), epoch: 2, axis: AxisTime(ns: 3))
        let bucket = AnswerItem(range: RangeID(1), id: Self.id, tat: AxisTime(ns: 3), allowance: nil)
        let verdict = Verdict(firstTicket: 1, count: 1, outcome: .notOwner)
        func answer(_ readings: Int, _ items: Int, _ verdicts: Int) -> PeerMessage {
            .coordination(
                .answer(
                    Answer(
                        conversation: 1, number: 2, readings: Array(repeating: reading, count: readings),
                        items: Array(repeating: bucket, count: items),
                        verdicts: VerdictBatch(first: 1, verdicts: Array(repeating: verdict, count: verdicts)))))
        }
        try check(answer(RangeID.count, 0, 0), countAt: 18, as: UInt8.self, elementBytes: 17, trailer: 16)
        try check(answer(0, Report.maximumItems, 0), countAt: 19, as: UInt32.self, elementBytes: 25, trailer: 12)
        try check(answer(0, 0, Owner.maximumUnseen), countAt: 31, as: UInt32.self, elementBytes: 17)
    }

    @Test("Verdicts between two answers")
    func verdicts() throws {
        let verdict = Verdict(firstTicket: 1, count: 1, outcome: .unknown)
        try check(
            .coordination(
                .verdicts(
                    conversation: 1,
                    VerdictBatch(first: 1, verdicts: Array(repeating: verdict, count: Owner.maximumUnseen)))
            ),
            countAt: 18, as: UInt32.self, elementBytes: 17)
    }

    @Test("Entries in an append")
    func entries() throws {
        let entry = Entry(index: 1, term: 1, payload: [])
        try check(
            raft(
                .append(
                    previousIndex: 0, previousTerm: 0, commit: 0,
                    entries: Array(repeating: entry, count: PeerCodec.Limits.entries))),
            countAt: 50, as: UInt32.self, elementBytes: 21)
    }

    @Test("Bytes in a payload, a proposal, a heartbeat's context and a piece of a snapshot")
    func bytes() throws {
        let payload = [UInt8](repeating: 7, count: PeerCodec.Limits.payloadBytes)
        try check(
            raft(
                .append(
                    previousIndex: 0, previousTerm: 0, commit: 0, entries: [Entry(index: 1, term: 1, payload: payload)])
            ),
            countAt: 71, as: UInt32.self, elementBytes: 1)
        try check(raft(.forward(payload: payload)), countAt: 26, as: UInt32.self, elementBytes: 1)
        try check(
            raft(.heartbeatResponse(sequence: 1, context: Array(repeating: 7, count: RaftNode.maximumContextBytes))),
            countAt: 34, as: UInt32.self, elementBytes: 1)
        let piece = SnapshotChunk(
            lastEntry: (index: 1, term: 1), members: Membership(), totalBytes: 1, checksum: 1, offset: 0,
            bytes: Array(repeating: 7, count: PeerCodec.Limits.snapshotChunkBytes))
        try check(raft(.snapshotChunk(piece)), countAt: 83, as: UInt32.self, elementBytes: 1)
    }

    @Test("A full append of the default configuration is within the limits")
    func defaults() {
        let raft = RaftNode.Configuration()
        #expect(raft.maximumBytesPerAppend / Entry.overhead <= PeerCodec.Limits.entries)
        #expect(raft.maximumProposalBytes <= PeerCodec.Limits.payloadBytes)
        #expect(raft.maximumSnapshotChunk <= PeerCodec.Limits.snapshotChunkBytes)
    }

    @Test("Common messages are small")
    func sizes() {
        func size(_ items: [ReportItem]) -> Int { PeerCodec.encode(report(items)).count }
        #expect(size([]) == 30)
        var usage = item()
        usage.used = 5
        #expect(size([usage]) - size([]) == 43)
        #expect(size([item(1)]) - size([]) == 65)
        // Weights, reserves and closed parts take bytes only if they are used. A priority is one bit.
        var heavy = item(1)
        heavy.waiting[0].priority = .critical
        #expect(size([heavy]) == size([item(1)]))
        heavy.weight = 2
        #expect(size([heavy]) == size([item(1)]) + 4)
        heavy.terms.criticalReserve = 1_000
        heavy.waiting[0].closed = 1_000
        #expect(size([heavy]) == size([item(1)]) + 20)
    }
}
