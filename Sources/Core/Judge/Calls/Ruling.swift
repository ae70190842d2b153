import MillraceBasics
package import MillraceLimiterCore

/// What the ``Examiner`` has found about one permit, and what that would change. One value can serve many requests, so
/// that its list keeps its memory.
package struct Ruling: Sendable {
    package var answer = AccountAnswer()
    package var windows: [Window] = []
    /// Nil unless it judges the key's rate.
    package var rate: RateRuling?
    var block: Block?
    /// The credits that are spent.
    package var paid: Int64 = 0
    /// Whether the key has lacked a name, and the request has it.
    package var bringsName: Bool = false
    /// Whether a replica that lags behind must not give this answer, although it changes nothing.
    package var needsLog: Bool = false
    /// Whether the request needs the log, and moves its rule there. Its caller must ask again.
    package var movesRule: Bool = false
    /// Whether the request costs more than one of its limits can ever admit.
    package var neverPasses: Bool = false
    /// Whether the key's plan ends by itself, or has ended since the last batch.
    var hasPlanEnd: Bool = false
    /// The steady time until which earlier allowances may come back; 0 if none can.
    var returnsUntil: Int64 = 0
    /// Whether the key needs a place in the memory budget that it does not have yet.
    package var isNew: Bool = false
    private let inPlace = InPlace()

    package init() {}

    /// Whether nothing is stored.
    package var isReadOnly: Bool {
        !windows.indices.contains { windows[$0].isChanged } && block == nil && !bringsName && rate?.isChanged != true
            && !movesRule && !needsLog
    }

    /// Whether the same request could get another ruling a moment later.
    package var dependsOnTime: Bool {
        !answer.windows.isEmpty || answer.rate != nil || answer.blockedUntil > 0 || answer.result.isRepeat || hasPlanEnd
    }

    /// The ``Period/counter``s of its windows.
    var counters: [UInt64] {
        var all: [UInt64] = []
        all.reserveCapacity(windows.count)
        windows.span.forEachInPlace { _, window in
            if let counter = window.terms.period?.counter { all.append(counter) }
        }
        return all
    }

    /// Forgets the last request.
    mutating func begin(at time: Int64) {
        windows.removeAll(keepingCapacity: true)
        (movesRule, answer, block, rate, paid, returnsUntil) = (false, AccountAnswer(), nil, nil, 0, 0)
        (bringsName, needsLog, neverPasses, isNew, hasPlanEnd, answer.time) = (false, false, false, false, false, time)
    }

    /// Ends it without a decision.
    mutating func stop(_ result: CallResult) { (answer, rate) = (AccountAnswer(result), nil) }

    /// What it means for the permit's call. A shadow rule's full outbox must not stop the other permits.
    func result(for permit: Permit) -> CallResult {
        answer.result == .undecided(.journalFull) && permit.request.terms?.need == .optional
            ? .refused(by: .room) : answer.result
    }

    /// Tells the holder of credits and sliding windows. The counter that credits pay for comes first.
    mutating func addParticulars(refusing cost: Int64? = nil) {
        answer.particulars = windows.compactMap { $0.particulars(refusing: cost) }
        let payer: UInt64? = windows.first { $0.terms.credits ?? 0 > 0 }?.terms.period?.counter
        if let at = answer.counters.firstIndex(where: { $0 == payer }), at > 0 { answer.counters.swapAt(0, at) }
    }

    /// Opens the windows if the request does. A sliding or extended window then ends later.
    mutating func keepWindowsOpen(opening opens: Bool, extending extends: Bool, at time: Int64) {
        for i in windows.indices where opens || windows[i].isOpen {
            windows[i].isOpen = true
            if extends || opens && windows[i].slide != nil {
                windows[i].counter.end = windows[i].terms.end(ofWindowAt: time)
            }
        }
    }

    /// Notes the figures for the answer, and then counts its tokens in the windows and the bucket.
    mutating func count(_ request: AccountRequest, keepsPlaces: Bool, at now: Moment, drift: DriftBound) {
        let (counted, lent, life) = (answer.counted, answer.lent, answer.life)
        for i in windows.indices {
            if let figures = windows[i].figures { answer.windows.append(figures) }
            guard windows[i].isOpen else { continue }
            paid += windows[i].count(counted + lent, at: now.time)
            if lent > 0 {
                windows[i].counter.lentUntil = max(windows[i].counter.lentUntil, now.clock.steady + drift.longest(life))
            }
            let isChanged: Bool = windows[i].slide == nil ? windows[i].counter != windows[i].stored : counted > 0
            windows[i].isChanged = isChanged || request.purpose == .reset
        }
        if request.id != nil, !windows.isEmpty, windows.allSatisfy(\.isSpared) { answer.counted = 0 }
        rate?.carryOut(answer, to: request, keepsPlaces: keepsPlaces, drift: drift)
        answer.rate = rate?.standing
        guard answer.rate?.dueIn ?? 0 > 0, !now.semantics.spendsWaitingCalls else { return }
        let payer: UInt64 = windows.first(where: \.terms.takesCredits)?.terms.period?.counter ?? 0
        // Under a shadow rule, the caller does not wait, so its tokens are spent at once.
        let waits: Bool = !windows.isEmpty && rate?.call.need == .required
        var taken = Pledges.Counted(tokens: waits ? counted : 0, credits: waits ? paid : 0, payer: payer)
        if !now.semantics.billsWholeWindows { taken.plan = answer.plan.number }
        rate?.note(taken, of: answer)
    }
}
