import MillraceBasics
import MillraceLimiterCore

extension MoveOrigins {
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
            add(try reader.readOrigin(), of: rule)
        }
    }
}
