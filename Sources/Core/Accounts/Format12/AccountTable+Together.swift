import MillraceLimiterCore

// A call of log format 12, which has taken its rates at their owners: its quotas and its reservation count together or
// not at all. Stored logs and earlier embedded clients have such calls, so this must not change.

extension AccountTable {
    mutating func apply(together operations: ArraySlice<AccountOperation>, drift: DriftBound) -> [AccountOutcome] {
        var answers: [AccountAnswer] = []
        var replaced: [(id: BucketID, account: BucketID, counter: Counter?, bill: Bill?, slide: Slide?)] = []
        var renamed: [(account: BucketID, name: AccountName?)] = []
        var earlier: [(account: BucketID, kept: KeptWindowTable.Cell?)] = []
        var paid: [(account: BucketID, credits: Int64)] = []
        for operation in operations {
            var answer = AccountAnswer(.withheld)
            if case .request(let request) = operation {
                let ruling: Ruling = ruling(on: request, at: clock, drift: drift)
                answer = ruling.answer
                // A call may name a key twice.
                if answer.admitted > 0 {
                    for id in ruling.windows.map(\.terms.id) {
                        let counter: Counter? = keys.counter(id, of: request.account)
                        replaced.append((id, request.account, counter, books.bills[id], books.slides[id]))
                    }
                    earlier.append((request.account, kept[request.account]))
                    // A name that the request brings is for usage that the key had before.
                    if !ruling.bringsName { renamed.append((request.account, keys.storedName(of: request.account))) }
                    if request.cost > 0 { paid.append((request.account, ruling.paid)) }
                    store(ruling, about: request)
                }
            } else if case .reserve(let reserved, _) = operation, answers.allSatisfy({ $0.admitted > 0 }) {
                (answer.refusal, answer.admitted) = keep(reserved, paid: paid) ? (.quota, 1) : (.overloaded, 0)
            }
            answers.append(answer)
        }
        guard answers.contains(where: { $0.admitted == 0 }) else {
            for case .request(let request) in operations { remember(request) }
            return answers.map { .answer($0) }
        }
        for (id, account, counter, bill, slide) in replaced.reversed() {
            keys.setCounter(id, of: account, to: counter)
            books.bills.set(id, to: bill)
            books.store(slide, as: id)
        }
        for (account, cell) in earlier.reversed() { kept[account] = cell }
        for (account, name) in renamed.reversed() { keys.setName(of: account, to: name) }
        for (account, credits) in paid { books.addCredits(credits, to: account) }
        if answers.contains(where: \.isRepeat) {
            return answers.map { .answer($0.isRepeat ? $0 : AccountAnswer(.withheld)) }
        }
        let hopeless: [BucketID] = operations.compactMap { neverAdmitting($0, drift: drift) }
        return zip(operations.indices, answers).map { place, tried in
            guard tried.admitted == 0, tried.refusal != .notYet else { return .answer(AccountAnswer(.withheld)) }
            guard case .request(let request) = operations[place] else { return .answer(tried) }
            // Only a permit that is over its limit by itself blocks its key, or counts although it is refused.
            var answer: AccountAnswer = tried
            (answer.blockedUntil, answer.counted, answer.life) = (0, 0, 0)
            guard ruling(on: request, at: clock, drift: drift).answer.admitted == 0 else { return .answer(answer) }
            // A call that can never pass changes nothing for its other keys.
            guard hopeless.isEmpty || hopeless.contains(request.account) else { return .answer(answer) }
            var whole: AccountRequest = request
            whole.cost = totalCost(of: request, at: place, among: operations)
            let refusal: Ruling = ruling(on: whole, at: clock, drift: drift)
            store(refusal, about: whole)
            answer = refusal.answer
            answer.counted = min(answer.counted, request.cost)
            return .answer(answer)
        }
    }

    /// The permits of one key add up. Later ones with other quotas need not fit into this one's.
    private func totalCost(of request: AccountRequest, at place: Int, among all: ArraySlice<AccountOperation>) -> Int64
    {
        func quotas(of request: AccountRequest) -> [Int64?] {
            allCounters(of: request.account, by: request.limits).sorted { $0.id < $1.id }.map(\.tokens)
        }
        return all.indices.reduce(0) { sum, i in
            guard case .request(let other) = all[i], other.account == request.account,
                i <= place || quotas(of: other) == quotas(of: request)
            else { return sum }
            return min(sum + other.cost, Quota.maximumTokens)
        }
    }

    /// The account of a request that costs more than its quotas can ever admit; nil for any other operation.
    private func neverAdmitting(_ operation: AccountOperation, drift: DriftBound) -> BucketID? {
        guard case .request(let request) = operation, case let ruling = ruling(on: request, at: clock, drift: drift),
            ruling.answer.admitted == 0, ruling.answer.refusal == .quota
        else { return nil }
        return ruling.windows.allSatisfy { $0.mayEverHave(request.cost, afterPaying: ruling.paid) }
            ? nil : request.account
    }
}
