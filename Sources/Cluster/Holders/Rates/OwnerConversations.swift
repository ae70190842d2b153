import MillraceBasics
import MillraceLimiterCore

/// What a holder tells the owners and hears from them: requests, usage and settlements leave in reports, and verdicts
/// and allowances come back. It accepts exactly one answer per report and one verdict per request.
struct OwnerConversations: ~Copyable {
    /// The conversation with one owner, and what waits for its next report.
    private struct Line {
        var conversation: Conversation
        var queue = OwnerQueue()
        var usage: [AllowanceTable.Usage] = []
        var settled: [SettledAllowance] = []
        /// Whether the settlements need a report of their own. That happens at most once per tick.
        var isSettlementDue = false
        /// The number of tickets that wait for this owner's verdict.
        var ticketCount = 0
    }

    private let role: Holder.Role
    /// A node that has not heard from an owner for this long is cut off from it. It is longer than a failover takes.
    private let isolationAfter: Int64
    private var generator: SplitMix64
    private(set) var owners = RangeOwners()
    private var lines: [Line] = []
    private var tickets = Tickets()
    private var unrouted = UnroutedRequests()
    /// Spent tokens that no owner has heard of, because their range was changing its owner.
    private var unheardUsage: [(range: RangeID, use: AllowanceTable.Usage)] = []
    private var lateRefunds = LateRefunds()
    /// Whether a client sends empty reports, to tell a node that waits for the log from one that has stopped.
    private var probesNode: Bool = false
    /// How many reports were sent for the first time, and how many again.
    private(set) var sent: (reports: UInt64, repeats: UInt64) = (0, 0)
    private let inPlace = InPlace()

    /// The maximum number of settlements that wait for the next report to an owner. The unused tokens of further ones
    /// are lost.
    private static let maximumSettled = 16_384
    /// The maximum number of buckets whose usage waits for the next report to an owner.
    private static let maximumUsage = Report.maximumItems
    /// Once a range's bracket is this old, the next request goes into a report to renew it. In nanoseconds.
    private static let bracketRenewal: Int64 = 10_000_000_000

    init(role: Holder.Role, seed: UInt64, isolationAfter: Int64) {
        (self.role, self.isolationAfter, generator) = (role, isolationAfter, SplitMix64(seed: seed))
    }

    /// The line to an owner. A new process of the same node begins a new conversation.
    private mutating func line(to processID: NodeProcessID, now: ClockTime) -> Int {
        if let known = lines.firstIndex(where: { $0.conversation.processID == processID }) { return known }
        lines.append(Line(conversation: Conversation(with: processID, id: generator.next(), now: now)))
        return lines.count - 1
    }

    // MARK: Questions

    /// The number of requests that wait for an owner.
    var waitingCount: Int { lines.reduce(tickets.count + unrouted.requests.count) { $0 + $1.queue.requests.count } }

    /// The same, but only for the owners that have left no report unanswered since before `time`.
    func waitingCount(atOwnersHeardSince time: ClockTime) -> Int {
        var count: Int = 0
        for i in lines.indices where lines[i].conversation.unansweredSince ?? time >= time {
            count += lines[i].ticketCount + lines[i].queue.requests.count
        }
        return count
    }

    /// The time since which reports have gone unanswered; nil if no answer is pending.
    var unansweredSince: ClockTime? { lines.compactMap(\.conversation.unansweredSince).min() }

    /// Whether this node has been cut off from the range's owner for longer than a failover takes.
    func isIsolated(_ range: RangeID, now: ClockTime) -> Bool {
        guard let owner = owners[range] else { return owners.timeWithoutOwner(of: range, now: now) > isolationAfter }
        guard let i = lines.firstIndex(where: { $0.conversation.processID == owner }),
            let since = lines[i].conversation.unansweredSince
        else {
            return false
        }
        return now - since > isolationAfter
    }

    /// Whether the owners have heard of all settlements, and no allowance is coming.
    var hasSettledAll: Bool {
        lines.allSatisfy { line in
            line.settled.isEmpty
                && line.conversation.outstanding?.items.contains { $0.settlement != nil || $0.want > 0 } != true
        }
    }

    /// Whether all usage has been reported and acknowledged.
    var hasReportedAll: Bool { lines.allSatisfy { $0.usage.isEmpty && $0.conversation.outstanding == nil } }

    /// Whether a refund is on its way to an owner.
    var hasOpenRefunds: Bool {
        let isRefund = { (waiting: WaitingRequest) in waiting.step?.kind == .refund }
        return unrouted.requests.contains(where: isRefund)
            || lines.contains { $0.queue.requests.contains(where: isRefund) } || !tickets.all(where: isRefund).isEmpty
    }

    /// Whether the request only takes tokens at `owner`, and a report would tell that owner nothing more.
    func needsNoReport(
        _ request: PendingRequest, to owner: NodeProcessID, loans: borrowing OwnerLoans, keys: inout HotKeys,
        now: ClockTime
    ) -> Bool {
        guard owners[request.bucket.range] == owner, request.purpose == .take, request.cost > 0,
            request.closed == 0
        else { return false }
        // The table may be refusing normal requests, and must hear that they now wait longer.
        guard request.bucket.priority == .normal else { return false }
        // Only answers narrow the bracket, which says whether the buckets of earlier rules have refilled.
        guard let readAt = loans.bracket(of: request.bucket.range)?.readAt,
            now - readAt < OwnerConversations.bracketRenewal
        else { return false }
        // It must not overtake a request for the same bucket that is still in a queue.
        for i in lines.indices where lines[i].queue.mayContain(request.bucket.id) { return false }
        guard
            keys.expectedSpending(of: request.bucket.id, request.bucket.terms, as: role, in: loans.directory, now: now)
                == nil
        else {
            return false
        }
        return loans.predecessors(of: request.bucket, key: request.keyBytes, now: now).isEmpty
    }

    // MARK: Requests

    /// Puts a request into the queue for its owner, or keeps it until it has one.
    mutating func enqueue(_ waiting: WaitingRequest, now: ClockTime) {
        guard let owner = owners[waiting.request.bucket.range] else { return unrouted.append(waiting) }
        lines[line(to: owner, now: now)].queue.append(waiting)
    }

    /// Takes out the requests without an owner, if any can be routed. Each must be routed again, or else kept.
    mutating func takeUnrouted(now: ClockTime) -> [WaitingRequest] { unrouted.takeIfAnyHasOwner(in: owners, now: now) }

    mutating func keepUnrouted(_ waiting: WaitingRequest) { unrouted.append(waiting) }

    /// Removes a ticket and returns its request; nil if it was already removed.
    private mutating func takeTicket(_ ticket: UInt64) -> WaitingRequest? {
        guard let waiting = tickets.take(ticket) else { return nil }
        if let i = lines.firstIndex(where: { $0.conversation.processID == waiting.askedOf }) {
            lines[i].ticketCount -= 1
        }
        return waiting
    }

    /// Gives up on a request's owner. A refund is kept, to be repeated.
    private mutating func giveUp(_ waiting: WaitingRequest, _ cause: Decision.Cause, callers: inout Callers) {
        if let refund = waiting.step?.refund { lateRefunds.add(refund, in: waiting.request.bucket.range) }
        callers.decideAlone(waiting, cause: cause)
    }

    /// Keeps a refund whose owner may not have heard of it. Returns whether it is the only one.
    mutating func repeatLater(_ refund: Refund, in range: RangeID) -> Bool {
        lateRefunds.add(refund, in: range)
        return lateRefunds.count == 1
    }

    /// Takes out the late refunds whose owners can be reached.
    mutating func takeLateRefunds(now: ClockTime) -> [(range: RangeID, refund: Refund)] {
        guard lateRefunds.count > 0 else { return [] }
        let isReached: [Bool] = RangeID.all.map { owners[$0] != nil && !isIsolated($0, now: now) }
        return lateRefunds.take(isReached: isReached)
    }

    // MARK: Usage and settlements

    /// Puts usage into the next report to its range's owner.
    mutating func report(_ use: AllowanceTable.Usage, in range: RangeID, now: ClockTime) {
        guard let owner = owners[range] else { return keepUnheard(use.used, of: use.id, in: range) }
        let i = line(to: owner, now: now)
        // If an owner stays silent for a long time, the rest is dropped. No promise depends on usage.
        if lines[i].usage.count < OwnerConversations.maximumUsage { lines[i].usage.append(use) }
    }

    /// Takes what this process's callers have used from the tables, for their keys' demand and for the next reports.
    mutating func report(
        _ usage: [AllowanceTable.Usage], loans: inout OwnerLoans, keys: inout HotKeys, store: some AllowanceStore,
        now: ClockTime
    ) {
        if unheardUsage.contains(where: { owners[$0.range] != nil }) {
            for (range, use) in unheardUsage.takeAll() { report(use, in: range, now: now) }
        }
        for use in usage {
            if use.used > 0 { loans.settleSpent(of: use.id, store: store, now: now) { settle($0, now: now) } }
            // A key that was replaced in the cache has no demand to report.
            if let range = keys.count(use, now: now) { report(use, in: range, now: now) }
        }
        noteDueSettlements()
    }

    /// Keeps spent tokens for a range's next owner.
    private mutating func keepUnheard(_ used: Int64, of id: BucketID, in range: RangeID) {
        guard used > 0, !role.isClient, unheardUsage.count < OwnerConversations.maximumUsage else { return }
        unheardUsage.append((range, AllowanceTable.Usage(id: id, used: used, refused: 0)))
    }

    /// Keeps the usage that a former owner has not confirmed. After a long silence, it is too late for the next owner.
    private mutating func keepUnheard(of line: Line, keys: HotKeys, now: ClockTime) {
        guard now - (line.conversation.unansweredSince ?? now) < Holder.reportingTime else { return }
        for item in line.conversation.outstanding?.items ?? [] { keepUnheard(item.used, of: item.id, in: item.range) }
        for use in line.usage {
            if let range = keys.bucket(use.id)?.range { keepUnheard(use.used, of: use.id, in: range) }
        }
    }

    /// Keeps a span for the next report to its owner.
    mutating func settle(_ allowance: SettledAllowance, now: ClockTime) {
        guard let owner = owners[allowance.bucket.range] else { return }
        let i = line(to: owner, now: now)
        // Spans that were used up may fill only half of the queue. The rest is for spans that bring tokens back.
        let limit = OwnerConversations.maximumSettled / (allowance.rest.time > 0 ? 1 : 2)
        if lines[i].settled.count < limit { lines[i].settled.append(allowance) }
    }

    /// Makes a report due to each owner for which settlements wait.
    mutating func noteDueSettlements() {
        for i in lines.indices { lines[i].isSettlementDue = !lines[i].settled.isEmpty }
    }

    /// Drops the allowances and refusals of a bucket whose key was reset or blocked.
    mutating func forget(
        _ id: BucketID, isReset: Bool, loans: inout OwnerLoans, store: some AllowanceStore, now: ClockTime
    ) {
        if isReset {
            loans.drop(id)
            for i in lines.indices { lines[i].settled.removeAll { $0.bucket.id == id } }
        } else {
            loans.settleSpent(of: id, returnsRest: true, store: store, now: now) { settle($0, now: now) }
        }
        store.withTable(for: id) { $0.forget(id) }
        for i in lines.indices { lines[i].conversation.outdate(id) }
    }

    // MARK: Reports

    /// The reports that are due: new ones where none is in flight, and repeats of those that were not answered.
    mutating func reportsDue(
        directory: RuleDirectory?, loans: inout OwnerLoans, callers: inout Callers, keys: inout HotKeys,
        store: some AllowanceStore, now: ClockTime
    ) -> [(to: NodeID, report: Report)] {
        var due: [(to: NodeID, report: Report)] = []
        for i in lines.indices {
            // This runs after every event and usually has nothing to do. So copy the report only when it is needed.
            if lines[i].conversation.outstanding != nil {
                guard lines[i].conversation.repeats(now: now), let report = lines[i].conversation.outstanding else {
                    continue
                }
                sent.repeats += 1
                due.append((lines[i].conversation.processID.node, report))
                continue
            }
            if !lines[i].queue.requests.isEmpty {
                lines[i].queue.admit(from: store, scaled: loans.drift.longest(now.ns), callers: &callers, now: now)
            }
            if !lines[i].queue.requests.isEmpty || !lines[i].usage.isEmpty || lines[i].isSettlementDue
                || isOverdue(i, now: now)
            {
                let report = makeReport(i, directory: directory, loans: &loans, keys: &keys, store: store, now: now)
                sent.reports += 1
                due.append((lines[i].conversation.processID.node, report))
            }
        }
        return due
    }

    /// Whether an empty report is due. An owner pushes a verdict once and repeats it only in answers, so the holder
    /// must poll for lost verdicts. It must also retry a silent owner.
    private func isOverdue(_ i: Int, now: ClockTime) -> Bool {
        (lines[i].ticketCount > 0 || lines[i].conversation.unansweredSince != nil || probesNode)
            && lines[i].conversation.isSilent(now: now)
    }

    private mutating func makeReport(
        _ i: Int, directory: RuleDirectory?, loans: inout OwnerLoans, keys: inout HotKeys, store: some AllowanceStore,
        now: ClockTime
    ) -> Report {
        let heldBack: [WaitingRequest] = settleAhead(i, loans: &loans, store: store, now: now)
        let givesBack: Bool = lines[i].queue.requests.contains { $0.request.purpose == .giveBack }
        let (owner, count) = (lines[i].conversation.processID, lines[i].queue.countForReport(withKeys: role.isClient))
        var draft = ReportDraft(role: role, directory: directory, requests: count, now: now)
        lines[i].queue.takeByBucket(first: count) { waiting in
            keys.prefetchIdentities(near: waiting.request.bucket.id)
            waiting.askedOf = owner
            draft.add(waiting, ticket: tickets.add(waiting), owners: owners, loans: loans)
        }
        lines[i].ticketCount += count
        lines[i].queue.putFirst(heldBack)
        // Settle what is spent first, since the owner shortens a refusal's wait by all that is still lent.
        for place in draft.items.indices where !loans.isEmpty {
            loans.settleSpent(of: draft.items[place].id, store: store, now: now) { settle($0, now: now) }
        }
        draft.take(&lines[i].usage, keys: keys)
        lines[i].isSettlementDue = false
        if !lines[i].settled.isEmpty {
            let conversation: Conversation = lines[i].conversation
            draft.take(&lines[i].settled, for: conversation, owners: owners, loans: loans)
        }
        draft.askForAllowances(loans: loans, keys: &keys, store: store)
        return lines[i].conversation.report(draft.items, isAddressed: givesBack && !role.isClient, now: now)
    }

    /// Keeps requests that read or give back from overtaking their buckets' settlements. So after a read, the
    /// caller knows that the owner has received all earlier returns.
    ///
    /// Returns the requests that must wait for the next report, because their settlements need a reading of the axis.
    private mutating func settleAhead(_ i: Int, loans: inout OwnerLoans, store: some AllowanceStore, now: ClockTime)
        -> [WaitingRequest]
    {
        var unread: Set<BucketID> = []
        for k in lines[i].queue.requests.indices.prefix(OwnerQueue.maximumPerReport)
        where lines[i].queue.requests[k].followsSettlements {
            let waiting = lines[i].queue.requests[k]
            let (id, range) = (waiting.request.bucket.id, waiting.request.bucket.range)
            if waiting.needsLoanBack {
                loans.settleSpent(of: id, returnsRest: true, store: store, now: now) { settle($0, now: now) }
            }
            if lines[i].conversation.reading(of: range, by: loans.brackets) == nil { unread.insert(id) }
        }
        guard !unread.isEmpty else { return [] }
        let late = unread.intersection(lines[i].settled.map(\.bucket.id))
        guard !late.isEmpty else { return [] }
        let heldBack = lines[i].queue.takeAll { !$0.wasHeldBack && late.contains($0.request.bucket.id) }
        for waiting in heldBack { waiting.holdBack() }
        return heldBack
    }

    // MARK: Answers

    /// What is left to do after a batch of verdicts.
    struct Aftermath {
        /// The buckets that have refused with a long wait, which no borrowed tokens have shortened.
        var waits: [BucketID] = []
        /// The refused requests that must be routed again, behind the return of their buckets' loans.
        var repeated: [WaitingRequest] = []
    }

    /// Decides the requests that these verdicts answer.
    mutating func take(
        _ batch: VerdictBatch, in id: UInt64, loans: inout OwnerLoans, callers: inout Callers,
        turns: inout CallerTurns, keys: inout HotKeys, store: some AllowanceStore, now: ClockTime
    ) -> Aftermath {
        var aftermath = Aftermath()
        guard let i = lines.firstIndex(where: { $0.conversation.id == id }) else { return aftermath }
        callers.expectDecisions(batch.verdicts.count)
        // A message may name any number of tickets. Skip those that were never given out.
        for verdict in batch.verdicts where verdict.firstTicket < tickets.next {
            for k in 0..<min(UInt64(verdict.count), tickets.next - verdict.firstTicket) {
                // Each request takes its first verdict. A repeated one finds no ticket.
                guard let waiting = takeTicket(verdict.firstTicket + k) else { continue }
                switch verdict.outcome {
                case .decided where k >= verdict.admitted && verdict.mayLackOnlyOwnLoan(waiting, loans: loans):
                    waiting.askWithoutLoan()
                    aftermath.repeated.append(waiting)
                case .decided:
                    if waiting.request.purpose == .reset {
                        forget(reset: waiting.request, loans: &loans, keys: keys, store: store, now: now)
                    }
                    var decision = verdict.decision(about: waiting.request, number: k, keys: &keys, now: now)
                    // This turn makes later requests wait longer than the table knows. An answer would correct that,
                    // but a verdict may come alone.
                    if decision.isAllowed, decision.resetAfter > waiting.request.bucket.terms.room(for: .normal) {
                        loans.doubtRefusals(of: waiting.request.bucket.id, store: store, now: now)
                    }
                    if verdict.mark == .blocked, role.isClient {
                        // A client is told how long to wait, and not the cluster's time.
                        let rate = LimitStanding(rate: waiting.request.bucket, decision)
                        decision.account = AccountDetails(limits: [rate], blockedUntil: .max)
                    }
                    if decision.isAllowed {
                        let admission = AdmissionID(
                            conversation: id, ticket: verdict.firstTicket + k, axis: role.isClient ? nil : verdict.axis)
                        waiting.admit(decision, as: admission, callers: &callers, turns: &turns, now: now)
                    } else {
                        let isLong: Bool =
                            decision.finiteWait > Loans.returningTime && verdict.refusalTat >= verdict.tat
                        if isLong, aftermath.waits.last != waiting.request.bucket.id {
                            aftermath.waits.append(waiting.request.bucket.id)
                        }
                        waiting.refuse(decision, callers: &callers, keys: &keys, now: now)
                    }
                    callers.retire(waiting)
                case .isolated:
                    var decision = verdict.decision(about: waiting.request, number: k, keys: &keys, now: now)
                    decision.isIsolated = true
                    callers.decide(waiting, decision)
                case .cutOff: callers.decide(waiting, .unavailable(.isolated, limit: waiting.request.bucket.burst))
                case .timeout: callers.decide(waiting, .unavailable(.timeout, limit: waiting.request.bucket.burst))
                case .overloaded: callers.fail(waiting, .overloaded)
                case .notOwner: unrouted.pause(waiting, now: now)
                case .unknown: giveUp(waiting, .isolated, callers: &callers)
                }
            }
        }
        lines[i].conversation.acknowledge(batch)
        return aftermath
    }

    /// Drops what the holder knows of a key that its owner has reset, under every limit that callers have brought for
    /// it.
    private mutating func forget(
        reset request: PendingRequest, loans: inout OwnerLoans, keys: HotKeys, store: some AllowanceStore,
        now: ClockTime
    ) {
        // The log tells all nodes of the reset of a rule's key.
        guard request.bucket.ruleHash == 0 else { return }
        for id in keys.bucketsOfCallers(request.key, ofRule: 0, in: request.bucket.range) {
            forget(id, isReset: true, loans: &loans, store: store, now: now)
        }
    }

    /// Takes the readings and allowances of an answer. Late, repeated and unknown answers are ignored. Their allowances
    /// are lost, which is safe.
    mutating func take(
        _ answer: Answer, loans: inout OwnerLoans, keys: HotKeys, store: some AllowanceStore, now: ClockTime
    ) {
        guard let i = lines.firstIndex(where: { $0.conversation.id == answer.conversation }),
            let asked: [ReportItem] = lines[i].conversation.accept(answer, now: now)
        else { return }
        // An epoch that is not in this node's log cannot be checked. If it were wrong, it would block all later ones.
        for reading in answer.readings where role.isClient || reading.epoch <= owners.epoch(of: reading.range) {
            loans.take(reading, sent: lines[i].conversation.firstSent, store: store, now: now)
        }
        // An answer has a reading for each range that its owner serves. The usage in other ranges must be reported
        // again.
        let served: UInt64 = answer.readings.reduce(0) { $0 | $1.range.bit }
        for item in asked where served & item.range.bit == 0 { keepUnheard(item.used, of: item.id, in: item.range) }
        var next: Int = 0
        for item in answer.items where !lines[i].conversation.outdated.contains(item.id) {
            let bracket = loans.brackets[item.range]
            // Skip items from past epochs: the allowance would be spent against the wrong bracket.
            guard answer.readings.contains(where: { $0.range == item.range && $0.epoch == bracket.epoch }) else {
                continue
            }
            // An answer has the order of its report, and may leave items out.
            while next < asked.count, asked[next].id != item.id { next += 1 }
            let isQuiet: Bool =
                !role.isClient && next < asked.count && asked[next].used == 0 && asked[next].refused == 0
            loans.install(
                item, terms: next < asked.count ? asked[next].terms : nil, isQuiet: isQuiet, bracket: bracket,
                keys: keys, store: store, now: now
            ) { settle($0, now: now) }
        }
    }

    // MARK: Owners

    mutating func setOwner(_ owner: NodeProcessID?, epoch: UInt64, of range: RangeID) {
        owners.set(owner, epoch: epoch, of: range)
    }

    /// Takes the requests away from the former owners of these ranges (one bit each), and ends conversations with
    /// processes that own nothing any more.
    mutating func follow(_ moved: UInt64, keys: HotKeys, now: ClockTime) {
        owners.changed(moved, now: now)
        // Send the former owner's requests to the new owner. If the former owner has admitted them, those tokens are
        // lost, which is safe. Until there is a new owner, keep waiting for the verdicts, since a return cannot be
        // repeated.
        let stranded = tickets.all { waiting in
            let range = waiting.request.bucket.range
            return moved & range.bit != 0 && waiting.askedOf != owners[range]
                && (role.isClient || owners[range] != nil)
        }
        for ticket in stranded.sorted() {
            if let waiting = takeTicket(ticket) { unrouted.append(waiting.repeated()) }
        }
        for i in lines.indices {
            let owner: NodeProcessID = lines[i].conversation.processID
            for waiting in lines[i].queue.takeAll(where: { owners[$0.request.bucket.range] != owner }) {
                unrouted.append(waiting)
            }
        }
        for i in lines.indices.reversed()
        where lines[i].ticketCount <= 0 && !owners.contains(lines[i].conversation.processID) {
            keepUnheard(of: lines.remove(at: i), keys: keys, now: now)
        }
        unrouted.endPauses(now: now)
    }

    /// Makes the next conversations differ from those of any copy of this process.
    mutating func reseed(entropy: UInt64) { generator = SplitMix64(seed: generator.next() ^ entropy) }

    /// Sets whether a client probes its node with empty reports.
    mutating func probe(_ probes: Bool, node: NodeProcessID?, now: ClockTime) {
        probesNode = probes
        // A client that has asked only about accounts has no conversation yet.
        if probes, let node { _ = line(to: node, now: now) }
    }

    // MARK: Time

    /// Whether the requests without an owner are due to be routed again.
    func isRetryDue(now: ClockTime) -> Bool { unrouted.isLookDue(now: now) }

    /// Ends such a retry, and times out the requests that still have no owner.
    mutating func expireUnrouted(callers: inout Callers, now: ClockTime) {
        for late in unrouted.takeLate(now: now) { giveUp(late, .isolated, callers: &callers) }
    }

    /// Times out the requests that have an owner, and the reports that were first sent over `timeout` ago.
    mutating func expire(timeout: Int64, callers: inout Callers, now: ClockTime) {
        while let ticket = tickets.nextOverdue(at: now) {
            if let late = takeTicket(ticket) { giveUp(late, .timeout, callers: &callers) }
        }
        // Give up reports whose requests have all timed out. An owner that refuses a report would refuse it every time,
        // and would never hear anything else.
        for i in lines.indices
        where lines[i].conversation.outstanding != nil && now - lines[i].conversation.firstSent > timeout { abandon(i) }
        for i in lines.indices where !lines[i].queue.requests.isEmpty {
            for late in lines[i].queue.takeAll(where: { $0.deadline <= now }) {
                giveUp(late, .isolated, callers: &callers)
            }
        }
    }

    /// The answers to reports in flight would be bracketed by a clock reading from before a jump.
    mutating func distrustClock() {
        for i in lines.indices where lines[i].conversation.outstanding != nil { abandon(i) }
    }

    /// Abandons the report in flight. The holder will ignore its answer and resend its requests.
    private mutating func abandon(_ i: Int) {
        for item in lines[i].conversation.abandon() {
            for group in item.waiting {
                for ticket in group.firstTicket..<group.firstTicket + UInt64(group.count) {
                    if let waiting = takeTicket(ticket) { lines[i].queue.resend(waiting) }
                }
            }
        }
    }
}

extension Verdict {
    /// Whether a refused request might pass, or get its true wait, if this holder returned its bucket's loan.
    fileprivate func mayLackOnlyOwnLoan(_ waiting: WaitingRequest, loans: borrowing OwnerLoans) -> Bool {
        guard refusalTat < tat, !waiting.endsLoan, waiting.request.purpose == .take,
            loans.hasLoan(of: waiting.request.bucket.id)
        else { return false }
        return wait(of: waiting.request) <= max(Loans.returningTime, waiting.request.maximumWait)
    }
}

extension WaitingRequest {
    @inline(__always)
    fileprivate func admit(
        _ decision: Decision, as admission: AdmissionID, callers: inout Callers, turns: inout CallerTurns,
        now: ClockTime
    ) {
        step?.admission = admission
        callers.decide(self, decision)
        guard step == nil else { return }
        callers.amendLastDecision {
            turns.note(admission, of: self, from: request.bucket.id, in: nil, to: &$0, now: now)
        }
    }

    @inline(__always)
    fileprivate func refuse(_ decision: Decision, callers: inout Callers, keys: inout HotKeys, now: ClockTime) {
        let isOfClient: Bool = sink == Holder.clientSink
        keys.update(request.bucket.id) { $0.shortfall.noteRefusal(isOfClient: isOfClient, now: now) }
        callers.decide(self, decision)
    }
}
