import MillraceBasics
import Raft

/// Writes a snapshot to its file piece by piece, so that log writes do not have to wait for all of it.
struct SnapshotSaving: Sendable {
    let mark: SnapshotMark
    /// Whether the log can do without it, if the disk is full.
    var isOptional: Bool = false
    private let header: [UInt8]
    private let data: [UInt8]
    private var written = 0
    /// Of the header and the data, as far as they are written.
    private var checksum: UInt32 = 0

    init(_ snapshot: Snapshot, folder: UInt64) {
        mark = SnapshotMark(snapshot)
        (header, data) = (SnapshotFile.header(of: snapshot, folder: folder), snapshot.data)
    }

    private var unfinished: String { FileName.snapshot(mark) + FileName.unfinishedSuffix }

    /// Writes the next piece. Returns true once the file is complete and durable.
    mutating func step(on disk: any Disk, stepBytes: Int) throws(DiskError) -> Bool {
        let size: Int = header.count + data.count + MemoryLayout<UInt32>.size
        let end = min(written + stepBytes, size)
        // The part of the piece that lies in these bytes, which begin at `offset` in the file.
        func part(of bytes: [UInt8], at offset: Int) -> ArraySlice<UInt8> {
            bytes[(written - offset..<end - offset).clamped(to: bytes.indices)]
        }
        var piece: [UInt8] = Array(part(of: header, at: 0))
        piece += part(of: data, at: header.count)
        let sum: UInt32 = CRC32C.checksum(piece, continuing: checksum)
        piece += part(of: withUnsafeBytes(of: sum.littleEndian, Array.init), at: header.count + data.count)
        checksum = sum
        try disk.write(piece, to: unfinished, at: written)
        try disk.sync(unfinished)
        written = end
        guard written == size else { return false }
        try disk.replace(FileName.snapshot(mark), with: unfinished)
        disk.release(FileName.snapshot(mark))
        return true
    }

    /// Stops and removes the unfinished file.
    func cancel(on disk: any Disk) throws(DiskError) {
        try disk.remove(unfinished)
    }
}
