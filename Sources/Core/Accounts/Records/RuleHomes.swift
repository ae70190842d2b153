package import MillraceLimiterCore
package import MillraceBasics

/// The rules whose rates the log counts, by their hashes. A rule moves here whole, once, and for good (design, "A rule
/// has one home").
package struct RuleHomes: Sendable {
    private var homes: [UInt64: RuleHome] = [:]
    /// The rules that still await a range.
    package private(set) var moving: [UInt64] = []

    /// Stands for the rates that Envoy's requests have brought before log format 13.
    package static let ownLimits: UInt64 = 0

    package subscript(rule: UInt64) -> RuleHome? { homes[rule] }

    /// Moves a rule to the log. `isNew` says that no owner has served the rule, so there is nothing to take over.
    /// Returns false if the rule has moved before.
    @discardableResult
    package mutating func move(_ rule: UInt64, for cause: MoveCause, at index: LogIndex, isNew: Bool = false) -> Bool {
        guard homes[rule] == nil else { return false }
        homes[rule] = RuleHome(cause: cause, since: index, awaited: isNew ? 0 : .max)
        if !isNew { moving.append(rule) }
        return true
    }

    /// The rules that the log can take over in a range, because its owner has followed the log up to `followed`.
    package func due(in range: RangeID, followed: LogIndex) -> [UInt64] {
        moving.filter { homes[$0]!.awaited & range.bit != 0 && homes[$0]!.since <= followed }
    }

    /// Notes that the log has a rule's keys in one range.
    mutating func arrived(_ rule: UInt64, from range: RangeID, inheritsUntil: Int64) {
        homes[rule]!.awaited &= ~range.bit
        homes[rule]!.inheritsUntil = max(homes[rule]!.inheritsUntil, inheritsUntil)
        if homes[rule]!.awaited == 0 { moving.removeAll { $0 == rule } }
    }

    /// Forgets the rules that are gone, and whose buckets have refilled.
    package mutating func keep(only rules: [UInt64]) {
        var kept = WorkTable<UInt64, Int>()
        for rule in rules + [RuleHomes.ownLimits] where homes[rule] != nil { kept.add(1, to: rule) }
        guard kept.count < homes.count else { return }
        homes = homes.filter { kept[$0.key] != nil }
        moving.removeAll { homes[$0] == nil }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: moving + homes.keys.filter { homes[$0]!.awaited == 0 }.sorted()) { writer, rule in
            writer.write(rule)
            writer.write(homes[rule]!.cause.rawValue)
            writer.write(homes[rule]!.since)
            writer.write(homes[rule]!.awaited)
            writer.write(homes[rule]!.inheritsUntil)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 33)) {
            let rule: UInt64 = try reader.read()
            guard let cause = MoveCause(rawValue: try reader.read()), homes[rule] == nil else {
                throw DecodingFailure("a rule has moved twice, or for an unknown cause")
            }
            homes[rule] = try RuleHome(
                cause: cause, since: reader.read(), awaited: reader.read(), inheritsUntil: reader.readRefillTime())
            if homes[rule]!.awaited != 0 { moving.append(rule) }
        }
    }
}
