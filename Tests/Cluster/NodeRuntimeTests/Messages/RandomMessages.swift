import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceOwners
import Raft
import TestSupport

// Messages with any numbers that their types allow. The codec does not check whether numbers make sense.

extension SplitMix64 {
    /// The number of kinds of messages.
    static let kinds = 25

    mutating func message(ofKind kind: Int) -> PeerMessage {
        switch kind {
        case 13: .coordination(.report(report()))
        case 14: .coordination(.answer(answer()))
        case 15: .coordination(.verdicts(conversation: number(), verdicts()))
        case 16:
            .coordination(
                chance(oneIn: 2) ? .handOver(range: range(), epoch: number()) : .mayStop(incarnation: number()))
        case 23: .coordination(.readAxes(incarnation: number(), askedAt: ClockTime(ns: number())))
        case 24:
            .coordination(
                .axes(
                    incarnation: number(), askedAt: ClockTime(ns: number()),
                    [Stamp(range: range(), epoch: number(), axis: AxisTime(ns: within(0...1 << 60)))]))
        case 19...22:
            .raft(Message(from: node(), to: node(), disk: number(), term: number(), body: rareBody(ofKind: kind)))
        case 18:
            .raft(Message(from: node(), to: node(), disk: number(), term: number(), body: .timeoutNow))
        case 17:
            .raft(Message(from: node(), to: node(), disk: number(), term: number(), body: .unmatched(match: number())))
        default:
            .raft(Message(from: node(), to: node(), disk: number(), term: number(), body: body(ofKind: kind)))
        }
    }

    private mutating func members() -> Membership {
        let nodes = (1...8).map { NodeID($0) }.filter { _ in chance(oneIn: 2) }
        guard !nodes.isEmpty else { return Membership() }
        return Membership(
            voters: nodes.map { Member(id: $0, disk: number()) },
            outgoing: chance(oneIn: 2) ? [] : [Member(id: node(), disk: number())],
            learners: chance(oneIn: 2) ? [] : [NodeID(9)],
            wanted: chance(oneIn: 2) ? nil : Roster(voters: nodes, learners: [NodeID(9)]))
    }
    private mutating func node() -> NodeID { NodeID(number()) }
    private mutating func axis() -> AxisTime { chance(oneIn: 4) ? .never : AxisTime(ns: number()) }
    mutating func range() -> RangeID { RangeID(below(RangeID.count)) }
    mutating func id() -> BucketID { BucketID(high: next(), low: number()) }

    private mutating func rareBody(ofKind kind: Int) -> Message.Body {
        let read = ReadID(node: node(), start: number(), number: number())
        return switch kind {
        case 19: .forgotten(index: number(), term: number(), disk: number())
        case 20: .removed(since: number(), term: number())
        case 21: .read(read)
        default: .readResponse(read, index: number())
        }
    }

    private mutating func body(ofKind kind: Int) -> Message.Body {
        switch kind {
        case 0: .preVote(lastIndex: number(), lastTerm: number(), round: number())
        case 1: .preVoteResponse(granted: chance(oneIn: 2), round: number())
        case 2: .vote(lastIndex: number(), lastTerm: number(), isTransfer: chance(oneIn: 2))
        case 3: .voteResponse(granted: chance(oneIn: 2))
        case 4:
            .append(
                previousIndex: number(), previousTerm: number(), commit: number(),
                entries: list(upTo: 5) { generator in
                    Entry(
                        index: generator.number(), term: generator.number(),
                        kind: generator.chance(oneIn: 3) ? .noop : .command,
                        payload: generator.bytes(upTo: 40))
                })
        case 5: .appendResponse(match: number())
        case 6: .appendRejection(previousIndex: number(), hintIndex: number(), hintTerm: number())
        case 7: .heartbeat(commit: number(), sequence: number())
        case 8: .heartbeatResponse(sequence: number(), context: bytes(upTo: 60))
        case 9:
            .snapshotChunk(
                SnapshotChunk(
                    lastEntry: (index: number(), term: number()), members: members(), totalBytes: number(),
                    checksum: number(), offset: number(), bytes: bytes(upTo: 60)))
        case 10: .snapshotResponse(index: number(), snapshotTerm: number(), offset: number(), received: number())
        case 11: .staleTerm
        default: .forward(payload: bytes(upTo: 60))
        }
    }

    mutating func report() -> Report {
        Report(
            conversation: number(), number: number(), verdictsSeen: number(), items: list(upTo: 6) { $0.reportItem() })
    }

    private mutating func reportItem() -> ReportItem {
        var item = plainItem()
        guard chance(oneIn: 3) else { return item }
        item.reportsSpent = item.want > 0
        item.settlement = Settlement(
            asOf: AxisReading(range: item.range, epoch: number(), axis: axis()),
            spans: list(upTo: 4) { SettledSpan(start: $0.axis(), end: $0.axis(), used: $0.number()) })
        return item
    }

    private mutating func plainItem() -> ReportItem {
        var item = ReportItem(
            range: range(), id: id(),
            terms: BucketTerms(
                emissionInterval: number(), tolerance: number(), unit: number(), isExact: chance(oneIn: 2),
                criticalReserve: chance(oneIn: 2) ? 0 : number()))
        item.predecessors =
            chance(oneIn: 2)
            ? []
            : list(upTo: Report.maximumPredecessors) { generator in
                RuleDirectory.Predecessor(
                    id: generator.id(), emissionInterval: generator.number(), unit: generator.number())
            }
        let rule: UInt64 = chance(oneIn: 2) ? 0 : number()
        item.key = chance(oneIn: 2) ? nil : KeyIdentity(id: id(), rule: rule, version: rule == 0 ? 0 : number())
        item.used = number()
        item.refused = number()
        item.want = number()
        item.weight = chance(oneIn: 2) ? 1 : number()
        item.waiting = ShortList(list(upTo: 3) { $0.group() })
        item.name =
            chance(oneIn: 2)
            ? nil : ItemName(rule: bytes(upTo: Rule.maximumNameLength), version: number(), key: bytes(upTo: 60))
        return item
    }

    mutating func group() -> WaitingGroup {
        var group = WaitingGroup(
            firstTicket: number(), count: number(UInt32.self) & 0x001f_ffff, purpose: pick(Purpose.allCases),
            time: number(), maximumWait: number())
        group.mayRefund = chance(oneIn: 2)
        group.priority = chance(oneIn: 2) ? .critical : .normal
        group.closed = chance(oneIn: 2) ? 0 : number()
        return group
    }

    mutating func answer() -> Answer {
        Answer(
            conversation: number(), number: number(),
            readings: list(upTo: 4) { AxisReading(range: $0.range(), epoch: $0.number(), axis: $0.axis()) },
            items: list(upTo: 6) { generator in
                AnswerItem(
                    range: generator.range(), id: generator.id(), tat: generator.axis(),
                    mayFall: generator.chance(oneIn: 2),
                    allowance: generator.chance(oneIn: 2)
                        ? nil : Allowance(start: generator.axis(), end: generator.axis()))
            }, verdicts: verdicts())
    }

    mutating func verdicts() -> VerdictBatch {
        VerdictBatch(first: number(), verdicts: list(upTo: 5) { $0.verdict() })
    }

    mutating func verdict() -> Verdict {
        let tat = axis()
        var verdict = Verdict(
            firstTicket: number(), count: number(UInt32.self) >> 1,
            outcome: Verdict.Outcome(rawValue: UInt8(below(7)))!, admitted: number(), axis: axis(), tat: tat)
        verdict.refusalTat = chance(oneIn: 2) ? tat : axis()
        return verdict
    }
}
