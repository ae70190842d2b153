import MillraceBasics
import Raft
import WriteAheadLog

extension SnapshotFile {
    /// The whole file, which the log writes in pieces.
    static func encode(_ snapshot: Snapshot, folder: UInt64) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(raw: header(of: snapshot, folder: folder) + snapshot.data)
        writer.write(CRC32C.checksum(writer.bytes))
        return writer.bytes
    }
}
