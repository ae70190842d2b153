import MillraceLimiterCore
import MillraceLimiterModel
import MillraceRuleFiles

// The model's changes as the product's, and the product's answers as the model's.

extension Model.Change {
    /// `now` is in seconds since 1970.
    func actions(at now: Double) -> [KeyRequest.Action] {
        switch self {
        case .look: [.show]
        case .reset: [.reset]
        case .plan(let name): [.plan(name)]
        case .block(let seconds): [.block(seconds.map { Int64($0 * 1e9) })]
        case .grant(let tokens): [.grant(Int64(tokens))]
        case .credit(let tokens): [.credit(Int64(tokens))]
        case .setCredits(let tokens): [.setCredits(Int64(tokens))]
        case .startDay(let day): [.startDay(day)]
        case .startMonth(let month): [.startMonth(month)]
        case .timeZone(let name): [.timeZone(name.flatMap(TimeZoneRules.named))]
        case .quota(let own):
            [.quotas(own.map { [try! Quota(tokens: Int64($0.tokens), per: Period($0.period))] } ?? [])]
        case .cap(let tokens): [.cap(tokens.map(Int64.init))]
        case .used(let tokens, let period, nil): [.used(Int64(tokens), per: period.map(Period.init))]
        case .used(let tokens, let period, let payers?):
            Model.Change.used(tokens, per: period).actions(at: now) + [
                .paid(Int64(payers.credits), by: .credits, per: period.map(Period.init)),
                .paid(Int64(payers.overage), by: .overage, per: period.map(Period.init)),
            ]
        case .until(nil, _, _): [.until(nil, then: nil)]
        case .until(let end, let then, let newWindow?):
            Model.Change.until(end, then: then).actions(at: now) + [newWindow ? .thenNewWindow : .thenSameWindow]
        case .until(.after(let seconds), let then, _): [.until(.after(Int64(seconds * 1e9)), then: then)]
        case .until(.windowEnd, let then, _): [.until(.windowEnd, then: then)]
        case .until(.longAgo, let then, _): [.until(.at(1_577_836_800 * ModelRun.second), then: then)]
        case .newWindow: [.newWindow]
        case .refund(let tokens): [.refund(Int64(tokens))]
        case .erase: [.erase]
        case .replay(let tokens, let paid): [.replay(LostLine(tokens, paid: paid, at: now))]
        case .all(let changes): changes.flatMap { $0.actions(at: now) }
        }
    }
}

extension LostLine {
    /// Its times are a little ahead, so that they mean the moment at which the log takes it.
    fileprivate init(_ count: Int, paid: Int, at now: Double) {
        self.init(window: Int64(now * 1e9) + LostLine.greatestLead / 2)
        (at, tokens, credits) = (window, Int64(count), Int64(-paid))
    }
}

extension Model.Call {
    var note: CallNote? {
        idempotencyKey.map { id in
            try! CallNote(id: Array(id.utf8), labels: labels.map { (Array($0.key.utf8), Array($0.value.utf8)) })
        }
    }
}

extension ActualCosts {
    init(_ numbers: [Int]) { self = numbers.count == 1 ? .all(Int64(numbers[0])) : .each(numbers.map(Int64.init)) }
}

extension Model.Limit {
    fileprivate init(_ limit: RefusingLimit) {
        switch limit {
        case .rate: self = .rate
        case .block: self = .block
        case .quota(let quota): self = .quota(per: quota.unit?.name ?? Double(quota.window / ModelRun.second).text)
        }
    }
}

extension Period {
    init(_ period: Model.Period) { self = QuotaText.parse(period: period.text[...])! }

    var modelText: String {
        unit?.name ?? Double(length / ModelRun.second).text
    }
}

extension Model.Answer {
    init(_ decision: Decision, _ joint: JointAnswer?, isOfCharge: Bool) {
        switch (decision.outcome, joint?.reservation == nil ? joint?.end : nil) {
        case _ where decision.isIsolated || joint?.decisions.contains(where: \.isIsolated) == true, (.unavailable, _):
            self.init(.unavailable)
        case _ where decision.isConflict: self.init(.neverPasses)
        case (_, .notOpen?), (_, .wrongLength?), (_, .tooManyLabels?): self.init(.invalid)
        case (_, .exceeded?): self.init(.neverPasses)
        case (.allowed, _):
            self.init(.ok)
            dueIn = Double((isOfCharge ? joint?.decisions.map(\.dueIn).max() : nil) ?? decision.dueIn) / 1e9
            remaining = (joint?.decisions ?? [decision]).map { Int($0.remaining) }
            if let joint, case .returned(let tokens)? = joint.end {
                let returned: [Int64] = joint.returned.isEmpty ? [tokens] : joint.returned
                settled = Model.Settled(returned: returned.map(Int.init), isAfterFinalBill: joint.isAfterFinalBill)
            }
        case (.limited, _) where isOfCharge: self.init(.refused)
        case (.limited, _) where decision.wait == .forever: self.init(.neverPasses)
        case (.limited, _):
            self.init(.refused, retryAfter: Double(decision.retryAfter) / 1e9)
            blocked = (joint?.decisions ?? [decision]).map { $0.account?.blockedUntil != nil }
            refusedBy = Set(decision.refusedBy.map { [Model.Limit($0)] } ?? [])
        }
        isReplayed = decision.isReplayed
        guard let joint, status != .unavailable else { return }
        ended = joint.fate.flatMap { Model.Ending(rawValue: "\($0)") }
        undo = joint.undo.flatMap { $0 == .tooLate ? .tooLate : Model.Undo(rawValue: "\($0)") }
        switch joint.progress {
        case .noted(let highest): (status, progress) = (.ok, highest.map(Int.init))
        case .aboveReserved, .notWanted: status = .neverPasses
        case nil: progress = joint.billed.isEmpty ? nil : joint.billed.map(Int.init)
        }
    }

    init(_ answer: KeyAnswer, hasState: Bool = true) {
        switch answer {
        case .done(nil) where !hasState: self.init(.ok)
        case .noSuchRule, .refused: self.init(.invalid)
        case .unavailable, .unknown, .done(nil): self.init(.unavailable)
        case .conflict: self.init(.neverPasses)
        case .refunded(let tokens, let isReplayed):
            self.init(.ok)
            (settled, self.isReplayed) = (Model.Settled(returned: Int(tokens)), isReplayed)
        case .replayed(let state):
            self.init(KeyAnswer.done(state), hasState: hasState)
            isReplayed = true
        case .listed(let page):
            self.init(.ok)
            lines = Set(
                page.keys.flatMap(\.usage).filter { $0.used > 0 }.map {
                    [Int($0.used), Int($0.fromCredits), Int($0.overage)]
                })
        case .done(let state?):
            let quotas: [Model.State.Quota] = state.limits.filter { $0.kind == .quota }.map {
                var shown = Model.State.Quota(
                    limit: Int($0.limit), used: Int($0.used), previousUsed: Int($0.previousUsed),
                    end: $0.endsAt.map { Double($0) / 1e9 }, reserved: Int($0.reserved))
                (shown.overage, shown.exempt) = ($0.overage.map { Int($0.used) }, Int($0.exempt))
                return shown
            }
            var shown = Model.State(
                plan: state.plan, blockedUntil: state.blockedUntil.map { Double($0) / 1e9 },
                rateRemaining: state.limits.first { $0.kind == .rate }.map { Int($0.remaining) }, quotas: quotas)
            shown.credits = Int(state.terms.credits)
            shown.planEnd = state.planEnd.map {
                Model.PlanEnd(until: Double($0.until) / 1e9, then: $0.then, newWindow: $0.beginsWindow)
            }
            self.init(.ok, state: shown)
        }
    }
}
