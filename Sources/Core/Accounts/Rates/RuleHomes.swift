package import MillraceLimiterCore
package import MillraceBasics

/// Why a rule lives in the log.
public enum MoveCause: UInt8, Sendable {
    /// It has a quota, `blockFor` or `countedBy: log`.
    case rule
    case idempotencyKey
    case reservation
    case severalPermits
    /// A request of Envoy has brought a limit of its own for one of its keys.
    case ownLimit

    /// Completes "the log counts this rule because of …".
    public var text: String {
        switch self {
        case .rule: "its quota, blockFor or countedBy"
        case .idempotencyKey: "a call with an idempotency key"
        case .reservation: "a reservation"
        case .severalPermits: "a call for several permits"
        case .ownLimit: "a request of Envoy with its own limit"
        }
    }
}

/// The rules whose rates the log counts, by their hashes. A rule moves here whole, once, and for good (design, "A rule
/// has one home").
package struct RuleHomes: Sendable {
    package struct Home: Sendable {
        package let cause: MoveCause
        /// The entry that has moved it.
        package let since: LogIndex
        /// The ranges whose keys the log has not taken over yet, one bit each.
        package fileprivate(set) var awaited: UInt64
        /// Until this time of the ``RefillClock``, a key may have usage from the owners for which this rule had no
        /// bound.
        fileprivate(set) var inheritsUntil: Int64 = 0
    }

    private var homes: [UInt64: Home] = [:]
    /// The rules that still await a range.
    package private(set) var moving: [UInt64] = []

    /// Stands for the rates that Envoy's requests have brought before log format 13.
    package static let ownLimits: UInt64 = 0

    package subscript(rule: UInt64) -> Home? { homes[rule] }

    /// Moves a rule to the log. `isNew` says that no owner has served the rule, so there is nothing to take over.
    /// Returns false if the rule has moved before.
    @discardableResult
    package mutating func move(_ rule: UInt64, for cause: MoveCause, at index: LogIndex, isNew: Bool = false) -> Bool {
        guard homes[rule] == nil else { return false }
        homes[rule] = Home(cause: cause, since: index, awaited: isNew ? 0 : .max)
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
    package mutating func keep(only rules: Set<UInt64>) {
        homes = homes.filter { $0.key == RuleHomes.ownLimits || rules.contains($0.key) }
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
            homes[rule] = try Home(
                cause: cause, since: reader.read(), awaited: reader.read(), inheritsUntil: reader.readRefillTime())
            if homes[rule]!.awaited != 0 { moving.append(rule) }
        }
    }
}
