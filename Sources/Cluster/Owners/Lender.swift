public import Holders
public import LimiterCore

/// The conversations of a node with its embedded clients. The node decides their requests from its own allowances, or
/// asks the owner for them, and lends them parts of its allowances (design, section 5; docs/internals/proof.md, "Two
/// steps").
///
/// To a client, the node is the owner of every range. Whatever the node hands out, it has first taken out of its own
/// table, by its own bracket. So each instant of virtual time stays with one holder. This is a value without clock or
/// I/O; each event comes with the node's ``Holder`` and table.
public struct Lender: ~Copyable {
    /// A client's request that the node has forwarded as its own.
    private struct Asked {
        var conversation: UInt64
        var ticket: UInt64
        var id: BucketID
        var time: Int64
        /// The part of the bucket that the request can use, in nanoseconds.
        var tolerance: Int64
        var range: RangeID
    }

    /// An admission of a client's request from the node's own allowances; for the decision log of tests.
    public struct ClientAdmission: Sendable {
        public var id: BucketID
        public var terms: BucketTerms
        public var time: Int64
        public var priority: Priority
        public var at: ClockTime
    }

    private var conversations = Conversations<ClientID>(maximumCount: Lender.maximumClients)
    /// Forwarded requests, by the number with which the node's holder returns them.
    private var asked: [UInt64: Asked] = [:]
    private var nextNumber: UInt64 = 1
    /// The number of waiting requests of each conversation.
    private var waiting: [UInt64: Int] = [:]
    /// What each conversation's client may give back.
    private var lent: [UInt64: LentSpans] = [:]
    /// The conversation on each connection.
    private var current: [ClientID: UInt64] = [:]
    /// The number of requests in new reports since the last tick: of each client, and of all.
    private var recent: (byClient: [ClientID: Int], total: Int) = ([:], 0)
    private var contention = ContentionTable()
    /// A cache of the buckets' indexes in ``contention``. It is cleared when it grows too large.
    private var places: [BucketID: Int32] = [:]
    /// The virtual time of a typical request, by place in ``contention``: a smaller allowance would be of no use.
    private var requests: [Int64] = []
    public private(set) var counters = Counters()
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

    /// Whether a client that is connected may have long allowances, which it can return only to this node.
    public var awaitsReturns: Bool { lent.values.contains(where: \.hasLong) }

    /// The number of verdicts and buckets that are kept to be repeated.
    public var keptCount: Int { conversations.keptCount }

    // MARK: Budgets

    /// Renews the budget for requests, and frees memory if clients make the node keep too much.
    public mutating func tick() {
        if recent.total > 0 { recent = ([:], 0) }
        conversations.keep(atMost: Lender.maximumKept)
    }

    /// Forgets what a client could have given back. It cannot do that on another connection.
    public mutating func disconnected(_ client: ClientID) {
        guard let conversation = current.removeValue(forKey: client) else { return }
        lent[conversation] = nil
    }

    /// A correct client has one conversation on a connection. So a new one ends the one before, and a single
    /// connection cannot take the places of all others.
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

    /// Answers a client's report, or repeats the answer; nil if it is older than the newest one, or if the node is too
    /// busy for it. The client repeats it then.
    ///
    /// `applied` is the last log index that this node has applied. It does not know later rule versions yet.
    public mutating func receive(
        _ report: Report, from client: ClientID, holder: inout Holder, store: some AllowanceStore,
        applied: UInt64, now: ClockTime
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
            let (allowance, closed) = serve(
                item, bucket, conversation: report.conversation, holder: &holder, store: store, now: now)
            // There is no bracket if this node has never heard the range's owner.
            guard let bracket = holder.bracket(of: item.range) else { continue }
            let known = Lender.tat(of: item, store: store, scaled: scaled)
            // A client needs a reading to settle a reservation, even if this node knows nothing of the bucket.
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
        // A shadow rule takes effect where the request was made.
        bucket?.isShadow = false
        return bucket
    }

    /// Decides or forwards a bucket's waiting requests, and lends part of the node's allowances. Returns the lent span
    /// and how much of the bucket is closed to the client.
    private mutating func serve(
        _ item: ReportItem, _ bucket: RequestedBucket, conversation: UInt64, holder: inout Holder,
        store: some AllowanceStore,
        now: ClockTime
    ) -> (Allowance?, closed: Int64) {
        let wantsShare = item.want > 0 || item.refused > 0 || places[item.id] != nil
        var (place, share) = (Int32(0), ContentionTable.Share())
        // The contention table works with any clock.
        let clock = AxisTime(ns: now.ns)
        if wantsShare {
            place = self.place(of: item.id, at: clock)
            share = contention.share(
                place, holder: conversation, weight: Int64(item.weight), of: item.terms, at: clock)
            requests[Int(place) - 1] = item.waiting.typicalRequest(after: requests[Int(place) - 1])
        }
        var isHungry = item.refused > 0
        var granted = Amount.zero
        for group in item.waiting {
            let bucket = bucket.with(group.priority)
            let ruling = Lender.decide(group, bucket, closed: share.closed, holder: holder, store: store, now: now)
            tell(ruling, of: group, item, to: conversation, holder: holder, now: now)
            if ruling.admitted > 0 {
                note(ruling.admitted, group, item, now: now)
                let counted = RuleDecisions(allowed: UInt64(ruling.admitted))
                store.withTable(for: bucket.id) { $0.decisions.add(counted, for: bucket) }
            }
            let key = item.name?.key ?? []
            if ruling.refused > 0 {
                let (over, isShadow) = (UInt64(ruling.refused), holder.directory?.isShadow(bucket) ?? false)
                let counted = isShadow ? RuleDecisions(shadowed: over) : RuleDecisions(limited: over)
                store.withTable(for: bucket.id) { $0.decisions.add(counted, for: bucket) }
                holder.noteUsage(of: bucket, key: key, used: 0, refused: Int64(ruling.refused), store: store, now: now)
            }
            var rest = group
            rest.firstTicket += UInt64(ruling.admitted + ruling.refused)
            rest.count -= ruling.admitted + ruling.refused
            rest.closed = share.closed
            if rest.count > 0 {
                forward(rest, of: item, to: bucket, conversation: conversation, holder: &holder, now: now)
            }
            granted += (Amount(group.time) * Int64(ruling.admitted)).value
            isHungry = isHungry || ruling.admitted < group.count
        }
        guard wantsShare else { return (nil, 0) }
        var allowance: Allowance?
        if item.want > 0 {
            let scaled = holder.drift.longest(now.ns)
            allowance = lend(
                item, share: share, request: requests[Int(place) - 1], holder: &holder, store: store, now: now)
            if let allowance, let bracket = holder.bracket(of: item.range) {
                let axis = AxisTime(ns: bracket.base + scaled)
                remember(allowance, of: item.id, lentTo: conversation, at: axis)
                if allowance.isLong(at: axis) { lent[conversation]!.hasLong = true }
            }
            isHungry = isHungry || (allowance?.length ?? 0) < item.want
        }
        contention.note(
            place, holder: conversation, granted: (granted + (allowance?.length ?? 0)).value, isHungry: isHungry,
            of: item.terms, at: clock)
        if item.refused > 0 { contention.charge(place, holder: conversation, isRefused: true, at: clock) }
        // The owner sees this node as a single holder, so the node reports the total weight of its hungry clients.
        holder.weigh(item.id, clients: contention.refusedWeight(place, at: clock), now: now)
        return (allowance, share.closed)
    }

    private mutating func place(of id: BucketID, at clock: AxisTime) -> Int32 {
        if places.count >= 2 * ContentionTable.maximumBuckets { places.removeAll(keepingCapacity: true) }
        let known = places[id] ?? 0
        let place = contention.place(of: id, known: known, at: clock)
        while requests.count < Int(place) { requests.append(0) }
        if place != known {
            places[id] = place
            requests[Int(place) - 1] = 0
        }
        return place
    }

    /// The decision about a group of equal requests, based on the node's own allowances. The first ones pass, and the
    /// next ones are certain to fail. Only the owner can decide the rest.
    private struct Ruling {
        var admitted: UInt32 = 0
        var refused: UInt32 = 0
        /// The `tat` on which the decision is based.
        var tat = AxisTime.never
        var axis = AxisTime.never
        /// The span of each admitted request, if the group gathers.
        var gathered: [HeldSpan] = []
    }

    private static func decide(
        _ group: WaitingGroup, _ bucket: RequestedBucket, closed: Int64, holder: borrowing Holder,
        store: some AllowanceStore,
        now: ClockTime
    ) -> Ruling {
        var ruling = Ruling()
        // Other requests only read the bucket, or affect it as a whole.
        guard group.time > 0, group.purpose == .take else { return ruling }
        let cost = bucket.terms.tokens(in: group.time)
        let scaled = holder.drift.longest(now.ns)
        let tag = holder.bracket(of: bucket.range)?.tag
        store.withTable(for: bucket.id) { table in
            // A client that has had more than its share leaves something to the others.
            var room = closed > 0 ? table.held(bucket.id, scaled: scaled) - closed : .max
            while ruling.admitted < group.count, room >= group.time {
                if group.gathers {
                    guard let tag,
                        let span = table.take(
                            bucket.id, from: group.time, to: group.time, unit: bucket.terms.emissionInterval, tag: tag,
                            scaled: scaled)
                    else { return }
                    table.noteUse(of: cost, bucket.id)
                    ruling.gathered.append(span)
                } else {
                    switch table.decide(
                        bucket.id, time: group.time, tokens: cost, tolerance: bucket.room, scaled: scaled)
                    {
                    case .allowed(let tat, let axis): (ruling.tat, ruling.axis) = (tat, axis)
                    case .limited(let tat, let axis):
                        // Count the refusal for the client, not for local callers.
                        table.forgetRefusal(of: bucket.id)
                        guard group.maximumWait == 0 else { return }
                        ruling.refused = group.count - ruling.admitted
                        if ruling.admitted == 0 { (ruling.tat, ruling.axis) = (tat, axis) }
                        return
                    case .unknown: return
                    }
                }
                ruling.admitted += 1
                if room != .max { room -= group.time }
            }
        }
        return ruling
    }

    /// Tells a client what the node has decided about a group of its requests.
    private mutating func tell(
        _ ruling: Ruling, of group: WaitingGroup, _ item: ReportItem, to conversation: UInt64, holder: borrowing Holder,
        now: ClockTime
    ) {
        counters.admitted += UInt64(ruling.admitted)
        counters.refused += UInt64(ruling.refused)
        if !ruling.gathered.isEmpty, let bracket = holder.bracket(of: item.range) {
            let axis = AxisTime(ns: bracket.base + holder.drift.longest(now.ns))
            // The spans may not be adjacent, so each gets its own verdict.
            for (i, span) in ruling.gathered.enumerated() {
                remember(AxisSpan(start: span.start, end: span.end), of: item.id, lentTo: conversation, at: axis)
                var verdict = Verdict(
                    firstTicket: group.firstTicket + UInt64(i), count: 1, outcome: .decided, admitted: 1, axis: axis,
                    tat: span.end)
                verdict.epoch = bracket.epoch
                conversations.give(verdict, to: conversation)
            }
        } else if ruling.admitted + ruling.refused > 0 {
            conversations.give(
                Verdict(
                    firstTicket: group.firstTicket, count: ruling.admitted + ruling.refused, outcome: .decided,
                    admitted: ruling.admitted, axis: ruling.axis, tat: ruling.tat),
                to: conversation)
        }
    }

    /// Forwards a group of a client's requests as this node's own.
    private mutating func forward(
        _ group: WaitingGroup, of item: ReportItem, to bucket: RequestedBucket, conversation: UInt64,
        holder: inout Holder,
        now: ClockTime
    ) {
        let count = Int(group.count)
        let mine = waiting[conversation, default: 0] + count
        // A client may not queue more requests than there are places left afterwards. So the greediest clients are
        // refused first, and there is always room for another client.
        guard mine <= min(Lender.maximumWaitingPerClient, Lender.maximumWaiting - asked.count - count) else {
            return conversations.give(Verdict(.overloaded, for: group), to: conversation)
        }
        waiting[conversation] = mine
        counters.forwarded += UInt64(count)
        let cost = bucket.terms.tokens(in: group.time)
        for k in 0..<UInt64(group.count) {
            let number = nextNumber
            nextNumber += 1
            asked[number] = Asked(
                conversation: conversation, ticket: group.firstTicket + k, id: bucket.id, time: group.time,
                tolerance: bucket.room, range: bucket.range)
            var request = PendingRequest(
                bucket: bucket, key: item.name?.key ?? [], cost: cost, purpose: group.purpose,
                maximumWait: group.maximumWait,
                number: number)
            request.gathers = group.gathers
            // A client that only makes reservations asks for no allowance.
            request.isDemand = !group.gathers || item.want > 0
            request.closed = group.closed
            holder.submit(request, sink: Holder.clientSink, now: now)
        }
    }

    /// Takes a part of the node's allowances out of its table, for a client; nil if that is not worth the message.
    private mutating func lend(
        _ item: ReportItem, share: ContentionTable.Share, request: Int64, holder: inout Holder,
        store: some AllowanceStore, now: ClockTime
    ) -> Allowance? {
        let scaled = holder.drift.longest(now.ns)
        guard let bracket = holder.bracket(of: item.range) else { return nil }
        let interval = item.terms.emissionInterval
        let span: HeldSpan? = holder.takeOut(of: item.id, store: store, now: now) { table in
            guard let standing = table.standing(item.id, scaled: scaled) else { return nil }
            let room = standing.held - share.closed
            let minimum = max(interval, request)
            // Each client gets its share. If there are many clients, the first ones get at least enough for two
            // requests, or nobody would get anything useful. A client over its fair share cannot use the closed part.
            let offer = max(share.portion(of: room), min(room, item.want, 2 * minimum))
            // If the spans lie just ahead of the axis, they expire before they are used up.
            let isNear = standing.tat - standing.axis < item.terms.room(for: .normal) / 2
            let maximum = min(offer, isNear ? max(item.want, Lender.pieceTime) : item.want)
            guard maximum >= minimum else { return nil }
            return table.take(item.id, from: minimum, to: maximum, unit: interval, tag: bracket.tag, scaled: scaled)
        }
        guard let span else { return nil }
        if span.end.ns - (bracket.base + scaled) < Lender.minimumLife {
            // It would expire on its way to the client. The node can still use it.
            _ = store.withTable(for: item.id) { $0.putBack(span, of: item.id, scaled: scaled) }
            return nil
        }
        counters.lent += 1
        return Allowance(start: span.start, end: span.end)
    }

    /// The `tat` that a client can use to refuse requests, and whether it may fall; nil if nothing is known. Nothing
    /// that ends before `tat - tau` can pass, either at the owner or from this node's allowances.
    private static func tat(
        of item: ReportItem, store: some AllowanceStore, scaled: Int64
    ) -> (tat: AxisTime, mayFall: Bool)? {
        guard let standing = store.withTable(for: item.id, { $0.standing(item.id, scaled: scaled) }) else { return nil }
        guard standing.held >= item.terms.emissionInterval else { return (standing.tat, standing.mayFall) }
        // A bucket that holds only returned tokens has no known `tat`, and nothing lies before `never`.
        let tat = max(.never, min(standing.tat, standing.axis + item.terms.room(for: .normal)) - standing.held)
        return (tat, standing.mayFall)
    }

    private mutating func remember(
        _ span: AxisSpan, of id: BucketID, lentTo conversation: UInt64, at axis: AxisTime
    ) {
        if lent[conversation] == nil, lent.count >= 2 * Lender.maximumClients {
            lent = lent.filter { conversations.has($0.key) }
        }
        lent[conversation, default: LentSpans()].add(span, of: id, at: axis)
    }

    // MARK: Verdicts

    /// Passes on the decision about a client's request, from the owner or by the rule's `onIsolation`.
    public mutating func decided(_ decided: Holder.Decided, holder: borrowing Holder, now: ClockTime) {
        // The conversation may be over. Each number comes back once.
        guard let request = asked.removeValue(forKey: decided.number) else { return }
        if let left = waiting[request.conversation] { waiting[request.conversation] = left > 1 ? left - 1 : nil }
        let decision = decided.decision
        contention.charge(
            places[request.id] ?? 0, holder: request.conversation,
            granted: decision.isAllowed && !decision.isIsolated ? request.time : 0,
            isRefused: decision.outcome == .limited, at: AxisTime(ns: now.ns))
        var verdict = Verdict(firstTicket: request.ticket, count: 1, outcome: .decided)
        switch decision.outcome {
        case .allowed:
            verdict.admitted = 1
            // Only the difference of the two times matters, unless the client gathers tokens.
            verdict.axis = AxisTime(ns: 0)
            verdict.tat = AxisTime(ns: decision.resetAfter)
            verdict.refusalTat = verdict.tat
            if let span = decided.span, let bracket = holder.bracket(of: request.range), bracket.tag == span.tag {
                verdict.axis = AxisTime(ns: bracket.base + holder.drift.longest(now.ns))
                verdict.tat = span.end
                verdict.refusalTat = verdict.axis + decision.resetAfter
                verdict.epoch = bracket.epoch
                remember(
                    AxisSpan(start: span.start, end: span.end), of: request.id, lentTo: request.conversation,
                    at: verdict.axis)
            }
        case .limited:
            verdict.axis = AxisTime(ns: 0)
            verdict.tat = decision.hasNoRoom ? .never : AxisTime(ns: decision.resetAfter)
            verdict.refusalTat = AxisTime(ns: max(0, decision.retryAfter) - request.time + request.tolerance)
        case .unavailable:
            switch decision.cause {
            case .overloaded: verdict.outcome = .overloaded
            case .timeout: verdict.outcome = .timeout
            case .isolated, .starting, .notUpgraded, .none: verdict.outcome = .cutOff
            }
        }
        if decision.isIsolated { verdict.outcome = .isolated }
        conversations.give(verdict, to: request.conversation)
    }

    /// The verdicts that were added since the last answers.
    public mutating func takePending() -> [(client: ClientID, message: ClientMessage)] {
        conversations.takePending().map { ($0.holder, .verdicts(conversation: $0.conversation, $0.batch)) }
    }

    private mutating func note(_ count: UInt32, _ group: WaitingGroup, _ item: ReportItem, now: ClockTime) {
        guard isTracing else { return }
        for _ in 0..<count {
            admissions.append(
                ClientAdmission(id: item.id, terms: item.terms, time: group.time, priority: group.priority, at: now))
        }
    }
}
