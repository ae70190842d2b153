/// Checks from the answers alone that no key passes more than its limits allow, and that credits are conserved.
///
/// It reads the numbers of the rules, but never asks the model for a decision. So it also finds a fault that the
/// product and the model share. If it cannot know something, such as whether a plan has ended yet, it assumes what
/// allows the most.
struct Witness {
    private struct Key {
        /// The plans of which one is stored. There are several once a plan may have ended by itself.
        var plans: [String?] = [nil]
        var terms = Model.Terms()
        /// Whether its own quota may have ended with a plan.
        var mayLackQuota: Bool = false
        /// A charge may then be for a job from before the erasure, and count nothing.
        var wasErased: Bool = false
        var passes = Passes()
        var spending = Spending()
        var overages = Overages()

        var possibleTerms: [Model.Terms] {
            var without: Model.Terms = terms
            without.quota = nil
            return mayLackQuota && without != terms ? [terms, without] : [terms]
        }
    }

    private var rules: [String: Model.Rule] = [:]
    private var keys: [Model.Name: Key] = [:]
    /// The open reservations that bill their progress, with the highest that was confirmed for each permit.
    private var streams: [Int: (deadline: Double, used: [Int])] = [:]
    /// The permits of all reservations, when each was made, and when it expires unless it is renewed.
    private var reserved: [Int: (start: Double, deadline: Double, permits: [Model.Permit])] = [:]
    /// How far a call's time may be from the one that the witness is told, in seconds.
    private let precision: Double

    init(precision: Double) { self.precision = precision }

    /// Takes calls that were made at the same time. Returns the promise that their answers break, or nil.
    mutating func see(_ calls: [Histories.Concurrent], at time: Double, lasting duration: Double = 0) -> String? {
        let moment: ClosedRange<Double> = time - precision...time + max(2 * precision, duration)
        // Tokens that came back may have been used by the calls beside them, even if nobody has confirmed the return.
        for call in calls where call.answer?.status != .invalid {
            noteReturns(of: call.call, at: moment, mayStayOpen: call.answer?.status != .ok)
        }
        for call in calls { noteLateCommit(call.call, at: moment) }
        for (id, stream) in streams where stream.deadline <= moment.upperBound {
            noteReturns(of: .commit(id: id, actual: stream.used), at: moment, mayStayOpen: true)
            streams[id] = nil
        }
        for call in calls { note(call.call, call.answer, at: time, within: moment) }
        for call in calls where call.answer.map({ $0.undo == .undone }) ?? true { noteUndo(call.call, at: moment) }
        for call in calls {
            if let fault = faultOfOverage(in: call) { return "at @\(Int(time)), \(fault)" }
        }
        for name in Set(calls.flatMap { Model().names(of: $0.call) }).sorted() {
            guard let key = keys[name],
                let broken = key.passes.excess ?? key.spending.excess(at: time, margin: 4 * precision)
            else { continue }
            return "at @\(Int(time)), \(name.key) \(broken)"
        }
        return nil
    }

    private mutating func faultOfOverage(in call: Histories.Concurrent) -> String? {
        switch call.call.plain {
        case .key(let rule, let key, _, _):
            let fault: String? = call.answer?.state.flatMap {
                keys[Model.Name(rule: rule, key: key)]?.overages.fault(in: $0)
            }
            return fault.map { "\(key) \($0)" }
        case .pastUsage(let rule, let key, let per, _):
            let overages: Overages? = keys[Model.Name(rule: rule, key: key)]?.overages
            return call.answer?.past?.rows.compactMap { overages?.fault(in: $0, per: per) }.first.map { "\(key) \($0)" }
        case .put: return nil
        default:
            for name in keys.keys { keys[name]!.overages.noteTokens() }
            return nil
        }
    }

    /// Notes that the caller of a request that was made at `asked` has left before its turn.
    mutating func gaveUpTurn(of permit: Model.Permit, asked: Double, dueIn: Double) {
        let turn = Ticket.turn(asked: asked, dueIn: dueIn, cost: permit.cost)
        keys[permit.name]?.passes.reduce(turn, to: 0)
        keys[permit.name]?.overages.noteTokens()
        keys[permit.name]?.spending.settle(turn, at: 0)
    }

    /// Names tokens that may come back.
    enum Ticket: Equatable {
        case turn(asked: Double, dueIn: Double, cost: Int)
        case reservation(Int, permit: Int)
    }

    // MARK: Tokens

    private mutating func noteReturns(of call: Model.Call, at moment: ClosedRange<Double>, mayStayOpen: Bool = false) {
        for permit in call.takings where permit.cost < 0 {
            keys[permit.name]?.passes.giveBack(-permit.cost, at: moment)
            if case .throttle(_, let rate, _) = call {
                keys[permit.name]?.passes.mayDrain(underOneOf: [Model.Limits(rate: rate)])
            }
        }
        guard case .commit(let id, let actual) = call.plain else { return }
        for name in keys.keys {
            for permit in 0..<Witness.maximumPermits {
                let (ticket, used): (Ticket, Int) = (.reservation(id, permit: permit), actual[permit % actual.count])
                keys[name]!.passes.reduce(ticket, to: used)
                keys[name]!.spending.settle(ticket, at: used, mayStayOpen: mayStayOpen)
            }
        }
    }

    /// A commit after the expiry may charge tokens.
    private mutating func noteLateCommit(_ call: Model.Call, at moment: ClosedRange<Double>) {
        guard case .commit(let id, _) = call.plain, let (_, deadline, permits) = reserved[id],
            deadline <= moment.upperBound
        else { return }
        for permit in permits { keys[permit.name]?.spending.mayPay(permit.cost, underOneOf: []) }
    }

    /// Any renewal may have kept the tokens for a minute, and a confirmed one has done so.
    private mutating func noteRenewal(of id: Int, isConfirmed: Bool, at moment: ClosedRange<Double>) {
        guard let (start, _, permits) = reserved[id] else { return }
        for (index, permit) in permits.enumerated() {
            keys[permit.name]?.passes.hold(
                .reservation(id, permit: index), until: moment.upperBound + Model.renewedLife)
        }
        guard isConfirmed, let old = streams[id]?.deadline else { return }
        streams[id]!.deadline = max(old, min(moment.lowerBound + Model.renewedLife, start + Model.longestRenewedLife))
    }

    /// An undo gives a rate only the tokens of a reservation, or of a turn that still waits.
    private mutating func noteUndo(_ call: Model.Call, at moment: ClosedRange<Double>) {
        guard case .undo(let id, let undone, _) = call else { return }
        for (name, permits) in Dictionary(grouping: undone.permits, by: \.name) {
            keys[name]?.passes.undo(id, at: moment.lowerBound)
            keys[name]?.spending.undo(id, cost: permits.reduce(0) { $0 + $1.cost }, by: moment.upperBound)
        }
    }

    /// The most permits that a script's call has.
    private static let maximumPermits: Int = 4

    private mutating func note(
        _ call: Model.Call, _ answer: Model.Answer?, at time: Double, within moment: ClosedRange<Double>
    ) {
        for (index, permit) in call.takings.enumerated() where permit.cost > 0 {
            var limits: [Model.Limits] = limits(of: permit.name, plan: permit.plan)
            if case .throttle(_, let rate, _) = call { limits = [Model.Limits(rate: rate)] }
            var key: Key = keys[permit.name] ?? Key()
            key.overages.mayHave(limits + (key.plans.count > 1 ? self.limits(of: permit.name, plan: nil) : []))
            if answer?.status != .refused { key.spending.mayPay(permit.cost, underOneOf: limits) }
            if let answer, answer.status == .ok, !answer.isReplayed, rules[permit.rule]?.isShadow != true {
                var taken = Taken(tokens: permit.cost, time: time, dueIn: answer.dueIn ?? 0)
                if case .once(let id, _, _) = call { taken.id = id }
                switch call.plain {
                case .reserve(let id, _, let life, _):
                    (taken.ticket, taken.life) = (.reservation(id, permit: index), life)
                case .charge: taken.isCharge = true
                default: taken.ticket = .turn(asked: time, dueIn: taken.dueIn, cost: permit.cost)
                }
                if !taken.isCharge || !key.wasErased {
                    key.passes.add(taken, within: moment, underOneOf: limits)
                    key.spending.add(taken, underOneOf: limits)
                }
            }
            keys[permit.name] = key
            // A plan that may end leaves the key with its usual limits.
            let later: [Model.Limits] = key.plans.count > 1 ? self.limits(of: permit.name, plan: nil) : []
            keys[permit.name]!.passes.mayDrain(underOneOf: limits + later)
        }
        if case .reserve(let id, let permits, let life, _) = call.plain { reserved[id] = (time, time + life, permits) }
        if case .renew(let id) = call { noteRenewal(of: id, isConfirmed: answer?.status == .ok, at: moment) }
        guard let answer, answer.status == .ok else { return }
        switch call.plain {
        case .put(let rule): put(rule)
        case .delete(let rule): rules[rule] = nil
        case .reserve(let id, let permits, let life, billsProgress: true):
            streams[id] = (time + life, permits.map { _ in 0 })
        case .commit(let id, _): streams[id] = nil
        case .progress(let id, let used):
            guard let stream = streams[id] else { break }
            streams[id]!.used = stream.used.indices.map { max(stream.used[$0], used[$0 % used.count]) }
        case .key(let rule, let key, _, let change):
            let name = Model.Name(rule: rule, key: key)
            if keys[name] == nil { keys[name] = Key() }
            if !answer.isReplayed { note(change, of: name, returning: answer.settled?.returned[0] ?? 0, at: moment) }
            if let state = answer.state { note(state, of: name, at: time) }
        default: break
        }
    }

    /// The limits of which one decides a call.
    private func limits(of name: Model.Name, plan: String?) -> [Model.Limits] {
        guard let rule = rules[name.rule], case let key = keys[name] ?? Key() else { return [] }
        return key.plans.flatMap { stored in
            let plan: String? = rule.known(stored) ?? rule.known(plan) ?? rule.plan(ofAddress: name.key)
            return key.possibleTerms.map { rule.limits(of: name.key, plan: plan, terms: $0) }
        }
    }

    // MARK: What operators do

    private mutating func put(_ rule: Model.Rule) {
        let keepsPeriods: Bool = rules[rule.name]?.allQuotas.map(\.period) == rule.allQuotas.map(\.period)
        rules[rule.name] = rule
        for name in keys.keys where name.rule == rule.name {
            let plans: [String?] = [nil] + rule.plans.keys.map(Optional.some)
            keys[name]!.passes.mayDrain(underOneOf: plans.map { rule.limits(of: name.key, plan: $0) })
            let key: Key = keys[name]!
            keys[name]!.overages.mayHave(
                (key.overages.plans + key.plans).flatMap { plan in
                    key.possibleTerms.map { rule.limits(of: name.key, plan: rule.known(plan), terms: $0) }
                })
            keys[name]!.spending.interrupt()
            keys[name]!.spending.mayGrow(to: rule.allQuotas)
            if !keepsPeriods { keys[name]!.spending.forgetUsage() }
        }
    }

    private mutating func note(
        _ change: Model.Change, of name: Model.Name, returning tokens: Int, at moment: ClosedRange<Double>
    ) {
        var key: Key = keys[name]!
        switch change {
        case .all(let changes): return changes.forEach { note($0, of: name, returning: tokens, at: moment) }
        case .look, .block, .until(nil, _, _): return
        case .plan(let plan):
            // That may end a trial.
            if key.plans.count > 1 { key.spending.forgetUsage() }
            if key.plans != [plan], key.plans != [nil] { noteThatQuotaMayEnd(of: &key, in: name.rule) }
            key.plans = [plan]
        case .until(_, let then, let newWindow):
            key.plans.append(then)
            noteThatQuotaMayEnd(of: &key, in: name.rule)
            if newWindow != false { key.spending.forgetUsage() }
        case .quota(let quota):
            key.terms.quota = quota
            key.mayLackQuota = key.plans.count > 1
            key.spending.mayGrow(to: quota.map { [$0] } ?? rules[name.rule]?.allQuotas ?? [])
        case .cap(let tokens): key.terms.cap = tokens
        case .grant(let tokens): key.spending.granted += tokens
        case .credit(let tokens): key.spending.addCredits(tokens)
        case .setCredits(let tokens): key.spending.setCredits(tokens)
        case .refund: key.spending.refund(tokens, by: moment.upperBound)
        case .replay(_, let paid): key.spending.mayPay(paid, underOneOf: [])
        case .used(_, _, let payers):
            key.spending.forgetUsage()
            key.spending.loadPaidCredits(payers?.credits ?? 0)
        case .newWindow, .startDay, .startMonth, .timeZone: key.spending.forgetUsage()
        case .reset:
            key.spending.forgetUsage()
            key.passes = Passes()
        case .erase: key = Key(wasErased: true)
        }
        key.spending.interrupt()
        key.overages.note(change)
        keys[name] = key
        for plan in key.overages.plans + [nil] { keys[name]!.overages.mayHave(limits(of: name, plan: plan)) }
        let limits: [Model.Limits] = limits(of: name, plan: nil)
        keys[name]!.passes.mayDrain(underOneOf: limits)
    }

    private func noteThatQuotaMayEnd(of key: inout Key, in rule: String) {
        guard key.terms.quota != nil else { return }
        key.mayLackQuota = true
        key.spending.mayGrow(to: rules[rule]?.allQuotas ?? [])
    }

    private mutating func note(_ state: Model.State, of name: Model.Name, at time: Double) {
        guard let rule = rules[name.rule] else { return }
        // The state does not say which periods its quotas have.
        let periods: Set<[Model.Period]> = Set(
            keys[name]!.possibleTerms.map {
                rule.limits(of: name.key, plan: state.plan, terms: $0).quotas.map(\.period)
            })
        guard periods.count == 1 else {
            return keys[name]!.spending.show([], of: nil, credits: state.credits, at: time)
        }
        let quotas: [Model.Quota] = rule.limits(of: name.key, plan: state.plan, terms: keys[name]!.terms).quotas
        let shown: [Spending.Shown] = zip(quotas.map(\.period.counter), state.quotas).map { counter, quota in
            // The first call opens a window by the calendar of its own plan.
            let calendars: Set<Model.Period> = Set(rule.allQuotas.map(\.period).filter { $0.counter == counter })
            let end: Double? = quota.end.map { min($0, state.planEnd?.newWindow == true ? state.planEnd!.until : $0) }
            return (
                counter, quota.used, quota.used > 0 || calendars.count == 1 ? end : nil, quota.limit, quota.reserved
            )
        }
        let isCertain: Bool =
            quotas.count == 1 && shown.count == 1 && limits(of: name, plan: nil).count == 1 && !rule.isShadow
        keys[name]!.spending.show(shown, of: isCertain ? quotas[0] : nil, credits: state.credits, at: time)
    }
}

extension Witness {
    /// The tokens of one permit that has passed.
    struct Taken {
        var tokens: Int
        var time: Double
        /// How long its call waits for its turn, or its charge leaves the key in debt.
        var dueIn: Double
        var ticket: Ticket?
        /// Its call's idempotency key.
        var id: String?
        /// How long its reservation stays open.
        var life: Double = 0
        var isCharge: Bool = false
    }
}

extension Model.Call {
    /// Its permits, also if it brings its own rate.
    var takings: [Model.Permit] {
        if case .throttle(let key, _, let cost) = self { [Model.Permit("", key, cost: cost)] } else { permits }
    }
}
