import Foundation
import MillraceServer
import MillraceSystemCalls

/// A new file for a backup, which only its owner can read. It gets its name only once it is whole and on the disk.
final class BackupFile {
    let name: String
    private let unfinishedName: String
    private let handle: FileHandle

    /// Throws if there is a file with this name.
    init(_ name: String) throws(StartFailure) {
        try BackupFile.checkIsNew(name)
        self.name = name
        unfinishedName = "\(name).\(UInt32.random(in: 0 ... .max)).unfinished"
        handle = try PrivateFile.open(unfinishedName, isPrivate: true, shownAs: name)
    }

    deinit { unlink(unfinishedName) }

    func append(_ piece: Data) throws(StartFailure) { try writing { try handle.write(contentsOf: piece) } }

    func sync() throws(StartFailure) {
        try writing {
            guard DiskCalls.sync(handle.fileDescriptor) == 0 else { throw POSIXError(.init(rawValue: errno) ?? .EIO) }
        }
    }

    /// Gives the file its name.
    func finish() throws(StartFailure) {
        try sync()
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
