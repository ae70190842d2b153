import MillraceBasics
import MillraceLimiterCore

extension Restores {
    func encode(into writer: inout ByteWriter, format: Format) {
        writer.write(each: all) { writer, restore in
            writer.write(restore.backupAt)
            writer.write(restore.at)
        }
        if format >= .audit { writer.write(each: closedRules.sorted()) { $0.write($1) } }
    }

    mutating func read(from reader: inout ByteReader, format: Format) throws(DecodingFailure) {
        all = try reader.readEach(limit: Restores.maximumCount, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Restore in
            try Restore(backupAt: reader.read(), at: reader.read())
        }
        guard format >= .audit else { return }
        for _ in 0..<(try reader.readCount(limit: RuleDirectory.maximumRules, bytesEach: 4)) {
            closedRules.insert(try reader.readString(limit: Rule.maximumNameLength))
        }
    }
}
