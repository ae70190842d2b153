package import MillraceBasics
public import MillraceLimiterCore

/// Equal requests for one bucket that wait for the owner's verdict. There are `count` of them, with consecutive
/// tickets.
public struct WaitingGroup: Hashable, Sendable, BitwiseCopyable {
    public var firstTicket: UInt64
    public var count: UInt32
    public var purpose: Purpose
    /// Whether even a short turn of theirs may be given up.
    package var mayRefund: Bool = false
    public var priority: Priority
    /// The virtual time that one of them takes; 0 for read-only requests.
    public var time: Int64
    /// How long they would wait for their turn, in nanoseconds.
    public var maximumWait: Int64
    /// The part of the bucket that they cannot use, in nanoseconds of virtual time. A node sets this for a client that
    /// has had more than its share while other clients are unsatisfied.
    public var closed: Int64 = 0

    public init(
        firstTicket: UInt64, count: UInt32, purpose: Purpose = .take, time: Int64, maximumWait: Int64,
        priority: Priority = .normal
    ) {
        self.firstTicket = firstTicket
        self.count = count
        self.purpose = purpose
        self.time = time
        self.maximumWait = maximumWait
        self.priority = priority
    }
}

extension Collection<WaitingGroup> {
    /// Updates `known`, the virtual time of a typical request, with the groups of one report. The estimate leans
    /// towards larger requests. Looks do not count.
    package func typicalRequest(after known: Int64) -> Int64 {
        allSatisfy { $0.time == 0 } ? known : reduce(known - known / 8) { Swift.max($0, $1.time) }
    }
}

/// A client's name for a bucket. The node needs it to make its own requests for that bucket.
public struct ItemName: Hashable, Sendable {
    /// The rule's name; empty if the caller supplied the limit, or if the rule is gone.
    public var rule: [UInt8]
    /// The rule's version; 0 if the caller supplied the limit.
    public var version: UInt64
    public var key: [UInt8]

    public init(rule: [UInt8], version: UInt64, key: [UInt8]) {
        self.rule = rule
        self.version = version
        self.key = key
    }
}

/// The spans of a bucket that its holder no longer has, and how much of each was used.
public struct Settlement: Hashable, Sendable {
    /// The range's reading in the owner's last answer in this conversation.
    ///
    /// An owner that has forgotten the conversation could mistake a late copy of this report for a new one. But its
    /// later answers have different readings, so it never takes a span back twice.
    public var asOf: AxisReading
    public var spans: [SettledSpan]

    /// The maximum number of spans in one settlement.
    public static let maximumSpans = 64

    public init(asOf: AxisReading, spans: [SettledSpan]) {
        self.asOf = asOf
        self.spans = spans
    }

    func validate(in range: RangeID) throws(InvalidValue) {
        if spans.isEmpty || spans.count > Settlement.maximumSpans {
            throw InvalidValue("\(spans.count) spans in a settlement")
        }
        if asOf.range != range || !asOf.axis.isReading { throw InvalidValue("a settlement as of \(asOf)") }
        for span in spans {
            guard AxisSpan(start: span.start, end: span.end).isPossible,
                (0...span.end - span.start).contains(span.used)
            else {
                throw InvalidValue("a span from \(span.start) to \(span.end), of which \(span.used) were used")
            }
        }
    }
}

/// A holder's report on one bucket.
public struct ReportItem: Hashable, Sendable {
    public var range: RangeID
    public var id: BucketID
    public var terms: BucketTerms
    /// The identity of the bucket's key; from nodes only.
    public var key: KeyIdentity?
    /// The buckets that the key had under earlier versions of its rule, newest first.
    public var predecessors: [RuleDirectory.Predecessor] = []
    /// Tokens spent from allowances since the last report.
    public var used: Int64
    /// Requests refused by the holder itself since the last report.
    public var refused: UInt32 = 0
    /// The allowance that the holder would like to have, in nanoseconds of virtual time; 0 for none.
    public var want: Int64
    /// Whether the holder will settle what it has spent of that allowance, so that callers can give it back.
    public var reportsSpent = false
    /// The holder's weight when it competes for the bucket. For a client it is configured. For a node it is the total
    /// weight of its unsatisfied clients and callers.
    public var weight: UInt32 = 1
    public var waiting: ShortList<WaitingGroup>
    /// The spans that were spent or go back; nil if there are none.
    public var settlement: Settlement?
    /// They concern any keys of its range. From nodes only.
    package var refunds: [Refund] = []
    /// The bucket's name; from clients only.
    public var name: ItemName?

    public init(
        range: RangeID, id: BucketID, terms: BucketTerms, used: Int64 = 0, want: Int64 = 0, waiting: [WaitingGroup] = []
    ) {
        self.range = range
        self.id = id
        self.terms = terms
        self.used = used
        self.want = want
        self.waiting = ShortList(waiting)
    }
}

/// A numbered report of a holder to an owner. It is repeated unchanged until it is answered (design, section 5).
public struct Report: Hashable, Sendable {
    /// A random number. A new one starts a new conversation.
    public var conversation: UInt64
    /// The number of the report, from 1.
    public var number: UInt64
    /// All verdicts up to this number have arrived.
    public var verdictsSeen: UInt64
    public var items: [ReportItem]
    /// The incarnation of the owner's process, if the report gives tokens back. A repeat may reach the node's next
    /// process, which must not take them back again. Only nodes send it.
    package var addressee: UInt64?

    /// The maximum number of buckets in one report.
    public static let maximumItems = 4_096
    /// The maximum number of groups of waiting requests in one report.
    public static let maximumGroups = 8_192
    /// The maximum number of requests in a client's report, whatever their groups. A correct client sends far fewer.
    public static let maximumClientRequests = maximumGroups
    /// A client's report is full when its keys have this many bytes.
    public static let maximumKeyBytes = 1 << 20
    /// The maximum number of embedded clients of a node.
    public static let maximumClients = 1_024
    /// The highest weight of a client.
    public static let maximumClientWeight: UInt32 = 100
    /// The highest weight of a node: that of all its clients at their highest weight, and 1 for its own callers.
    public static let maximumWeight = UInt32(maximumClients) * maximumClientWeight + 1
    /// How long an unsatisfied holder still counts as sharing a bucket, in nanoseconds.
    package static let presenceLasts: Int64 = 1_000_000_000
    /// The maximum number of predecessors of a bucket. One is added with the first change after log format 11.
    public static let maximumPredecessors = VersionedRule.maximumPrevious + 1

    public init(conversation: UInt64, number: UInt64, verdictsSeen: UInt64, items: [ReportItem]) {
        self.conversation = conversation
        self.number = number
        self.verdictsSeen = verdictsSeen
        self.items = items
    }
}

/// A span that its holder may spend without asking anybody.
public typealias Allowance = AxisSpan

/// A span of virtual time: `[start, end)`.
public struct AxisSpan: Hashable, Sendable, BitwiseCopyable {
    public var start: AxisTime
    public var end: AxisTime

    public init(start: AxisTime, end: AxisTime) {
        self.start = start
        self.end = end
    }

    /// Whether an owner could have handed this out.
    var isPossible: Bool { start.isPoint && end.isPoint && start < end && length <= Limit.maximumTolerance }
}

extension AxisSpan {
    /// In nanoseconds of virtual time.
    package var length: Int64 { end - start }
}

/// An owner's reading of a range's axis, taken when it answered.
public struct AxisReading: Hashable, Sendable, BitwiseCopyable {
    public var range: RangeID
    public var epoch: UInt64
    public var axis: AxisTime

    public init(range: RangeID, epoch: UInt64, axis: AxisTime) {
        self.range = range
        self.epoch = epoch
        self.axis = axis
    }
}

/// An owner's answer about one bucket.
public struct AnswerItem: Hashable, Sendable, BitwiseCopyable {
    public var range: RangeID
    public var id: BucketID
    /// The `tat` that the holder can use to refuse requests: one that would end beyond `axis + tau` cannot pass.
    public var tat: AxisTime
    /// Whether the `tat` may fall again, because some of the tokens are reserved or have come back.
    public var mayFall: Bool
    public var allowance: Allowance?

    public init(range: RangeID, id: BucketID, tat: AxisTime, mayFall: Bool = false, allowance: Allowance?) {
        self.range = range
        self.id = id
        self.tat = tat
        self.mayFall = mayFall
        self.allowance = allowance
    }
}

/// The decision about some waiting requests.
public struct Verdict: Hashable, Sendable, BitwiseCopyable {
    public enum Outcome: UInt8, Sendable, BitwiseCopyable {
        /// The first `admitted` of them pass. The others are over the limit.
        case decided = 0
        /// The node does not own the range, or no longer does. The holder should ask the owner.
        case notOwner = 1
        /// The owner cannot decide: it is cut off from the log, or too many requests wait there.
        case unknown = 2
        /// The node was cut off from the owner and decided by the rule's `onIsolation`. The promise does not cover
        /// this.
        case isolated = 3
        /// The node could not decide, because it is cut off from the owner.
        case cutOff = 4
        /// The node could not decide, because the owner did not answer in time.
        case timeout = 5
        /// The node could not decide, because too many requests wait there.
        case overloaded = 6
    }

    public var firstTicket: UInt64
    public var count: UInt32
    public var outcome: Outcome
    public var admitted: UInt32
    /// The reading of the owner's axis at the decision.
    public var axis: AxisTime
    /// The bucket's `tat` after the last admitted request.
    public var tat: AxisTime
    /// The `tat` used to refuse the others. It is ahead of ``tat`` for a holder that has had more than its share, and
    /// behind it by the debt that a charge may leave, and by borrowed tokens. Looks and charges have those here. If a
    /// single request has got a turn within the bucket, ``tat`` is its end, and this is the bucket's.
    public var refusalTat: AxisTime

    public init(
        firstTicket: UInt64, count: UInt32, outcome: Outcome, admitted: UInt32 = 0, axis: AxisTime = .never,
        tat: AxisTime = .never
    ) {
        self.firstTicket = firstTicket
        self.count = count
        self.outcome = outcome
        self.admitted = admitted
        self.axis = axis
        self.tat = tat
        refusalTat = tat
    }
}

extension Verdict {
    /// The same outcome for all requests of a group, none of which was admitted.
    package init(_ outcome: Outcome, for group: WaitingGroup) {
        self.init(firstTicket: group.firstTicket, count: group.count, outcome: outcome)
    }

    /// The refusal of a new key for which there is no room. It has no `tat`, since the key has no record.
    package init(noRoomFor group: WaitingGroup, room: Int64) {
        self.init(firstTicket: group.firstTicket, count: group.count, outcome: .decided, axis: AxisTime(ns: 0))
        refusalTat = AxisTime(ns: room - group.time + Verdict.noRoomPause)
    }

    /// Whether it was made by ``init(noRoomFor:room:)``.
    package var hasNoRoom: Bool { outcome == .decided && admitted == 0 && tat == .never && refusalTat != .never }

    /// What a node tells its client beside a decision.
    package enum Mark: Int64 {
        /// The key is blocked.
        case blocked = 1
    }

    package var mark: Mark? { outcome == .decided ? Mark(rawValue: axis.ns) : nil }

    /// Marks a verdict whose axis is 0. Only the differences of its times matter, so the axis is free for that.
    package mutating func add(_ mark: Mark) {
        guard outcome == .decided, axis.ns == 0, tat != .never else { return }
        (axis, tat, refusalTat) = (axis + mark.rawValue, tat + mark.rawValue, refusalTat + mark.rawValue)
    }

    /// When a key without room should try again, in nanoseconds.
    private static let noRoomPause: Int64 = 10_000_000_000

    /// The bucket's `tat` after the `number`-th of the admitted requests (from 0), which took `time` nanoseconds each.
    func tat(of number: UInt64, time: Int64) -> AxisTime {
        // The number of admitted requests comes from a message.
        tat - (Amount(Int64(admitted) - 1 - Int64(number)) * time).value
    }
}

/// Verdicts in the order of their numbers. Each is repeated with later answers until the holder has acknowledged it.
public struct VerdictBatch: Hashable, Sendable {
    /// The maximum number of verdicts in a message. An owner keeps no more for a holder.
    public static let maximumVerdicts = 16_384

    /// The number of the first one.
    public var first: UInt64
    public var verdicts: [Verdict]

    public init(first: UInt64, verdicts: [Verdict]) {
        self.first = first
        self.verdicts = verdicts
    }

    /// The number of the last one; ``first`` - 1 if there is none.
    public var last: UInt64 { first + UInt64(verdicts.count) - 1 }
}

/// The owner's answer to one report.
public struct Answer: Hashable, Sendable {
    public var conversation: UInt64
    /// The report's number. The holder takes exactly one answer for each.
    public var number: UInt64
    public var readings: [AxisReading]
    public var items: [AnswerItem]
    public var verdicts: VerdictBatch

    public init(
        conversation: UInt64, number: UInt64, readings: [AxisReading], items: [AnswerItem], verdicts: VerdictBatch
    ) {
        self.conversation = conversation
        self.number = number
        self.readings = readings
        self.items = items
        self.verdicts = verdicts
    }
}

extension Report {
    /// The number of waiting requests in all groups.
    package var requestCount: Int { items.reduce(0) { $1.waiting.reduce($0) { $0 + Int($1.count) } } }

    package func validate() throws(InvalidValue) {
        if number == 0 { throw InvalidValue("a report's number counts from 1") }
        if verdictsSeen > .max / 2 { throw InvalidValue("verdict number \(verdictsSeen)") }
        if items.count > Report.maximumItems { throw InvalidValue("\(items.count) buckets in a report") }
        var groups: Int = 0
        for i in items.indices {
            try items[i].validate()
            groups += items[i].waiting.count
        }
        if groups > Report.maximumGroups { throw InvalidValue("\(groups) groups in a report") }
    }
}

extension ReportItem {
    fileprivate func validate() throws(InvalidValue) {
        try terms.validate()
        if used < 0 || want < 0 { throw InvalidValue("negative usage or demand") }
        if weight == 0 || weight > Report.maximumWeight { throw InvalidValue("a weight of \(weight)") }
        if predecessors.count > Report.maximumPredecessors { throw InvalidValue("too many predecessors") }
        if predecessors.contains(where: { $0.emissionInterval <= 0 || $0.unit <= 0 }) {
            throw InvalidValue("a predecessor without an emission interval")
        }
        try settlement?.validate(in: range)
        for i in waiting.indices {
            let group: WaitingGroup = waiting[i]
            if group.count == 0 || group.count > UInt32(Holder.maximumWaiting) {
                throw InvalidValue("a group of \(group.count)")
            }
            let debt: Int64 = group.purpose == .charge ? terms.maximumDebt : 0
            if !(0...terms.tolerance + debt).contains(group.time) {
                throw InvalidValue("a request for \(group.time) ns")
            }
            if !(0...max(Rule.maximumDelay, debt)).contains(group.maximumWait) {
                throw InvalidValue("a wait of \(group.maximumWait) ns")
            }
            if group.purpose != .take, (group.time == 0) != (group.purpose == .reset) {
                throw InvalidValue("a \(group.purpose) must not have a time of \(group.time)")
            }
            if !(0...terms.tolerance).contains(group.closed) { throw InvalidValue("\(group.closed) ns closed") }
            if group.firstTicket > .max / 2 { throw InvalidValue("ticket \(group.firstTicket)") }
        }
    }
}

extension Answer {
    package func validate() throws(InvalidValue) {
        if readings.count > RangeID.count { throw InvalidValue("\(readings.count) readings in an answer") }
        if items.count > Report.maximumItems { throw InvalidValue("\(items.count) buckets in an answer") }
        for reading in readings where !reading.axis.isReading {
            throw InvalidValue("an axis that reads \(reading.axis)")
        }
        for item in items {
            if !item.tat.isPoint { throw InvalidValue("a bucket at \(item.tat)") }
            if let span = item.allowance, !span.isPossible {
                throw InvalidValue("an allowance from \(span.start) to \(span.end)")
            }
        }
        try verdicts.validate()
    }
}

extension VerdictBatch {
    package func validate() throws(InvalidValue) {
        if first == 0 || first > .max / 2 { throw InvalidValue("verdict number \(first)") }
        if verdicts.count > VerdictBatch.maximumVerdicts {
            throw InvalidValue("\(verdicts.count) verdicts in a message")
        }
        for verdict in verdicts {
            if verdict.count > UInt32(Holder.maximumWaiting) || verdict.admitted > verdict.count {
                throw InvalidValue("\(verdict.admitted) of \(verdict.count) admitted")
            }
            guard verdict.outcome == .decided || verdict.outcome == .isolated else { continue }
            if !verdict.axis.isReading || !verdict.tat.isPoint || !verdict.refusalTat.isPoint {
                throw InvalidValue("a verdict at \(verdict.axis) with \(verdict.tat) and \(verdict.refusalTat)")
            }
        }
    }
}
