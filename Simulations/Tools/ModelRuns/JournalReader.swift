import MillraceLimiterCore
import MillraceLimiterModel
import MillraceSimulator

/// Follows a script's journal. The model says only which calls have a line: the figures must keep the ``JournalLaw``.
final class JournalReader {
    private var law = JournalLaw()
    /// The period of each rule's journal. Rules that have ever existed have an entry.
    private var periods: [String: Model.Period?] = [:]
    /// The first thing that was wrong with the lines.
    private(set) var fault: String?

    /// Notes a change of the rules that was confirmed.
    func note(_ call: Model.Call) {
        if case .delete(let name) = call { periods[name] = .some(nil) }
        guard case .put(let rule) = call else { return }
        law.steadyRules.remove(rule.name)
        if periods.updateValue(rule.journalPeriod, forKey: rule.name) == nil, rule.journalPeriod != nil {
            law.newRules.insert(rule.name)
            law.steadyRules.insert(rule.name)
        }
    }

    /// Reads and acknowledges the new lines of all rules, and compares those of one rule with its export.
    func read(_ rule: String, from run: some ScriptRun, at node: Int) -> Model.Answer {
        func list(_ query: KeyQuery) -> KeyPage? {
            KeyPage(whole: query) { run.answer(to: KeyRequest(rule: rule, listing: $0), at: node) }
        }
        let queries = periods[rule]?.map { JournalLaw.queries(per: Period($0)) }
        let (usage, balances): (KeyPage?, KeyPage?) = (
            queries.flatMap { list($0.usage) }, queries.flatMap { list($0.balances) }
        )
        guard queries == nil || usage != nil && balances != nil else { return Model.Answer(.unavailable) }
        fault = fault ?? follow(run, at: node)
        if let usage, let balances { fault = fault ?? law.difference(of: rule, usage: usage, balances: balances) }
        var answer = Model.Answer(.ok)
        answer.journal = law.lines.filter { $0.rule == rule }.compactMap(Model.Line.init).sorted()
        return answer
    }

    private func follow(_ run: some ScriptRun, at node: Int) -> String? {
        let first: JournalPage.Cursor? = law.cursor
        while true {
            let answers: [JournalAnswer] = run.journalAtAllNodes(after: law.cursor, top: 20)
            guard Set(answers).count == 1 else { return "the nodes have different lines" }
            guard case .page(let page) = answers[0], !page.missed else {
                return "the journal's answer is \(answers[0])"
            }
            if let fault = law.add(page) { return fault }
            guard page.count == 0 else { continue }
            guard let last = law.cursor, last != first else { return nil }
            let answer: JournalAnswer = run.acknowledgeJournal(through: last, at: node)
            return answer == .acknowledged(waiting: 0, outboxUsed: 0)
                ? nil : "acknowledging the last line gets \(answer)"
        }
    }
}

extension Model.Line {
    fileprivate init?(_ line: JournalLine) {
        guard let note = line.noteText, case let tokens = line.figures?.tokens ?? 0,
            line.kind == .terms || tokens != 0 && Model.Line.kinds.contains("\(line.kind)")
        else { return nil }
        self.init(
            key: String(decoding: line.key!, as: UTF8.self), kind: "\(line.kind)", id: note.id, labels: note.labels,
            tokens: Int(tokens))
    }
}
