import MillraceBasics
import MillraceLimiterCore

/// The periods that each rule has had, also those of deleted rules. A key's counters cannot be listed, so an erasure
/// looks for one in each of these.
struct PastPeriods: Sendable {
    /// By the rules' hashes, and oldest first.
    private var periods: [UInt64: [Period]] = [:]

    /// Beyond so many rules, the deleted ones are forgotten.
    private static let maximumRules: Int = 4 * RuleDirectory.maximumRules
    /// Beyond so many periods, a rule forgets its oldest.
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

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: periods.sorted { $0.key < $1.key }) { writer, rule in
            writer.write(rule.key)
            writer.write(each: rule.value) { $0.write(plain: $1) }
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: PastPeriods.maximumRules, bytesEach: 12)) {
            let rule: UInt64 = try reader.read()
            periods[rule] = try reader.readEach(limit: PastPeriods.maximumPerRule, bytesEach: 1) {
                (reader: inout ByteReader) throws(DecodingFailure) -> Period in try reader.readPlainPeriod()
            }
        }
    }
}
