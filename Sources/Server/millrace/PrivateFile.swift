import Foundation
import MillraceServer

/// Writes new files. Nobody else can read a private one at any moment.
enum PrivateFile {
    static func write(
        _ name: String, isPrivate: Bool, _ content: ((String) throws -> Void) throws -> Void
    ) throws {
        try create(name, isPrivate: isPrivate) { file in try content { try file.write(contentsOf: Data($0.utf8)) } }
    }

    /// Writes a private file, and waits until it is on the disk.
    static func write(_ data: Data, to name: String) throws {
        try create(name, isPrivate: true) { file in
            try file.write(contentsOf: data)
            try file.synchronize()
        }
    }

    private static func create(_ name: String, isPrivate: Bool, _ fill: (FileHandle) throws -> Void) throws {
        let descriptor = open(name, O_WRONLY | O_CREAT | O_EXCL, isPrivate ? 0o600 : 0o644)
        guard descriptor >= 0 else {
            throw StartFailure(.failed, "cannot write '\(name)' (\(String(cString: strerror(errno)))): name a new file")
        }
        let handle = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        do {
            try fill(handle)
            try handle.close()
        } catch { throw StartFailure(.failed, "cannot write '\(name)' (\(error.localizedDescription))") }
    }
}
