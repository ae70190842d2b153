package import MillraceJudge
package import MillraceLimiterCore

// Plain commands and INCREX share their keys. A key is a window among the counters until a plain command writes it.
// That command waits until the window's allowances are back, so that it sees the true count. From then on the key is
// in the plain table, where INCREX finds it too, and gets no allowances.

extension PlainKeys {
    /// How long after their end allowances are waited for, in nanoseconds. Later ones stay counted.
    private static let returnMargin: Int64 = 150_000_000
    /// How long a key lends nothing after a command has had to wait for it, in milliseconds.
    private static let recallTime: Int64 = 2_000

    func plainKey(_ id: BucketID, group: UInt32, in windows: some CallerWindows) -> PlainKey {
        if let value = plain.value(id, at: clock), !value.isRecalled {
            return PlainKey(id: id, group: group, value: value)
        }
        guard let window = windows.window(id), clock.time < window.end else {
            return PlainKey(id: id, group: group)
        }
        let value = PlainValue(expiry: max(1, window.end / 1_000_000), content: .integer(window.used))
        return PlainKey(id: id, group: group, value: value, isWindow: true)
    }

    /// Returns whether any of the commands must wait for allowances, and stops those keys from lending.
    mutating func recallAllowances(for commands: [PlainCommand], in windows: some CallerWindows) -> Bool {
        var waits: Bool = false
        for command in commands {
            guard let window = windows.window(command.key), window.lentUntil > 0 else { continue }
            let isOpen: Bool = clock.time < window.end
            guard clock.steady < window.lentUntil + (isOpen ? PlainKeys.returnMargin : 0) else { continue }
            if case .increment = command.action, !isOpen { waits = true }
            guard command.stores, plain.value(command.key, at: clock)?.isRecalled ?? true else { continue }
            waits = true
            let mark = PlainValue(expiry: clock.milliseconds + PlainKeys.recallTime, content: .recalled)
            plain.set(command.key, to: mark)
        }
        return waits
    }

    /// Whether ``decide(withoutLending:in:drift:)`` must decide a request, and only in the log.
    package func has(_ request: borrowing AccountRequest, at clock: ClusterClock) -> Bool {
        guard plain.count > 0, case .window = request.limits else { return false }
        return plain.value(request.account, at: clock) != nil
    }

    /// Decides a request to a caller's window, wherever its key is.
    package mutating func decide(
        withoutLending asked: AccountRequest, in windows: inout some CallerWindows, drift: DriftBound
    ) -> AccountAnswer {
        clock = windows.clock
        if case .window(let window) = asked.limits, let value = plain.value(asked.account, at: clock), !value.isRecalled
        {
            return decide(asked, in: window, PlainKey(id: asked.account, group: value.group, value: value))
        }
        var request: AccountRequest = asked
        request.want = 0
        var answer: AccountAnswer = windows.decide(request, drift: drift)
        answer.life = 0
        return answer
    }

    private mutating func decide(_ request: AccountRequest, in window: CallerWindow, _ found: PlainKey) -> AccountAnswer
    {
        var (key, answer, room): (PlainKey, AccountAnswer, Int) = (found, AccountAnswer(), 0)
        let old: Int64? = try? key.value?.integer()
        if request.purpose == .reset {
            answer.admitted = request.count
            delete(&key)
        } else if let old {
            (answer.admitted, answer.counted) = window.count(request, from: old)
            let renews: Bool =
                window.options.contains(.extends) || window.options.contains(.opensOnLook) && key.value?.expiry == 0
            // The key exists, so it needs no room.
            try? write(
                .integer(old + answer.counted), renews && answer.admitted > 0 ? expiry(of: window) : .kept, to: &key,
                room: &room)
        }
        if answer.admitted < request.count { answer.result = .refused(by: .quota) }
        let end: Int64 = min(Period.latestTime, (Amount((key.value ?? found.value)?.expiry ?? 0) * 1_000_000).value)
        answer.time = clock.time
        answer.windows = [
            AccountAnswer.Window(
                limit: window.tokens, used: max(0, old ?? window.tokens),
                previousUsed: old.map { min(0, $0) } ?? PlainResult.wrongTypeMark,
                end: end > 0 ? end : Period.latestTime, length: window.end.period?.length ?? 0, unit: nil)
        ]
        return answer
    }

    private func expiry(of window: CallerWindow) -> PlainCommand.Expiry {
        if case .at(let time) = window.end { return .at(time / 1_000_000) }
        return .after((window.end.period!.end(ofWindowAt: clock.time) - clock.time) / 1_000_000)
    }

    /// An `INCREX` in a list of plain commands.
    mutating func increment(
        _ key: PlainKey, by cost: Int64, in window: CallerWindow, of windows: inout some CallerWindows, room: inout Int,
        drift: DriftBound
    ) throws(PlainFailure) -> PlainResult {
        let old: Int64 = try key.value?.integer() ?? 0
        var request = AccountRequest(
            account: key.id, limits: .window(window), purpose: cost < 0 ? .giveBack : .take, cost: abs(cost), count: 1)
        request.mayOpen = room > 0
        let answer: AccountAnswer = decide(withoutLending: request, in: &windows, drift: drift)
        if answer.result == .postponed { throw .notYet }
        if answer.result == .refused(by: .room) { throw .noRoom }
        if key.value == nil, answer.admitted > 0 { room = max(0, room - 1) }
        var result = PlainResult(isDone: answer.admitted > 0, number: (Amount(old) + answer.counted).value)
        result.other = answer.counted
        return result
    }
}

extension CallerWindow {
    /// How many of the requests pass, and what they add to a counter, which plain commands may have set to anything.
    fileprivate func count(_ request: AccountRequest, from old: Int64) -> (admitted: UInt32, counted: Int64) {
        let cost: Int64 = request.purpose == .giveBack ? -request.cost : request.cost
        if cost > 0, !options.contains(.saturates) {
            let admitted: Int64 = min(Int64(request.count), max(0, (Amount(tokens) - old).value) / cost)
            return (UInt32(admitted), admitted * cost)
        }
        let wanted: Int64 = (Amount(old) + cost).value
        let new: Int64 = min(max(min(0, old), wanted), tokens)
        guard request.count > 0, new == wanted || options.contains(.saturates) else { return (0, 0) }
        return (request.count, new - old)
    }
}
