import MillraceBasics
import MillraceLimiterCore

/// The periods that each rule has had, also those of deleted rules. A key's counters cannot be listed, so an erasure
/// looks for one in each of these. An undo does not know its counters either, so it asks what the rule had at its time.
struct PastPeriods: Sendable {
    /// By the rules' hashes, and oldest first.
    private var periods: [UInt64: [Period]] = [:]
    private(set) var former: [UInt64: [FormerPeriods]] = [:]

    /// Beyond so many rules, the deleted ones are forgotten.
    private static let maximumRules: Int = 4 * RuleDirectory.maximumRules
    /// Beyond so many periods, a rule forgets its oldest. The same goes for its changes.
    private static let maximumPerRule: Int = 64

    /// Nil if there has never been such a rule.
    subscript(rule: UInt64) -> [Period]? { periods[rule] }

    mutating func add(_ present: [Period], to rule: UInt64) {
        let earlier: [Period] = (periods[rule] ?? []).filter { old in !present.contains { $0.counter == old.counter } }
        periods[rule] = (earlier + present.map(\.plain)).suffix(PastPeriods.maximumPerRule)
    }

    mutating func makeRoom(keeping inForce: WorkTable<UInt64, AccountPolicy>) {
        if periods.count > PastPeriods.maximumRules { periods = periods.filter { inForce[$0.key] != nil } }
    }

    /// Notes that rules no longer have just these periods, and forgets the changes that no call can be older than.
    mutating func end(_ ended: [(rule: UInt64, counters: [UInt64])], at time: Int64) {
        guard !ended.isEmpty else { return }
        former = former.filter { time - $0.value.last!.until <= AccountStore.lifeOfErasures }
        for (rule, counters) in ended where former[rule] != nil || former.count < PastPeriods.maximumRules {
            let all: [FormerPeriods] = (former[rule] ?? []) + [FormerPeriods(counters, until: time)]
            former[rule] = all.suffix(PastPeriods.maximumPerRule)
        }
    }

    /// Follows a step of the clock.
    mutating func moveTimes(_ moved: (Int64) -> Int64) {
        former = former.mapValues { $0.map { FormerPeriods($0.counters, until: moved($0.until)) } }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: periods.sorted { $0.key < $1.key }) { writer, rule in
            writer.write(rule.key)
            writer.write(each: rule.value) { $0.write(plain: $1) }
        }
        writer.write(UInt32(former.values.reduce(0) { $0 + $1.count }))
        for (rule, all) in former.sorted(by: { $0.key < $1.key }) {
            for one in all {
                writer.write(rule)
                writer.write(each: one.counters) { $0.write($1) }
                writer.write(one.until)
            }
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: PastPeriods.maximumRules, bytesEach: 12)) {
            let rule: UInt64 = try reader.read()
            periods[rule] = try reader.readEach(limit: PastPeriods.maximumPerRule, bytesEach: 1) {
                (reader: inout ByteReader) throws(DecodingFailure) -> Period in try reader.readPlainPeriod()
            }
        }
        for _ in 0..<(try reader.readCount(bytesEach: 20)) {
            try former[reader.read(), default: []].append(
                FormerPeriods(reader.readCounters(), until: reader.readTime()))
        }
    }
}
