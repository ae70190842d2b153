import Foundation

/// The files of a folder and of the folders in it, sorted by name. Names that begin with a dot are left out.
struct RuleFolder {
    struct Item {
        /// Its path as the user knows it.
        var name: String
        /// Where to read it.
        var path: String

        /// Whether the name says YAML or JSON. Then the file must be valid.
        var isDeclared: Bool { [".yaml", ".yml", ".json"].contains(where: name.lowercased().hasSuffix) }

        /// Whether an editor or a package manager has left it behind.
        var isCopy: Bool {
            ["~", "#", ".bak", ".old", ".orig", ".rej", ".save", ".swp", ".tmp", ".dpkg-old", ".dpkg-dist", ".rpmnew"]
                .contains(where: name.lowercased().hasSuffix)
        }
    }

    /// The maximum number of files and folders.
    static let maximumItems: Int = 4_096
    /// The maximum number of levels. It also ends a circle of links.
    static let maximumDepth: Int = 8

    private(set) var items: [Item] = []
    private var count: Int = 0

    init(_ path: String) throws(RuleFileError) {
        try add(Item(name: path.hasSuffix("/") ? String(path.dropLast()) : path, path: path), depth: 0)
    }

    private mutating func add(_ folder: Item, depth: Int) throws(RuleFileError) {
        guard depth < RuleFolder.maximumDepth else {
            throw RuleFileError(file: folder.name, "more than \(RuleFolder.maximumDepth) levels of folders")
        }
        for (name, path) in try RuleFolder.entries(of: folder) {
            count += 1
            guard count <= RuleFolder.maximumItems else {
                throw RuleFileError(file: folder.name, "more than \(RuleFolder.maximumItems) files: join some")
            }
            let item = Item(name: "\(folder.name)/\(name)", path: path)
            switch FileKind(path) {
            case .folder: try add(item, depth: depth + 1)
            // A broken link is an error once it is read.
            case .file, .missing: items.append(item)
            // Nobody may ever write to a pipe.
            case .other: break
            }
        }
    }

    /// Kubernetes keeps the files of a ConfigMap behind the link `..data`, and replaces that link to change them all at
    /// once. It is followed only once, so the files are of one version.
    private static func entries(of folder: Item) throws(RuleFileError) -> [(name: String, path: String)] {
        var paths: [String: String] = try visible(in: folder)
        if FileKind(folder.path + "/..data") == .folder {
            let version: String = URL(filePath: folder.path + "/..data").resolvingSymlinksInPath().path
            paths = paths.filter {
                (try? FileManager.default.destinationOfSymbolicLink(atPath: $0.value))?.hasPrefix("..data/") != true
            }
            paths.merge(try visible(in: Item(name: folder.name, path: version))) { _, current in current }
        }
        return paths.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }

    private static func visible(in folder: Item) throws(RuleFileError) -> [String: String] {
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: folder.path) else {
            throw RuleFileError(unreadable: folder.name, code: FileKind(folder.path) == .missing ? ENOENT : EACCES)
        }
        return Dictionary(names.filter { !$0.hasPrefix(".") }.map { ($0, "\(folder.path)/\($0)") }) { first, _ in first
        }
    }
}
