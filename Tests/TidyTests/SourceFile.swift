import Glibc
import TestSupport

/// A Swift file of this repository. Each is read once, for all tests.
struct SourceFile {
    let path: String
    let lines: [Substring]

    static let all: [SourceFile] = try! ["Sources", "Simulations", "Tests"].flatMap { try Repository.paths(in: $0) }
        .map { path in
            let lines = try Repository.text(of: path).utf8.split(separator: 10, omittingEmptySubsequences: false)
            return SourceFile(path: path, lines: lines.map(Substring.init))
        }

    /// The files in `Sources/GROUP/TARGET`, without the tutorial's steps.
    static let ofProduct = all.filter { $0.path.hasPrefix("Sources/") && !$0.path.contains(".docc/") }

    var group: Substring { path.split(separator: "/")[1] }
    var target: Substring { path.split(separator: "/")[2] }

    /// The modules that it imports. Ours have the name of their folder here, as in `target`.
    var imports: [Substring] { modules.map { Self.folders[$0] ?? $0 } }

    /// The folder of each module that has a prefix.
    private static let folders: [Substring: Substring] = Dictionary(
        ofProduct.map { ("Millrace" + $0.target, $0.target) }, uniquingKeysWith: { first, _ in first })

    private var modules: [Substring] {
        lines.lazy.filter { $0.has("import ") && !$0.isComment }.compactMap { line in
            let words = line.split(separator: " ")
            guard let at = words.prefix(3).firstIndex(of: "import"), at + 1 < words.count else { return nil }
            return words[at + 1].split(separator: ".")[0]
        }
    }
}

extension Substring {
    var isComment: Bool { utf8.drop { $0 == 32 }.starts(with: "//".utf8) }

    /// The same as `contains`, by bytes. That is fast enough for all sources in a debug build.
    func has(_ word: String) -> Bool { withCString { strstr($0, word) != nil } }
}
