import Foundation
import TestSupport
import Testing

/// The manual states each fact once and links to it, so its links must lead somewhere.
@Suite struct LinkTests {
    /// The lines of a page, without its blocks of code.
    private static func prose(of path: String) throws -> [Substring] {
        var isCode = false
        return try Repository.text(of: path).split(separator: "\n").filter { line in
            if line.drop(while: \.isWhitespace).hasPrefix("```") { isCode.toggle() }
            return !isCode
        }
    }

    private static func targets(in line: Substring) -> [Substring] {
        let links: [String] = line.components(separatedBy: "](")
        return links.dropFirst().map { $0.prefix { $0 != ")" } }
    }

    /// The names that GitHub gives the headings of a page.
    private static func anchors(in lines: [Substring]) -> Set<String> {
        let names = lines.filter { $0.hasPrefix("#") }.map { heading in
            heading.drop { $0 == "#" }.dropFirst().lowercased().replacing(" ", with: "-")
                .filter { $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" }
        }
        return Set(names)
    }

    @Test func everyLinkLeadsToAFileAndToOneOfItsHeadings() throws {
        let paths = try ["README.md"] + Repository.paths(in: "docs", endingWith: ".md")
        let pages = try paths.map { (file: Repository.file($0).standardizedFileURL, lines: try Self.prose(of: $0)) }
        let anchors = Dictionary(uniqueKeysWithValues: pages.map { ($0.file.path, Self.anchors(in: $0.lines)) })
        var links = 0
        for (file, lines) in pages {
            for target in lines.flatMap(Self.targets) where !target.has("://") {
                links += 1
                let parts = target.split(separator: "#", omittingEmptySubsequences: false)
                let folder = file.deletingLastPathComponent()
                let path = (parts[0].isEmpty ? file : folder.appending(path: parts[0])).standardizedFileURL.path
                let hasHeading = parts.count == 1 || anchors[path]?.contains(String(parts[1])) ?? true
                #expect(FileManager.default.fileExists(atPath: path) && hasHeading, "\(file.path) links to \(target)")
            }
        }
        #expect(links > 500, "the test has found too few links to be looking in the right place")
    }
}
