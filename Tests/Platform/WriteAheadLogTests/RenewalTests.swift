import Raft
import Testing
import WriteAheadLog

/// A log that hardly grows still lets go of its old entries and snapshots.
@Suite struct RenewalTests {
    private static let options = LogOptions(segmentBytes: 4_096, stepBytes: 1_000)
    private static let name = Array("erika".utf8)

    private func hasName(_ disk: MemoryDisk) -> Bool {
        disk.fileNames.contains { disk[$0]!.firstRange(of: Self.name) != nil }
    }

    @Test(arguments: [false, true])
    func threeRenewalsLeaveNothingEarlier(restarts: Bool) throws {
        var disk = MemoryDisk()
        var (store, _) = try openStore(disk, options: Self.options)
        try store.commit(entries: [Entry(index: 1, term: 1, payload: Self.name), entry(2)])
        var named = snapshot(1)
        named.data = Self.name
        try store.save(named)
        try store.settle()
        #expect(store.span == FolderSpan(oldest: 1, snapshot: 1))
        for index in LogIndex(2)...4 {
            #expect(hasName(disk))
            // The log is always ahead of its snapshot.
            try store.commit(entries: [entry(index + 1)])
            try store.renew(with: snapshot(index))
            #expect(store.span == nil)
            try store.settle()
            guard restarts else { continue }
            disk = disk.crashed(losing: .everything)
            store = try openStore(disk, options: Self.options).store
        }
        #expect(!hasName(disk) && store.span == FolderSpan(oldest: 3, snapshot: 4))
        let restored = try openStore(disk.killed(), options: Self.options).restored
        #expect(restored.snapshot == snapshot(4) && restored.entries == [entry(5)])
    }

    @Test func aFullDiskOnlySkipsARenewal() throws {
        let disk = MemoryDisk()
        var (store, _) = try openStore(disk, options: Self.options)
        disk.with { $0.capacity = 4_096 + 1_500 }
        try store.commit(entries: entries(1...2))
        try store.renew(with: snapshot(2, bytes: 3_000))
        try store.settle()
        try store.commit(entries: entries(3...3))
        #expect(disk.fileNames.count == 2 && store.span == FolderSpan(oldest: 1, snapshot: 0))
        #expect(try openStore(disk.killed(), options: Self.options).restored.entries == entries(1...3))
    }
}
