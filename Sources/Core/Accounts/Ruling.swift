import MillraceBasics
package import MillraceLimiterCore

extension AccountTable {
    /// A decision, and what it would store. One value serves many requests, so that its list keeps its memory.
    package struct Ruling: Sendable {
        package var answer = AccountAnswer()
        var windows: [Window] = []
        /// The credits that are spent.
        var paid: Int64 = 0
        /// Whether the account is from before log format 12, and the request has its name.
        var bringsName: Bool = false
        /// Whether it repeats a call that has had to wait, and so might still be given up.
        var joinsTurn: Bool = false
        var block: Block?
        /// Nil unless it judges the key's rate.
        var rate: RateRuling?
        /// Whether the request needs the log, and its rule is still at the owners.
        var movesRule: Bool = false
        /// Whether a replica that lags behind must not give this answer.
        var needsLog: Bool = false
        /// Whether the request costs more than one of its limits can ever admit.
        var neverPasses: Bool = false
        /// Whether the key's plan ends by itself, or has ended since the last batch.
        var hasPlanEnd: Bool = false
        /// The steady time until which earlier allowances may come back; 0 if none can.
        var returnsUntil: Int64 = 0
        /// Whether the key needs a place that it does not have yet.
        package var isNew: Bool = false
        private let inPlace = InPlace()

        /// Whether nothing is stored.
        package var isReadOnly: Bool {
            !windows.indices.contains { windows[$0].isChanged } && block == nil && !bringsName && !joinsTurn
                && rate?.isChanged != true && !movesRule && !needsLog
        }

        /// Whether the limits were asked, and nothing kept the log from that.
        var isDecided: Bool { answer.refusal == .quota || answer.refusal == .blocked }
        /// Whether it could be another one a moment later.
        package var dependsOnTime: Bool {
            !answer.windows.isEmpty || answer.rate != nil || answer.blockedUntil > 0 || answer.isRepeat || hasPlanEnd
        }

        /// Forgets the last request.
        mutating func begin(at time: Int64) {
            windows.removeAll(keepingCapacity: true)
            (answer, block, rate, paid, returnsUntil) = (AccountAnswer(), nil, nil, 0, 0)
            (bringsName, joinsTurn, movesRule, neverPasses, isNew) = (false, false, false, false, false)
            (hasPlanEnd, needsLog, answer.time) = (false, false, time)
        }

        /// Ends it without a decision.
        mutating func stop(_ obstacle: AccountAnswer.Refusal) { (answer, rate) = (AccountAnswer(obstacle), nil) }

        mutating func refuseForLackOfRoom() {
            (answer.refusal, answer.admitted, answer.counted, answer.lent, answer.life) = (.noRoom, 0, 0, 0, 0)
        }

        /// Tells the holder of credits and sliding windows. The counter that credits pay for comes first.
        mutating func addParticulars() {
            answer.particulars = windows.compactMap(\.particulars)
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
        mutating func record(
            _ request: AccountRequest, keepsPlaces: Bool, at clock: ClusterClock, drift: DriftBound,
            _ semantics: Semantics
        ) {
            let (counted, lent, life) = (answer.counted, answer.lent, answer.life)
            for i in windows.indices {
                if let figures = windows[i].figures { answer.windows.append(figures) }
                guard windows[i].isOpen else { continue }
                paid += windows[i].count(counted + lent, at: clock.time)
                if lent > 0 {
                    windows[i].counter.lentUntil = max(windows[i].counter.lentUntil, clock.steady + drift.longest(life))
                }
                let isChanged: Bool = windows[i].slide == nil ? windows[i].counter != windows[i].stored : counted > 0
                windows[i].isChanged = isChanged || request.purpose == .reset
            }
            if request.id != nil, !windows.isEmpty, windows.allSatisfy(\.isSpared) { answer.counted = 0 }
            rate?.carryOut(answer, to: request, request.terms!, keepsPlaces: keepsPlaces, drift: drift)
            answer.rate = rate?.standing
            guard answer.rate?.dueIn ?? 0 > 0, !semantics.spendsWaitingCalls else { return }
            let payer: UInt64 = windows.first(where: \.terms.takesCredits)?.terms.period?.counter ?? 0
            rate!.note(Pledges.Counted(tokens: windows.isEmpty ? 0 : counted, credits: paid, payer: payer), of: answer)
        }
    }
}
