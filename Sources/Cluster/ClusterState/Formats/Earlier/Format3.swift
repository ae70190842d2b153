import MillraceBasics
import MillraceLimiterCore

/// Log format 3 and its snapshots, which release d699631 wrote. Nodes read it, and never propose entries in it.
///
/// It differs from ``Format/fixedMembers`` only in the rules: it has no history, and it forgets deleted rules. It is
/// not a case of ``Format``, because no running cluster uses it: such a state continues in the first format.
enum Format3 {
    /// The first byte of an entry.
    static let entryNumber: UInt8 = 3
    /// The first byte of a snapshot.
    static let snapshotNumber: UInt8 = 4
    private static let kindOfRules: UInt8 = 2

    // MARK: Entries

    /// Reads an entry that begins with ``entryNumber``.
    static func command(decoding bytes: [UInt8]) throws(DecodingFailure) -> Command {
        var reader = ByteReader(slice: bytes.dropFirst())
        guard try reader.read(UInt8.self) == kindOfRules else {
            return try Command(decoding: [Format.fixedMembers.rawValue] + bytes.dropFirst())
        }
        let request = try reader.readRequestID()
        let changes = try reader.readEach(limit: Command.maximumRuleChanges, bytesEach: 5) {
            (reader: inout ByteReader) throws(DecodingFailure) -> RuleChange in
            let change = try reader.readRuleChange()
            switch change {
            case .put, .delete: return change
            default: throw DecodingFailure("a rule change that format 3 does not have")
            }
        }
        try reader.finish()
        return .rulesOfFormat3(changes, request)
    }

    /// The rules after an entry, exactly as the release computed them. Throws the reason if it refused the entry.
    ///
    /// A rule that is deleted and added again gets a new version here, and the bounds in the log belong to that
    /// version. Later formats continue with the old version, so replaying the entry their way would refill the buckets.
    static func rules(
        _ rules: [VersionedRule], after changes: [RuleChange], at index: LogIndex
    ) throws(RuleError) -> [VersionedRule] {
        var next = rules
        for change in changes {
            switch change {
            case .put(let rule):
                if let at = next.firstIndex(where: { $0.rule.name == rule.name }) {
                    next[at] = next[at].changed(to: rule, version: index, axis: .never, format: .fixedMembers)
                } else {
                    next.append(VersionedRule(rule: rule, version: index))
                }
            case .delete(let name):
                guard let at = next.firstIndex(where: { $0.rule.name == name }) else {
                    throw RuleError("there is no rule '\(name)'")
                }
                next.remove(at: at)
            case .rollBack, .putDomain, .deleteDomain, .renewZones, .attributeMove:
                throw RuleError("format 3 does not have this rule change")
            }
        }
        guard next.count <= RuleDirectory.maximumRules else {
            throw RuleError("there would be \(next.count) rules, and the maximum is \(RuleDirectory.maximumRules)")
        }
        return next.sorted { $0.rule.name < $1.rule.name }
    }

    /// The history of such rules. It is empty, and no earlier version can come back.
    ///
    /// It depends only on the rules, so a node that replays the entries agrees with one that starts from a snapshot.
    static func history(of rules: [VersionedRule]) -> RuleHistory {
        RuleHistory(forgotten: rules.map(\.version).max() ?? 0)
    }

    // MARK: Snapshots

    /// Converts a snapshot that begins with ``snapshotNumber`` to ``Format/fixedMembers``.
    ///
    /// It checks only the part before the ranges.
    static func convert(snapshot bytes: [UInt8]) throws(DecodingFailure) -> [UInt8] {
        var reader = ByteReader(slice: bytes.dropFirst())
        _ = try reader.read(LogIndex.self)
        if try reader.readBool() { _ = try Genesis(from: &reader) }
        let rules = try reader.readEach(limit: RuleDirectory.maximumRules, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> VersionedRule in try reader.readVersionedRule()
        }
        var writer = ByteWriter(capacity: bytes.count + 16)
        writer.write(Format.fixedMembers.snapshotNumber)
        writer.write(raw: bytes.dropFirst().dropLast(reader.remaining))
        writer.write(UInt32(0))  // deleted rules
        writer.write(history(of: rules).forgotten)
        writer.write(UInt32(0))  // changes in the history
        writer.write(raw: bytes.suffix(reader.remaining))
        return writer.bytes
    }
}

extension ReplicatedState {
    mutating func apply(format3 changes: [RuleChange], _ request: RequestID, at index: LogIndex) -> [Effect] {
        // Such an entry knows nothing of slots, trials and domains.
        guard format == .fixedMembers else { return [.done(request, refusal: "the log has left format 3")] }
        let before = rules
        do { rules = try Format3.rules(before, after: changes, at: index) } catch {
            return [.done(request, refusal: error.description)]
        }
        history = Format3.history(of: rules)
        return (rules != before ? [.rulesChanged] : []) + [.done(request, refusal: nil)]
    }
}
