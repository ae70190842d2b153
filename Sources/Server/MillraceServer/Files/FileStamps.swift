import Foundation
import MillraceSystemCalls

/// What the system says about some files and folders, and about what is in them. It changes whenever one of them does,
/// and is much cheaper than reading them.
struct FileStamps: Equatable, Sendable {
    private var stamps: [String: [Int64]] = [:]

    /// The maximum number of files and of levels. Both are more than rules may have.
    private static let maximumFiles: Int = 8_192
    private static let maximumDepth: Int = 10

    /// Looks at the files, following links. Blocks.
    init(_ paths: [String]) {
        for path in paths { add(path, depth: 0) }
    }

    private mutating func add(_ path: String, depth: Int) {
        var file: stat = stat()
        guard stamps.count < Self.maximumFiles, depth < Self.maximumDepth, stat(path, &file) == 0 else { return }
        guard file.st_mode & S_IFMT == S_IFDIR else {
            let changed: timespec = DiskCalls.changeTime(of: file)
            stamps[path] = [
                Int64(truncatingIfNeeded: file.st_ino), Int64(file.st_size), Int64(changed.tv_sec),
                Int64(changed.tv_nsec),
            ]
            return
        }
        // A folder's own times change with an editor's hidden files, too.
        stamps[path] = [Int64(file.st_mode)]
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []
        for name in names.sorted() where !name.hasPrefix(".") || name == "..data" {
            add(path + "/" + name, depth: depth + 1)
        }
    }
}
