import Foundation
import MillraceBasics
import MillraceClusterState
import MillraceServer
import MillraceSystemCalls

/// A new file for a backup, which only its owner can read. It gets its name only once it is whole and on the disk.
final class BackupFile {
    private let name: String
    private let unfinishedName: String
    private let handle: FileHandle
    private var check: Backup.Check = Backup.Check()
    private(set) var bytes: Int = 0

    /// A node may share the disk. One sync of a whole large backup would hold up its log for seconds.
    private static let bytesPerSync: Int = 2 << 20

    /// Throws if there is a file with this name.
    init(_ name: String) throws(StartFailure) {
        try BackupFile.checkIsNew(name)
        self.name = name
        unfinishedName = "\(name).\(UInt32.random(in: 0 ... .max)).unfinished"
        handle = try PrivateFile.open(unfinishedName, isPrivate: true, shownAs: name)
    }

    deinit { unlink(unfinishedName) }

    func append(_ part: [UInt8]) throws(StartFailure) {
        check.add(part)
        let syncs: Int = bytes / BackupFile.bytesPerSync
        bytes += part.count
        try writing {
            try handle.write(contentsOf: part)
            if bytes / BackupFile.bytesPerSync > syncs { try handle.synchronize() }
        }
    }

    /// Throws unless the parts are a whole backup.
    func finish() throws(StartFailure) {
        do { try check.finish() } catch { throw StartFailure(.failed, "\(error). Nothing was saved") }
        try writing {
            guard DiskCalls.sync(handle.fileDescriptor) == 0 else { throw POSIXError(.init(rawValue: errno) ?? .EIO) }
        }
        try BackupFile.checkIsNew(name)
        try writing {
            guard rename(unfinishedName, name) == 0 else { throw POSIXError(.init(rawValue: errno) ?? .EIO) }
        }
        // A folder that may only be written cannot be synced. Its file system then saves the name within seconds.
        let folder: CInt = open(URL(filePath: name).deletingLastPathComponent().path, O_RDONLY)
        guard folder >= 0 else { return }
        _ = DiskCalls.sync(folder)
        close(folder)
    }

    private func writing(_ body: () throws -> Void) throws(StartFailure) {
        do { try body() } catch {
            throw StartFailure(.failed, "cannot write '\(name)' (\(error.localizedDescription))")
        }
    }

    private static func checkIsNew(_ name: String) throws(StartFailure) {
        guard (try? FileManager.default.attributesOfItem(atPath: name)) != nil else { return }
        throw StartFailure(.failed, "cannot write '\(name)' (File exists): name a new file")
    }
}
