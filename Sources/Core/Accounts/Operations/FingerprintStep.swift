import MillraceJudge
import MillraceLimiterCore

/// Replaces the stored keys of rules with their fingerprints. A key's identity is a hash of its name, so its account
/// moves.
///
/// It takes one entry: a call that names a fingerprint could not find an account that has yet to move. Remembered
/// idempotency keys and open loans stay behind, since nothing leads from an account to them.
struct FingerprintStep {
    private let names: Set<String>
    private let rules: Set<UInt64>
    /// The new identity of each account that has moved.
    private var moved: [BucketID: BucketID] = [:]

    init(rules names: Set<String>, at now: Moment) { (self.names, rules) = (names, Set(names.map(now.hash(ofRule:)))) }

    mutating func apply(_ books: inout Books, _ history: inout KeyHistory) {
        var found: [(id: BucketID, rule: UInt64)] = []
        _ = books.store.keys.customers.scanNames(after: nil) { id, name in
            if rules.contains(name.rule), name.key.withBytes(KeyFingerprint.replaces) { found.append((id, name.rule)) }
            return true
        }
        for (id, rule) in found { move(id, ofRule: rule, &books) }
        books.holds.rename(follow)
        books.expired.rename { entry in
            follow(&entry.reserved)
            for i in entry.names.indices where rules.contains(entry.reserved.parts[i].rule) {
                entry.names[i] = entry.names[i].map { KeyFingerprint.name(of: $0) }
            }
        }
        books.notices.useFingerprints(inRules: names)
        history.useFingerprints(inRules: names)
        books.journal.useFingerprints(inRules: names, at: books.now)
    }

    private mutating func move(_ id: BucketID, ofRule rule: UInt64, _ books: inout Books) {
        let periods: [Period] =
            (books.rules.pastPeriods[rule] ?? []) + (books.rules.policies[rule]?.foreignPeriods ?? [])
        let account: Account = books.load(id, rule: rule, counters: periods.map { CounterTerms.id(of: $0, in: id) })
        // Expected: the name has expired, and this replica has not swept it yet.
        guard var key = account.name?.key.array else { return }
        var new: BucketID
        // The fingerprint is taken if the rule's keys were secret before. Both bills must stay.
        repeat {
            key = key.withUnsafeBytes(KeyFingerprint.hashing)
            new = books.now.account(of: key.span.bytes, rule: rule)
        } while books.store.keys.name(of: new, at: books.clock) != nil
        let renamed: (new: Account, old: Account) = account.renamed(to: KeyBytes(key), id: new)
        books.store.save(renamed.new, at: books.clock)
        books.store.save(renamed.old, at: books.clock)
        moved[id] = new
    }

    private func follow(_ reserved: inout Reserved) {
        for (i, part) in reserved.parts.enumerated() where rules.contains(part.rule) {
            reserved.parts[i].watchedKey = KeyFingerprint.name(of: part.watchedKey)
            guard let new = moved[part.account] else { continue }
            reserved.parts[i].account = new
            reserved.parts[i].counters = part.counters.map {
                $0.map { CounterTerms.id($0, movedFrom: part.account, to: new) }
            }
        }
    }
}

extension AccountTable {
    /// See ``FingerprintStep``.
    package mutating func useFingerprints(inRules names: Set<String>) {
        precedents.forget()
        var step = FingerprintStep(rules: names, at: books.now)
        step.apply(&books, &history)
    }
}
