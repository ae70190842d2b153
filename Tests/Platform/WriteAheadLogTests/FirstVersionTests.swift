import MillraceBasics
import Raft
import Testing
import WriteAheadLog

/// A data folder that a node has written with the first version of the format, before disks had numbers.
@Suite struct FirstVersionTests {
    private static let identityFile = """
        millrace data folder, version 1
        node: 1
        cluster: 1=127.0.0.1:41101,2=127.0.0.1:41102,3=127.0.0.1:41103
        folder: 7387b4a708e7c645
        checksum: 747b6609

        """
    private static let segment = """
        4d57414c340000000100000000000000000000000000000000000000000000000000000001000000ecc86b2d682ace66
        010000000000000001000000000000000000000000000000000000000000000001000000000000000000000000000000
        00000000000000004d57414c0000000005000000682ace66000000000000000000000000000000006800000001000000
        00000000e76583c64d57414c0400000002000000e76583c6000000000000000001000000000000006800000001000000
        e3356c572cb98ff403000000000000004d57414c00000000050000002cb98ff400000000000000000000000000000000
        d0000000010000000000000097aafbe44d57414c000000000301000097aafbe401000000000000000100000000000000
        d00000000100000000000000a9d78c2d4d57414c0000000005000000a9d78c2d00000000000000000000000000000000
        300100000100000000000000949e84704d57414c0400000002000000949e847001000000000000000100000000000000
        3001000001000000e3356c5757fa00a903000000000000004d57414c4a0000000300000057fa00a90200000000000000
        01000000000000003001000001000000292aa423c487d50704018cc8a33ac044630078015a45ad73cff12c9727a447ff
        379920a10700000000008017b42c0000000000e40b540200000080b2e60e000000000a00000000000000000001000000
        0100000000000000
        """

    private static let identity = DataIdentity(
        node: 1, cluster: "1=127.0.0.1:41101,2=127.0.0.1:41102,3=127.0.0.1:41103")
    private static let options = LogOptions(segmentBytes: 1_024, stepBytes: 512)

    private static func folder() -> MemoryDisk {
        let digits = Array(segment.utf8.filter { $0 != UInt8(ascii: "\n") })
        let bytes = stride(from: 0, to: digits.count, by: 2).map {
            UInt8(String(decoding: digits[$0..<$0 + 2], as: UTF8.self), radix: 16)!
        }
        let disk = MemoryDisk()
        disk["identity"] = Array(identityFile.utf8)
        disk["segment-00000001"] = bytes + [UInt8](repeating: 0, count: options.segmentBytes - bytes.count)
        return disk
    }

    private static func open(_ disk: MemoryDisk) throws(WALError) -> (store: LogStore, restored: PersistedState) {
        try LogStore.open(disk: disk, identity: identity, newFolderID: 1, options: options)
    }

    @Test func aFolderOfTheFirstVersionIsReadAndWrittenOn() throws {
        let disk = Self.folder()
        var (store, restored) = try Self.open(disk)
        #expect(restored.hardState == HardState(term: 1, vote: NodeID(3), commit: 1, disk: 0))
        #expect(restored.entries.map(\.index) == [1, 2] && restored.entries.map(\.payload.count) == [0, 74])

        let state = HardState(term: 2, vote: NodeID(1), commit: 2, disk: 77)
        try store.commit(hardState: state)
        for index in LogIndex(3)...40 {
            try store.commit(entries: [entry(index, term: 2)])
            try store.settle()
        }
        #expect(store.segmentCount > 2)
        let later = try Self.open(disk.killed()).restored
        #expect(later.hardState == state)
        #expect(later.entries == restored.entries + (3...40).map { entry($0, term: 2) })
    }

    @Test func aSnapshotOfTheFirstVersionIsRead() throws {
        var writer = ByteWriter()
        writer.write(raw: "MSNP".utf8)
        writer.write(UInt32(1))
        for number: UInt64 in [9, 8, 1] { writer.write(number) }
        writer.write(each: [1, 2, 3] as [UInt32]) { $0.write($1) }
        writer.write(UInt64(2))
        writer.write(raw: [7, 8])
        writer.write(CRC32C.checksum(writer.bytes))
        let snapshot = try SnapshotFile.decode(writer.bytes, mark: SnapshotMark(index: 8, term: 1), folder: 9)
        let members = Membership(voters: [NodeID(1), NodeID(2), NodeID(3)])
        #expect(snapshot == Snapshot(index: 8, term: 1, members: members, data: [7, 8]))
    }
}
