public import MillraceLimiterCore

// Answers from owners. The holder accepts exactly one answer per report and one verdict per request.

extension Holder {
    /// Takes an owner's answer. Late, repeated and unknown answers are ignored. Their allowances are lost, which is
    /// safe.
    public mutating func receive(_ answer: Answer, store: some AllowanceStore, now: ClockTime) {
        guard let i = conversations.firstIndex(where: { $0.id == answer.conversation }) else { return }
        for item in answer.items { keys.prefetchIdentities(near: item.id) }
        let waits: [BucketID] = take(answer.verdicts, in: i, store: store, now: now)
        defer { confirmWaits(of: waits, store: store) }
        // Accept only one answer per report. A second one would install the same allowances again.
        guard conversations[i].outstanding?.number == answer.number else { return }
        let asked: [ReportItem] = conversations[i].outstanding.take()?.items ?? []
        conversations[i].unansweredSince = nil
        conversations[i].lastHeard = now
        conversations[i].readings = answer.readings
        // An epoch that is not in this node's log cannot be checked. If it were wrong, it would block all later ones.
        for reading in answer.readings where role.isClient || reading.epoch <= owners.epoch(of: reading.range) {
            brackets.narrow(
                by: reading, sent: conversations[i].firstSent, isClient: role.isClient, drift: drift, store: store,
                now: now)
        }
        // An answer has a reading for each range that its owner serves. The usage in other ranges must be reported
        // again.
        let served: UInt64 = answer.readings.reduce(0) { $0 | $1.range.bit }
        for item in asked where served & item.range.bit == 0 { keepUnheard(item.used, of: item.id, in: item.range) }
        var next: Int = 0
        for item in answer.items where !conversations[i].outdated.contains(item.id) {
            let bracket = brackets[item.range]
            // Skip items from past epochs: the allowance would be spent against the wrong bracket.
            guard answer.readings.contains(where: { $0.range == item.range && $0.epoch == bracket.epoch }) else {
                continue
            }
            // An answer has the order of its report, and may leave items out.
            while next < asked.count, asked[next].id != item.id { next += 1 }
            let isQuiet: Bool =
                !role.isClient && next < asked.count && asked[next].used == 0 && asked[next].refused == 0
            install(
                item, terms: next < asked.count ? asked[next].terms : nil, isQuiet: isQuiet, bracket: bracket,
                store: store, now: now)
        }
    }

    private mutating func install(
        _ item: AnswerItem, terms: BucketTerms?, isQuiet: Bool, bracket: Bracket, store: some AllowanceStore,
        now: ClockTime
    ) {
        let scaled = drift.longest(now.ns)
        let interval = terms?.emissionInterval ?? 0
        let tolerance = terms?.room(for: .normal) ?? 0
        let axis = bracket.base + scaled
        // Other nodes may lower the `tat`. So a quiet key is refused locally only once its requests keep being refused.
        let isEmpty: Bool = item.tat.ns + interval > axis + tolerance
        let isExact: Bool = isQuiet && item.allowance == nil && keys.shortfall(item.id)?.persists(now: now) == false
        // A record is needed only if there is something to spend, or if the next request will be refused.
        let isNeeded: Bool = item.allowance != nil || isEmpty && !isExact
        guard isNeeded || isEmpty || item.mayFall else { return }
        var loan = item.allowance.flatMap { self.loan(of: item.id, for: $0, axis: AxisTime(ns: axis), now: now) }
        var spent: [HeldSpan] = []
        let isInstalled = store.withTable(for: item.id) { table in
            // An old record may have the bracket of another epoch. The new `tat` must not be compared with that one.
            let isInstalled =
                !isNeeded && !table.contains(item.id)
                || table.install(
                    item.id, span: item.allowance.map { ($0.start, $0.end) }, tat: item.tat, base: bracket.base,
                    tag: bracket.tag, scaled: scaled)
            if item.mayFall { table.expectReturns(of: item.id, tat: item.tat, scaled: scaled) }
            if item.mayFall, isExact { table.doubtRefusals(of: item.id, scaled: scaled) }
            // Under the same lock, so that the new span is known before anybody spends from it.
            if loan != nil { spent = table.spentSpans(of: item.id, since: &loan!.spans) }
            return isInstalled
        }
        guard let allowance = item.allowance else { return }
        if isInstalled { counters.allowances += 1 } else { counters.lostAllowances += 1 }
        guard let loan else { return }
        loans[item.id] = loan
        for span in spent { settle(span, used: span.time, of: loan, now: now) }
        guard !isInstalled else { return }
        let whole = HeldSpan(
            start: allowance.start, end: allowance.end, base: bracket.base, tag: bracket.tag,
            generation: brackets.generation)
        settle(whole, used: 0, of: loan, now: now)
    }

    /// Takes verdicts that came between two answers.
    public mutating func receive(
        verdicts: VerdictBatch, conversation: UInt64, store: some AllowanceStore, now: ClockTime
    ) {
        guard let i = conversations.firstIndex(where: { $0.id == conversation }) else { return }
        confirmWaits(of: take(verdicts, in: i, store: store, now: now), store: store)
    }

    /// Lets the table give long waits for these buckets. It skips buckets with a loan, since an allowance in the same
    /// answer was lent after the verdict.
    private func confirmWaits(of buckets: [BucketID], store: some AllowanceStore) {
        for id in buckets where loans[id] == nil { store.withTable(for: id) { $0.confirmWaits(of: id) } }
    }

    /// Decides the requests that these verdicts answer. Returns the buckets that have refused with a long wait, which
    /// no borrowed tokens have shortened.
    private mutating func take(_ batch: VerdictBatch, in i: Int, store: some AllowanceStore, now: ClockTime)
        -> [BucketID]
    {
        var waits: [BucketID] = []
        expectDecisions(batch.verdicts.count)
        for verdict in batch.verdicts {
            // A message may name any number of tickets. Skip those that were never given out.
            guard verdict.firstTicket < tickets.next else { continue }
            for k in 0..<min(UInt64(verdict.count), tickets.next - verdict.firstTicket) {
                // Each request takes its first verdict. A repeated one finds no ticket.
                guard let waiting = takeTicket(verdict.firstTicket + k) else { continue }
                switch verdict.outcome {
                case .decided where k >= verdict.admitted && mayLackOnlyOwnLoan(waiting, by: verdict):
                    (waiting.endsLoan, waiting.wasHeldBack) = (true, false)
                    route(waiting, now: now)
                case .decided:
                    if waiting.request.purpose == .reset { forget(reset: waiting.request, store: store, now: now) }
                    var decision = decision(waiting.request, verdict, number: k, now: now)
                    // This turn makes later requests wait longer than the table knows. An answer would correct that,
                    // but a verdict may come alone.
                    if decision.isAllowed, decision.resetAfter > waiting.request.bucket.terms.room(for: .normal) {
                        let (id, scaled): (BucketID, Int64) = (waiting.request.bucket.id, drift.longest(now.ns))
                        store.withTable(for: id) { $0.doubtRefusals(of: id, scaled: scaled) }
                    }
                    if verdict.mark == .blocked, role.isClient {
                        // A client is told how long to wait, and not the cluster's time.
                        let rate = LimitStanding(rate: waiting.request.bucket, decision)
                        decision.account = AccountDetails(limits: [rate], blockedUntil: .max)
                    }
                    if !decision.isAllowed {
                        let isOfClient: Bool = waiting.sink == Holder.clientSink
                        keys.update(waiting.request.bucket.id) {
                            $0.shortfall.noteRefusal(isOfClient: isOfClient, now: now)
                        }
                        if decision.retryAfter > Loans.returningTime, verdict.refusalTat >= verdict.tat,
                            waits.last != waiting.request.bucket.id
                        {
                            waits.append(waiting.request.bucket.id)
                        }
                    }
                    let admission: AdmissionID? =
                        !decision.isAllowed
                        ? nil
                        : AdmissionID(
                            conversation: conversations[i].id, ticket: verdict.firstTicket + k,
                            axis: role.isClient ? nil : verdict.axis)
                    waiting.step?.admission = admission
                    decide(waiting, decision)
                    if waiting.step == nil {
                        noteAdmission(admission, of: waiting, from: waiting.request.bucket.id, in: nil, now: now)
                    }
                    retire(waiting)
                case .isolated:
                    var decision = decision(waiting.request, verdict, number: k, now: now)
                    decision.isIsolated = true
                    decide(waiting, decision)
                case .cutOff: decide(waiting, .unavailable(.isolated, limit: waiting.request.bucket.burst))
                case .timeout: decide(waiting, .unavailable(.timeout, limit: waiting.request.bucket.burst))
                case .overloaded: decide(waiting, .unavailable(.overloaded, limit: waiting.request.bucket.burst))
                case .notOwner:
                    waiting.notBefore = now + Holder.notOwnerPause
                    unrouted.append(waiting)
                    nextLook = min(nextLook, waiting.notBefore)
                case .unknown:
                    decideAlone(waiting, now: now)
                }
            }
        }
        if batch.first <= conversations[i].verdictsSeen + 1, !batch.verdicts.isEmpty {
            conversations[i].verdictsSeen = max(conversations[i].verdictsSeen, batch.last)
        }
        return waits
    }

    mutating func decision(_ request: PendingRequest, _ verdict: Verdict, number: UInt64, now: ClockTime) -> Decision {
        let bucket = request.bucket
        let time = request.time ?? 0
        guard number < UInt64(verdict.admitted) else {
            var decision = bucket.decision(allowed: false, cost: request.cost, tat: verdict.tat, at: verdict.axis)
            decision.retryAfter = verdict.wait(of: request)
            if verdict.hasNoRoom { (decision.hasNoRoom, decision.remaining) = (true, 0) }
            keys.update(bucket.id) { $0.traffic.count(decision, cost: request.cost, now: now) }
            return decision
        }
        // A reused turn may lie anywhere in the bucket. Then `refusalTat` has the bucket's real state.
        let tat: AxisTime = verdict.tat(of: number, time: time)
        let shown: AxisTime = verdict.count > 1 || request.cost == 0 ? tat : max(tat, verdict.refusalTat)
        var decision = bucket.decision(allowed: true, cost: request.cost, tat: shown, at: verdict.axis)
        // A read-only request never waits, even if the bucket starts in debt under a new owner.
        if request.cost > 0 {
            decision.dueIn = max(0, (Amount(tat - verdict.axis) - bucket.room).value)
            if request.purpose == .take { decision.noteTurn(now: now) }
        }
        if request.purpose == .charge, verdict.admitted == verdict.count, verdict.refusalTat < verdict.tat {
            decision.dueIn = Loans.wait(decision.dueIn, borrowed: verdict.tat - verdict.refusalTat)
        }
        if request.cost == 0 { decision.borrowed = min(max(0, verdict.tat - verdict.refusalTat), decision.usage) }
        let admitted = request.purpose == .giveBack ? 0 : request.cost
        keys.update(bucket.id) { $0.traffic.count(decision, cost: admitted, now: now) }
        return decision
    }
}

extension Verdict {
    /// How long a request must wait after this verdict has refused it.
    func wait(of request: PendingRequest) -> Int64 {
        max(0, (Amount(refusalTat - axis) + (request.time ?? 0) - request.bucket.room).value)
    }
}
