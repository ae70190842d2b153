import MillraceBasics
import MillraceLimiterCore

extension ByteWriter {
    /// Writes a rule with all its earlier versions.
    mutating func write(stored rule: VersionedRule) {
        write(rule.version)
        write(rule.rule)
        write(each: rule.previous) { writer, earlier in
            writer.write(earlier)
            writer.write(earlier.refilled.ns)
        }
    }
}

extension ByteReader {
    mutating func readVersionedRule(_ format: Format) throws(DecodingFailure) -> VersionedRule {
        guard format >= .members else { return try readVersionedRule() }
        let (version, rule) = (try read(UInt64.self), try readRule())
        // The version that was in force at the upgrade, and the most recent ones.
        let more = format >= .keys ? 1 + VersionedRule.maximumRecent : 0
        let previous = try readEach(limit: VersionedRule.maximumPrevious + more, bytesEach: 44) {
            (reader: inout ByteReader) throws(DecodingFailure) -> VersionedRule.Earlier in
            var earlier = try reader.readEarlier()
            earlier.refilled = try reader.readPoint()
            return earlier
        }
        return VersionedRule(rule: rule, version: version, previous: previous)
    }
}
