import MillraceBasics
import Raft
import Testing
import WriteAheadLog

struct LogInspectionTests {
    /// A log of several segments with a snapshot.
    private func disk() throws -> MemoryDisk {
        let disk = MemoryDisk()
        var (store, _) = try openStore(disk)
        for index in LogIndex(1)...40 { try store.commit(entries: [entry(index)]) }
        try store.save(snapshot(10))
        try store.settle()
        try store.close()
        return disk
    }

    @Test("A good log is described, and nothing in the folder changes")
    func good() throws {
        let disk = try disk().killed()
        let before = disk.fileNames.map { disk[$0] }
        let inspection = try LogInspection(disk)
        #expect(inspection.identity == identity)
        #expect(inspection.damage == nil && inspection.wasClosed)
        #expect(inspection.state?.entries.last?.index == 40)
        #expect(inspection.files.count { $0.name.hasPrefix("snapshot-") } == 1)
        let segments = inspection.files.filter { $0.name.hasPrefix("segment-") }
        func count(_ kind: String) -> Int {
            segments.reduce(0) { sum, file in sum + (file.records.first { $0.kind == kind }?.count ?? 0) }
        }
        // Older segments may be gone, but no entry after the snapshot.
        #expect((30...40).contains(count("command")))
        #expect(count("segment start") == segments.count(where: { !$0.records.isEmpty }))
        #expect(count("snapshot") == 1 && count("clean end") == 1)
        #expect(inspection.description.contains("clean end: 1"))
        #expect(inspection.description.hasSuffix("good: the node can start with this log"))
        #expect(disk.fileNames.map { disk[$0] } == before)
    }

    @Test("A damaged log is said to be damaged, and where")
    func damaged() throws {
        let disk = try disk().killed()
        let name = try #require(disk.fileNames.first { $0.hasPrefix("segment-") })
        disk[name]![100] ^= 1
        let inspection = try LogInspection(disk)
        #expect(inspection.state == nil)
        #expect(inspection.damage?.file == name)
        // It begins in the first record of this file. The other files are still described.
        #expect(inspection.files.first { $0.name == name }?.records.isEmpty == true)
        #expect(inspection.files.contains { !$0.records.isEmpty })
        #expect(inspection.description.contains("DAMAGED: "))
    }

    @Test("A folder without a log is refused")
    func empty() {
        #expect(throws: WALError.self) { try LogInspection(MemoryDisk()) }
    }
}
