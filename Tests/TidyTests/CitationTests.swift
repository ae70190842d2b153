import Foundation
import TestSupport
import Testing

/// Comments and error messages cite the manual, so what they cite must exist.
@Suite struct CitationTests {
    /// The lines with this word, each joined with the next one, since a citation may continue there.
    private static func passages(with word: String) -> [(path: String, text: String)] {
        SourceFile.all.flatMap { file in
            file.lines.indices.filter { file.lines[$0].has(word) }.map {
                (file.path, file.lines[$0...].prefix(2).joined(separator: "\n"))
            }
        }
    }

    @Test func everyCitedSectionOfTheDesignExists() throws {
        let page = try Repository.text(of: "docs/internals/design.md")
        let sections = Set(page.split(separator: "\n").compactMap { $0.prefixMatch(of: #/## (\d+)\. /#)?.1 })
        var citations = 0
        for (path, text) in Self.passages(with: "design, section") {
            for match in text.matches(of: #/design, sections? (\d+)(?: (?:to|and) (\d+))?/#) {
                for section in [match.1, match.2].compactMap({ $0 }) {
                    citations += 1
                    #expect(sections.contains(section), "\(path) cites section \(section) of the design")
                }
            }
        }
        #expect(citations > 10, "the test has found too few citations to be looking in the right place")
    }

    @Test func everyCitedSectionOfTheProofExists() throws {
        let proof = try Repository.text(of: "docs/internals/proof.md")
        var citations = 0
        for (path, text) in Self.passages(with: "proof") {
            for match in text.matches(of: #/proof(?:\.md)?,[\s/]+"([^"]+)"/#) {
                let title = match.1.split { $0.isWhitespace || $0 == "/" }.joined(separator: " ")
                let isThere = proof.contains("# \(title)") || proof.contains("**\(title)")
                #expect(isThere, "\(path) cites '\(title)', which is not a section of the proof")
                citations += 1
            }
        }
        #expect(citations > 2, "the test has found too few citations to be looking in the right place")
    }

    @Test func everyCitedPageExists() {
        let pages = Self.passages(with: "docs/").flatMap { path, text in
            text.matches(of: #/docs/[\w/-]+\.md/#).map { (path: path, page: String($0.0)) }
        }
        #expect(pages.count > 10, "the test has found too few citations to be looking in the right place")
        for (path, page) in pages {
            #expect(FileManager.default.fileExists(atPath: Repository.file(page).path), "\(path) cites \(page)")
        }
    }
}
