import MillraceBasics
import MillraceJudge
import MillraceLimiterCore
import MillraceTables

/// Work that concerns many keys. A *round* visits all keys, a few in each batch, since two million in one batch would
/// cost an election. Work that comes during a round waits for the next one.
struct Chores: Sendable {
    private struct Round: Equatable, Sendable {
        /// The rules that no rollback can bring back. Their keys lose their stored plans and terms.
        var forgotten: Set<UInt64> = []
        /// Whether an operator has set the clock back, so that windows may have ended too early.
        var reopensWindows: Bool = false
    }

    private var current = Round()
    private var next = Round()
    /// The last account that the current round has visited.
    private var last: BucketID?

    /// One batch looks at so many keys, and changes so many of them.
    static let searchedAtOnce: Int = 16_384
    static let changedAtOnce: Int = 2_048

    var isEmpty: Bool { current == Round() && next == Round() }

    mutating func forgetPlans(ofRules rules: Set<UInt64>, _ books: inout Books) {
        next.forgotten.formUnion(rules)
        step(&books)
    }

    mutating func reopenWindows(_ books: inout Books) {
        next.reopensWindows = true
        step(&books)
    }

    /// Takes the rules in force. If one has the name of a forgotten rule, its keys keep what they still have.
    mutating func follow(_ rules: Rulebook) {
        current.forgotten = current.forgotten.filter { rules.policies[$0] == nil }
        next.forgotten = next.forgotten.filter { rules.policies[$0] == nil }
    }

    /// Visits the next keys. What has expired does not count, since replicas differ in that.
    mutating func step(_ books: inout Books) {
        guard !isEmpty else { return }
        if current == Round() { (current, next, last) = (next, Round(), nil) }
        let (clock, isBounded): (ClusterClock, Bool) = (books.now.clock, !books.now.semantics.finishesAtOnce)
        var (forgetting, reopening): ([(id: BucketID, rule: UInt64)], [(id: BucketID, rule: UInt64)]) = ([], [])
        var searched: Int = 0
        let isAtEnd: Bool = books.store.keys.customers.scanNames(after: last) { id, name in
            if clock.isPast(name.keptUntil) { return true }
            if isBounded,
                searched == Chores.searchedAtOnce || forgetting.count + reopening.count >= Chores.changedAtOnce
            {
                return false
            }
            if name.heldUntil == .max, current.forgotten.contains(name.rule) { forgetting.append((id, name.rule)) }
            if current.reopensWindows, let kept = books.store.kept.cells[id], !clock.isPast(kept.keptUntil) {
                reopening.append((id, name.rule))
            }
            (searched, last) = (searched + 1, id)
            return true
        }
        for (id, rule) in forgetting { books.update(id, rule: rule) { KeyChanges(at: $1).forgetPlans(of: &$0) } }
        for (id, rule) in reopening { books.update(id, rule: rule) { Bookkeeper(at: $1).reopenKeptWindows(of: &$0) } }
        if isAtEnd { (current, last) = (Round(), nil) }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        for round in [current, next] {
            writer.write(each: round.forgotten.sorted()) { $0.write($1) }
            writer.write(round.reopensWindows)
        }
        writer.write(each: last.map { [$0] } ?? []) { $0.write($1) }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        (current, next) = try (Chores.round(from: &reader), Chores.round(from: &reader))
        if try reader.readCount(limit: 1, bytesEach: 16) == 1 { last = try reader.readBucketID() }
    }

    private static func round(from reader: inout ByteReader) throws(DecodingFailure) -> Round {
        var round = Round()
        for _ in 0..<(try reader.readCount(bytesEach: 8)) { round.forgotten.insert(try reader.read()) }
        round.reopensWindows = try reader.readBool()
        return round
    }
}
