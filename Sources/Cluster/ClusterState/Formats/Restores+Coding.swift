import MillraceBasics
import MillraceLimiterCore

extension Restores {
    func encode(into writer: inout ByteWriter) {
        writer.write(each: all) { writer, restore in
            writer.write(restore.backupAt)
            writer.write(restore.at)
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        all = try reader.readEach(limit: Restores.maximumCount, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Restore in
            try Restore(backupAt: reader.read(), at: reader.read())
        }
    }
}
