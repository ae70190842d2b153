import MillraceLimiterCore

// The short way for the commonest request to a caller's window, `INCREX key UBOUND 100 EX 60 ENX`. Like a
// ``Precedent``, it only ever admits, and debug builds compare each of its answers with the full ruling.

extension AccountTable {
    /// A request that fits into its window.
    struct Increment {
        /// The counter before the request. If no window was open, it is that of the new one.
        fileprivate let counter: Counter
        fileprivate let limit: Int64
        fileprivate let length: Int64
        let isNewKey: Bool
    }

    /// Nil unless the request only takes tokens that its window has, and nothing of the window was ever lent.
    func increment(for request: borrowing AccountRequest, at clock: ClusterClock) -> Increment? {
        guard case .window(let window) = request.limits, case .after(let length) = window.end,
            window.options.isSubset(of: [.isBounded, .opensOnLook]), request.purpose == .take, request.count == 1,
            request.cost > 0, request.want == 0, request.wait == 0, request.id == nil, knowsRates,
            !waitingCalls.contains(request.account), !isPlain(request)
        else { return nil }
        let stored: Counter? = counter(request.account, of: request.account, at: clock)
        guard stored.map({ $0.lentUntil == 0 && $0.era == era }) ?? request.mayOpen else { return nil }
        var open = Counter(start: clock.time, end: clock.time + length, limit: LimitNumber(request.limits), era: era)
        open.keptUntil = UInt32(open.end >> 31)
        if let stored, clock.time < stored.end { open = stored }
        guard request.cost <= window.tokens - open.used else { return nil }
        return Increment(counter: open, limit: window.tokens, length: length, isNewKey: stored == nil)
    }

    mutating func admit(_ request: borrowing AccountRequest, as increment: Increment, drift: DriftBound) {
        assert(
            answer(to: request, as: increment) == ruling(on: request, at: clock, drift: drift).answer,
            "an increment differs from the ruling")
        var counter: Counter = increment.counter
        counter.used += request.cost
        keys.setCounter(request.account, of: request.account, to: counter)
    }

    func answer(to request: borrowing AccountRequest, as increment: Increment) -> AccountAnswer {
        var answer = AccountAnswer()
        (answer.time, answer.admitted, answer.counted) = (clock.time, 1, request.cost)
        answer.life = AccountTable.life(until: increment.counter.end, at: clock)
        answer.windows.append(
            AccountAnswer.Window(
                limit: increment.limit, used: increment.counter.used, previousUsed: 0, end: increment.counter.end,
                length: increment.length, unit: nil))
        return answer
    }
}
