public import MillraceHolders
public import MillraceLimiterCore

/// A node's conversations with its embedded clients. The node decides their requests from its own allowances or asks
/// the owner, and lends them parts of its allowances
/// (design, section 5; docs/internals/proof.md, "Two steps: embedded clients"). If the node holds 50 tokens of a key
/// and lends 20, it keeps 30, and the client spends the 20 alone.
///
/// To a client, the node is the owner of every range. The node takes each span out of its own table before it lends it,
/// so only one holder can spend a span. This is a value without clock or I/O. Each event comes with the node's
/// ``Holder`` and table.
///
/// Clients could also talk to the owners themselves. But then every process would need a directory of owners and a
/// connection to each node, and an owner would have to divide a bucket among 200 clients instead of three nodes. Nor
/// does the node divide its allowances among all connected clients, which would waste the shares of idle ones.
///
/// A client names its buckets by rule, version and key. Its node hashes the names and asks on its own behalf, so busy
/// keys, the identities of keys and `onIsolation` stay with the node. The lender converts verdicts exactly, so a
/// client's `remaining` and `retryAfter` are the owner's.
///
/// A client asks for a tenth of a second's use, or for an eighth of the bucket if that is less. In a short bucket, a
/// larger allowance would expire on its way through two holders.
public struct Lender: ~Copyable {
    /// A client's request that the node has forwarded as its own.
    struct Asked {
        var conversation: UInt64
        var ticket: UInt64
        var id: BucketID
        var time: Int64
        /// The part of the bucket that the request can use, in nanoseconds.
        var tolerance: Int64
        /// The limit as the client knows it.
        var terms: BucketTerms
        var mayWait: Bool
    }

    /// An admission of a client's request from the node's own allowances; for the decision log of tests.
    public struct ClientAdmission: Sendable {
        public var id: BucketID
        public var terms: BucketTerms
        public var time: Int64
        public var priority: Priority
        public var at: ClockTime
        package var name: AdmissionID
    }

    /// The decisions that were passed on to clients, with the clients' names for them. Empty unless tracing is on.
    package var passedOn: [(name: AdmissionID, decided: Holder.Decided)] = []

    var conversations = Conversations<ClientID>(maximumCount: Lender.maximumClients)
    /// Forwarded requests, by the number with which the node's holder returns them.
    var asked: [UInt64: Asked] = [:]
    var nextNumber: UInt64 = 1
    /// The number of waiting requests of each conversation.
    var waiting: [UInt64: Int] = [:]
    /// The spans lent to each client, by its conversation. A client can give back only these, and only once. Otherwise
    /// a faulty client could free the spans of others.
    var lent: [UInt64: LentSpans] = [:]
    /// The conversation on each connection.
    private var current: [ClientID: UInt64] = [:]
    /// The number of requests in new reports since the last tick: of each client, and of all.
    private var recent: (byClient: [ClientID: Int], total: Int) = ([:], 0)
    var shares = FairShare()
    public internal(set) var counters = Counters()
    /// Whether admissions are noted in ``admissions``.
    public var isTracing = false
    public var admissions: [ClientAdmission] = []

    public struct Counters: Hashable, Sendable {
        public var reports: UInt64 = 0
        public var repeatedReports: UInt64 = 0
        /// Requests decided from the node's own allowances.
        public var admitted: UInt64 = 0
        public var refused: UInt64 = 0
        /// Requests that the node asked the owner for.
        public var forwarded: UInt64 = 0
        public var lent: UInt64 = 0
    }

    /// The maximum number of clients per node. Further clients are refused. A new conversation replaces the least
    /// recently active one.
    public static let maximumClients = Report.maximumClients
    /// The maximum number of requests of one client that wait at a node.
    public static let maximumWaitingPerClient = 8_192
    /// The maximum number of waiting requests from all clients combined. The remaining capacity is for the node's own
    /// callers.
    public static let maximumWaiting = Holder.maximumWaiting / 2
    /// The maximum number of requests from all clients between two ticks. A client may use at most half of
    /// what the others have left.
    public static let maximumRequestsPerTick = 32_768
    /// A client may always have this many requests between two ticks.
    static let freeRequestsPerTick = 64
    /// The maximum number of verdicts and buckets that are kept to be repeated, for all clients together.
    public static let maximumKept = 262_144
    /// A span that the axis reaches sooner than this is not lent, since a client's bracket is wider than the node's.
    static let minimumLife: Int64 = 5_000_000
    /// The minimum length of an allowance that lies just ahead of the axis, where it expires soon.
    static let pieceTime: Int64 = 50_000_000

    public init() {}

    /// Conversations with clients that are remembered.
    public var conversationCount: Int { conversations.count }
    /// Clients' requests that wait for the owner.
    public var waitingCount: Int { asked.count }

    /// Whether a connected client may have long allowances, which it can return only to this node.
    public var awaitsReturns: Bool { lent.values.contains(where: \.hasLong) }

    /// The number of verdicts and buckets that are kept to be repeated.
    public var keptCount: Int { conversations.keptCount }

    // MARK: Budgets

    /// Renews the budget for requests, and frees memory if clients make the node keep too much.
    public mutating func tick() {
        if recent.total > 0 { recent = ([:], 0) }
        conversations.keep(atMost: Lender.maximumKept)
    }

    /// Forgets the spans lent to a client, which cannot return them on another connection.
    public mutating func disconnected(_ client: ClientID) {
        guard let conversation = current.removeValue(forKey: client) else { return }
        lent[conversation] = nil
    }

    /// Notes a connection's conversation. A correct client has only one, so a new conversation ends the previous one.
    /// Otherwise a single connection could fill the table of conversations.
    private mutating func begin(_ conversation: UInt64, of client: ClientID) {
        guard let earlier = current.updateValue(conversation, forKey: client), earlier != conversation else { return }
        conversations.remove(earlier)
        lent[earlier] = nil
    }

    /// Counts the requests of a new report. Returns false if its client has used up its budget for this tick.
    private mutating func hasTime(for requests: Int, of client: ClientID) -> Bool {
        guard requests > 0 else { return true }
        let (mine, total) = (recent.byClient[client, default: 0] + requests, recent.total + requests)
        guard mine <= max(Lender.freeRequestsPerTick, Lender.maximumRequestsPerTick - total) else { return false }
        (recent.byClient[client], recent.total) = (mine, total)
        return true
    }

    // MARK: Reports

    /// Answers a client's report, or repeats the answer. Returns nil if the report is outdated, or if the node is too
    /// busy. In the second case the client repeats the report.
    ///
    /// `applied` is the last log index that this node has applied, so it knows no later version of a rule. `blocked`
    /// has the report's buckets whose keys may be blocked.
    public mutating func receive(
        _ report: Report, from client: ClientID, holder: inout Holder, store: some AllowanceStore,
        applied: UInt64, blocked: Set<BucketID> = [], now: ClockTime
    ) -> Answer? {
        begin(report.conversation, of: client)
        switch conversations.heard(report, from: client, now: now) {
        case .new: guard hasTime(for: report.requestCount, of: client) else { return nil }
        case .repeated(let answer):
            counters.repeatedReports += 1
            return answer
        case .late: return nil
        }
        counters.reports += 1
        let scaled = holder.drift.longest(now.ns)
        var readings: [AxisReading] = []
        var seenRanges: UInt64 = 0
        var items: [AnswerItem] = []
        for var item in report.items {
            guard let bucket = Lender.bucket(of: item, directory: holder.directory, applied: applied) else {
                for group in item.waiting {
                    conversations.give(Verdict(.notOwner, for: group), to: report.conversation)
                }
                continue
            }
            // These requests need the key's account, which the client does not know. So the client gets no allowance
            // and no `tat`, and the node decides each request.
            let needsAccount: Bool = bucket.isAccount || blocked.contains(item.id)
            if needsAccount {
                for group in item.waiting {
                    forward(
                        group, of: item, to: bucket.with(group.priority), mayBeBlocked: true,
                        conversation: report.conversation, holder: &holder, now: now)
                }
            }
            // A blocked key's allowances still come back.
            if bucket.isAccount { continue }
            item.terms = bucket.terms
            if item.used > 0 || item.refused > 0 {
                holder.noteUsage(
                    of: bucket, key: item.name?.key ?? [], used: item.used, refused: Int64(item.refused), store: store,
                    now: now)
            }
            if let settlement = item.settlement, conversations.isCurrent(settlement.asOf, in: report.conversation) {
                for span in settlement.spans
                where lent[report.conversation]?.takeBack(AxisSpan(start: span.start, end: span.end), of: item.id)
                    ?? false
                {
                    holder.takeBack(
                        span, of: bucket, key: item.name?.key ?? [], epoch: settlement.asOf.epoch, now: now)
                }
            }
            let (allowance, closed): (Allowance?, Int64) =
                needsAccount
                ? (nil, 0)
                : serve(item, bucket, conversation: report.conversation, holder: &holder, store: store, now: now)
            // There is no bracket if this node has never heard the range's owner.
            guard let bracket = holder.bracket(of: item.range) else { continue }
            let known = needsAccount ? nil : Lender.tat(of: item, store: store, scaled: scaled)
            // A client needs a reading to settle an allowance, even if this node knows nothing of the bucket.
            if seenRanges & item.range.bit == 0 {
                seenRanges |= item.range.bit
                readings.append(
                    AxisReading(
                        range: item.range, epoch: bracket.epoch,
                        axis: AxisTime(ns: bracket.base + scaled)))
            }
            guard let (tat, mayFall) = known ?? allowance.map({ _ in (.never, false) }) else { continue }
            items.append(
                AnswerItem(
                    range: item.range, id: item.id, tat: tat + closed, mayFall: mayFall, allowance: allowance))
        }
        return conversations.answer(report, readings: readings, items: items)
    }

    /// The bucket as this node knows it; nil if it cannot know the rule's version yet, or if the client is wrong.
    private static func bucket(of item: ReportItem, directory: RuleDirectory?, applied: UInt64) -> RequestedBucket? {
        guard let directory, let name = item.name, name.version <= applied else { return nil }
        let reported = RequestedBucket(id: item.id, range: item.range, terms: item.terms)
        var bucket = directory.bucket(reported, ofRule: name.rule, version: name.version, key: name.key)
        // The client applies shadow mode itself.
        bucket?.isShadow = false
        return bucket
    }
}
