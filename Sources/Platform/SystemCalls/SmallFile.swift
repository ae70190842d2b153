/// Reads files that have a few kilobytes. Those of `/proc` do not tell their size beforehand.
package enum SmallFile {
    /// The maximum number of bytes that are read. The list of mounts is the largest of these files.
    static let maximumBytes: Int = 4 << 20

    /// A call of the C library has failed.
    package struct Failure: Error, CustomStringConvertible {
        package var code: CInt

        package init(code: CInt = errno) { self.code = code }

        package var description: String { String(cString: strerror(code)) }
    }

    /// The content of a file, up to ``maximumBytes``. A relative path starts at the open `folder`.
    package static func bytes(_ path: String, in folder: CInt = AT_FDCWD) throws(Failure) -> [UInt8] {
        // A named pipe must not block the caller.
        let file = openat(folder, path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        guard file >= 0 else { throw Failure() }
        defer { close(file) }
        var bytes: [UInt8] = []
        var piece = [UInt8](repeating: 0, count: 4_096)
        while bytes.count < maximumBytes {
            let count = read(file, &piece, min(piece.count, maximumBytes - bytes.count))
            guard count >= 0 else { throw Failure() }
            if count == 0 { break }
            bytes += piece[..<count]
        }
        return bytes
    }

    /// The content of a text file; nil if it cannot be read.
    package static func text(_ path: String) -> String? {
        (try? bytes(path)).map { String(decoding: $0, as: UTF8.self) }
    }
}
