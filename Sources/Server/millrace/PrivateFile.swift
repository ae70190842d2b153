import Foundation
import MillraceServer

/// Writes new files. Nobody else can read a private one at any moment.
enum PrivateFile {
    static func write(
        _ name: String, isPrivate: Bool, _ content: ((String) throws -> Void) throws -> Void
    ) throws {
        let handle: FileHandle = try open(name, isPrivate: isPrivate, shownAs: name)
        do {
            try content { try handle.write(contentsOf: Data($0.utf8)) }
            try handle.close()
        } catch { throw StartFailure(.failed, "cannot write '\(name)' (\(error.localizedDescription))") }
    }

    /// Creates a file, which must not exist. An error calls it `shown`.
    static func open(_ name: String, isPrivate: Bool, shownAs shown: String) throws(StartFailure) -> FileHandle {
        let descriptor: CInt = Foundation.open(name, O_WRONLY | O_CREAT | O_EXCL, isPrivate ? 0o600 : 0o644)
        guard descriptor >= 0 else {
            throw StartFailure(
                .failed, "cannot write '\(shown)' (\(String(cString: strerror(errno)))): name a new file")
        }
        return FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    }
}
