package import MillraceBasics
import MillraceJudge
package import MillraceLimiterCore

/// The changes of rules that wait for a ``LossSurvey``. They are part of the replicated state.
///
/// A survey takes many steps, and keys change meanwhile. So the log tests each key that an entry touches, and drops the
/// watch if that key now has something to lose. A survey that has found nothing, under a watch that still stands,
/// proves that the change is harmless.
package struct RiskWatches: Sendable {
    private struct Watch {
        let risk: RuleRisk
        /// The entry that has begun it.
        let since: LogIndex
        /// The steady time at which it ends, in case its node never comes back.
        let until: Int64
    }

    /// A key that a batch may give something to lose.
    package struct Touched {
        fileprivate let account: BucketID
        fileprivate let rule: UInt64
    }

    /// At most one for each rule, by its hash.
    private var watches: [UInt64: Watch] = [:]

    /// In nanoseconds.
    private static let life: Int64 = 600_000_000_000

    package init() {}

    package var isEmpty: Bool { watches.isEmpty }

    /// Whether all these risks have been watched since a survey began after the entry `surveyed`. Those that are not
    /// being watched are from now on.
    package mutating func vouch(
        for risks: [RuleRisk], surveyed: LogIndex, at index: LogIndex, in table: borrowing AccountTable
    ) -> Bool {
        var isProven: Bool = true
        for risk in risks {
            let rule: UInt64 = table.hash(ofRule: risk.before.name)
            let old: Watch? = watches[rule].flatMap { $0.risk.after == risk.after ? $0 : nil }
            let since: LogIndex = old?.since ?? index
            watches[rule] = Watch(risk: risk, since: since, until: table.clock.steady + RiskWatches.life)
            if old == nil || since > surveyed { isProven = false }
        }
        return isProven
    }

    /// Ends the watches of the rules that have changed. `rules` must be sorted by name.
    package mutating func follow(_ rules: [VersionedRule]) {
        watches = watches.filter { _, watch in
            rules.place(ofRule: watch.risk.before.name).map { rules[$0].rule } == watch.risk.before
        }
    }

    /// The watched keys of a batch. Call it before the batch is applied, which may end their reservations.
    package func keys(of batch: AccountBatch, in table: borrowing AccountTable) -> [Touched] {
        guard !isEmpty else { return [] }
        var keys: [Touched] = []
        func count(in account: BucketID, of rule: UInt64?) {
            if let rule, watches[rule]?.risk.watched(under: table.semantics).growsWithCalls == true {
                keys.append(Touched(account: account, rule: rule))
            }
        }
        for operation in batch.operations {
            switch operation {
            case .request(let request): count(in: request.account, of: request.limits.rule)
            case .call(let call): for permit in call.permits { count(in: permit.account, of: permit.limits.rule) }
            case .end(let id, _, _, _):
                for part in table.books.reservation(id)?.parts ?? [] { count(in: part.account, of: part.rule) }
            case .change(let request, _):
                for part in request.parts {
                    guard case let rule = table.hash(ofRule: part.rule), watches[rule] != nil else { continue }
                    keys += (ChangeStep(part, table.books)?.accounts ?? []).map { Touched(account: $0, rule: rule) }
                }
            default: break
            }
        }
        return keys
    }

    /// Ends the watches whose time is over, and those under which one of these keys has something to lose.
    package mutating func review(_ keys: [Touched], in table: borrowing AccountTable) {
        guard !isEmpty else { return }
        let books: Books = table.books
        watches = watches.filter { $0.value.until > books.now.clock.steady }
        for key in keys {
            guard let risk = watches[key.rule]?.risk.watched(under: table.semantics),
                let name = books.store.keys.name(of: key.account, at: books.now.clock)
            else { continue }
            let lost: [RuleLoss.Kind] =
                risk.lostHoldings(of: key.account, in: books) + risk.lostUsage(of: key.account, named: name, in: books)
            if !lost.isEmpty { watches[key.rule] = nil }
        }
    }

    // MARK: Snapshots

    package func encode(into writer: inout ByteWriter) {
        writer.write(each: watches.sorted { $0.key < $1.key }) { writer, entry in
            writer.write(entry.key)
            writer.write(entry.value.since)
            writer.write(entry.value.until)
            writer.write(entry.value.risk.before)
            writer.write(entry.value.risk.after != nil)
            if let after = entry.value.risk.after { writer.write(after) }
        }
    }

    package mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: RuleDirectory.maximumRules, bytesEach: 32)) {
            let (rule, since, until): (UInt64, LogIndex, Int64) = try (reader.read(), reader.read(), reader.read())
            let before: Rule = try reader.readRule()
            guard let risk = RuleRisk(from: before, to: try reader.readBool() ? try reader.readRule() : nil) else {
                throw DecodingFailure("a harmless change of the rule '\(before.name)' is watched")
            }
            watches[rule] = Watch(risk: risk, since: since, until: until)
        }
    }
}
