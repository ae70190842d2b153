import MillraceJudge
import MillraceLimiterCore
import MillracePlainKeys
import MillraceTables

/// The short way for the commonest request to a caller's window, `INCREX key UBOUND 100 EX 60 ENX`. Like a
/// ``Precedent``, it only ever admits, and debug builds compare each of its answers with the judge's.
struct Increment {
    /// The counter before the request. If no window was open, it is that of the new one.
    private let counter: Counter
    private let limit: Int64
    private let length: Int64
    let isNewKey: Bool

    /// Nil unless the request only takes tokens that its window has, and nothing of the window was ever lent.
    init?(
        for request: borrowing AccountRequest, _ books: borrowing Books, _ plain: borrowing PlainKeys,
        at clock: ClusterClock
    ) {
        guard case .window(let window) = request.limits, case .after(let length) = window.end,
            window.options.isSubset(of: [.isBounded, .opensOnLook]), request.purpose == .take, request.count == 1,
            request.cost > 0, request.want == 0, request.wait == 0, request.id == nil,
            !books.now.semantics.leavesRatesToOwners, books.store.waitingCalls[request.account] == nil,
            !plain.has(request, at: books.now.clock)
        else { return nil }
        let era: UInt8 = books.now.steps.era
        let stored: Counter? = books.store.keys.otherCounters[request.account].flatMap {
            $0.isOver(at: clock) ? nil : $0
        }
        guard stored.map({ $0.lentUntil == 0 && $0.era == era }) ?? request.mayOpen else { return nil }
        var open = Counter(start: clock.time, end: clock.time + length, limit: LimitNumber(request.limits))
        (open.keptUntil, open.era) = (UInt32(open.end >> 31), era)
        if let stored, clock.time < stored.end { open = stored }
        guard request.cost <= window.tokens - open.used else { return nil }
        (counter, limit, self.length, isNewKey) = (open, window.tokens, length, stored == nil)
    }

    func admit(_ request: borrowing AccountRequest, _ keys: inout KeyStore) {
        var counter: Counter = counter
        counter.used += request.cost
        keys.setCounter(request.account, of: request.account, to: counter)
    }

    func answer(to request: borrowing AccountRequest, at clock: ClusterClock) -> AccountAnswer {
        var answer = AccountAnswer()
        (answer.time, answer.admitted, answer.counted) = (clock.time, 1, request.cost)
        answer.life = Examiner.life(until: counter.end, at: clock.time)
        answer.windows.append(
            AccountAnswer.Window(
                limit: limit, used: counter.used, previousUsed: 0, end: counter.end, length: length, unit: nil))
        return answer
    }
}
