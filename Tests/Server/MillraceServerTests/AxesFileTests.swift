import Foundation
import Logging
import MillraceClusterState
import MillraceLimiterCore
import Testing

@testable import MillraceNodeRuntime
@testable import MillraceServer

final class AxesFileTests {
    private let folder: URL = FileManager.default.temporaryDirectory.appending(path: "millrace-axes-\(UUID())")
    private let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    init() throws { try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true) }

    deinit { try? FileManager.default.removeItem(at: folder) }

    private func axes(_ wall: Int64) -> SavedAxes {
        SavedAxes(cluster: 7, time: MachineTime(boot: 1, clock: ClockTime(ns: 2), wall: wall), stamps: [])
    }

    @Test func theNextProcessReadsTheNewestAxes() throws {
        let file = AxesFile(folder: folder.path, logger: logger)
        #expect(file.read() == nil)
        for wall: Int64 in 1...100 { file.save(axes(wall).encoded) }
        file.flush()
        #expect(AxesFile(folder: folder.path, logger: logger).read() == axes(100))
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == [AxesFile.name])
    }

    @Test func aDamagedFileIsLikeNone() throws {
        let file = AxesFile(folder: folder.path, logger: logger)
        let bytes: [UInt8] = axes(1).encoded
        let flipped: [[UInt8]] = bytes.indices.map { i in bytes.indices.map { bytes[$0] ^ ($0 == i ? 1 : 0) } }
        for damaged in flipped + bytes.indices.map({ Array(bytes[..<$0]) }) + [bytes + [0]] {
            try Data(damaged).write(to: folder.appending(path: AxesFile.name))
            #expect(file.read() == nil)
        }
    }

    @Test func aWriteThatFailsKeepsTheOldAxes() throws {
        let file = AxesFile(folder: folder.path, logger: logger)
        func store(_ wall: Int64) -> SavedAxes? {
            file.save(axes(wall).encoded)
            file.flush()
            return file.read()
        }
        #expect(store(1) == axes(1))
        let obstacle: URL = folder.appending(path: "axes.unfinished")
        try FileManager.default.createDirectory(at: obstacle, withIntermediateDirectories: false)
        #expect(store(2) == axes(1) && file.hasFailed)
        try FileManager.default.removeItem(at: obstacle)
        #expect(store(3) == axes(3) && !file.hasFailed)
    }

    @Test func theFileFollowsAFolderThatIsMoved() throws {
        let (old, new) = (folder.appending(path: "old"), folder.appending(path: "new"))
        try FileManager.default.createDirectory(at: old, withIntermediateDirectories: false)
        let file = AxesFile(folder: old.path, logger: logger)
        try FileManager.default.moveItem(at: old, to: new)
        file.save(axes(1).encoded)
        file.flush()
        #expect(AxesFile(folder: new.path, logger: logger).read() == axes(1))
    }
}
