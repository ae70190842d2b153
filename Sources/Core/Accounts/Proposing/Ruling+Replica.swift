import MillraceJudge
import MillraceLimiterCore

extension Ruling {
    /// A look at a rate is out of date by the time that the last batch took. After an election, that is too long.
    private static let longestDelayOfLook: Int64 = 50_000_000

    /// The answer of a ruling that stores nothing, if the log would give the same one. `delay` is how long the node's
    /// last batch took; nil if the node does not know the cluster's time.
    func answer(to request: borrowing AccountRequest, delay: Int64?) -> AccountAnswer? {
        var answer: AccountAnswer = self.answer
        guard answer.result != .postponed, answer.result != .undecided(.starting) else { return nil }
        guard dependsOnTime else { return answer }
        guard let delay else { return nil }
        if answer.result == .refused(by: .room) { return answer }
        // The time may be later by as much as the last batch took.
        answer.life -= delay
        if request.cost == 0, answer.rate?.usage ?? 0 > 0, delay > Ruling.longestDelayOfLook { return nil }
        if let rate = answer.rate, let terms = request.terms, rate.isShort, !neverPasses,
            !rate.staysShort(of: request.cost, by: terms.priority, for: delay + terms.maximumWait)
        {
            return nil
        }
        return answer.life > 0 ? answer : nil
    }
}
