import MillraceBasics
import MillraceLimiterCore

/// Whose calls have moved rules to the log, by the rules' hashes. No decision depends on it.
struct MoveOrigins: Hashable, Sendable {
    private var origins: [UInt64: ChangeOrigin] = [:]

    subscript(rule: UInt64) -> ChangeOrigin? { origins[rule] }

    /// Callers of several nodes may have asked for a move at once. The first name counts.
    mutating func add(_ origin: ChangeOrigin, of rule: UInt64) {
        if origins[rule] == nil { origins[rule] = origin }
    }

    mutating func keep(where isKept: (UInt64) -> Bool) { origins = origins.filter { isKept($0.key) } }

    /// They are the end of a snapshot, which has no bytes for them if there are none.
    func encode(into writer: inout ByteWriter) {
        guard !origins.isEmpty else { return }
        writer.write(each: origins.keys.sorted()) { writer, rule in
            writer.write(rule)
            writer.write(origins[rule]!)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        guard reader.remaining > 0 else { return }
        for _ in 0..<(try reader.readCount(bytesEach: 20)) {
            let rule: UInt64 = try reader.read()
            origins[rule] = try reader.readOrigin()
        }
    }
}
