import MillraceLimiterCore
import MillraceLimiterModel

// Reads past usage and notices at a node.

extension ScriptRun {
    func pastUsage(of key: String, rule: String, per: Model.Period, since: Double, at node: Int) -> Model.Answer {
        var query = KeyQuery()
        (query.key, query.per, query.usage) = (Array(key.utf8), Period(per), .since(Int64(max(0, since) * 1e9)))
        let reply: KeyAnswer = self.answer(to: KeyRequest(rule: rule, listing: query), at: node)
        guard case .listed(let page) = reply else { return Model.Answer(reply) }
        let rows: [Model.PastUsage.Row] = page.keys.flatMap(\.usage).map {
            Model.PastUsage.Row(
                end: Double($0.end) / 1e9, used: Int($0.used), fromCredits: Int($0.fromCredits),
                overage: Int($0.overage), plan: $0.plan)
        }
        var answer = Model.Answer(.ok)
        answer.past = Model.PastUsage(rows: rows, missingUntil: page.missingUntil.map { Double($0) / 1e9 })
        return answer
    }

    /// It reads pages of three notices, and follows their cursors.
    func notices(of rule: String, at node: Int) -> Model.Answer {
        var (answer, cursor): (Model.Answer, Notice.Cursor?) = (Model.Answer(.ok), nil)
        while let page = notices(after: cursor, top: 3, of: rule, at: node), !page.missed {
            guard !page.notices.isEmpty else { return answer }
            answer.notices += page.notices.map(\.notice).map {
                Model.Notice(
                    key: String(decoding: $0.key, as: UTF8.self), per: $0.period.modelText, end: Double($0.end) / 1e9,
                    percent: $0.percent, credits: $0.credits.map(Int.init), cap: $0.cap.map(Int.init),
                    isRefusal: $0.isRefusal)
            }
            cursor = page.next
        }
        return Model.Answer(.unavailable)
    }
}
