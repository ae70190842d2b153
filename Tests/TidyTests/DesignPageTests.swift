import Foundation
import Testing

/// Comments cite `docs/design.md`, so what they cite must exist.
@Suite struct DesignPageTests {
    static let page = RingTests.root.appending(path: "docs/design.md")

    /// The sources of everything that ships, with their paths from the top.
    static func sources() throws -> [(path: String, text: String)] {
        var found: [(String, String)] = []
        for folder in ["Sources", "Simulations", "Tests"] {
            let top = RingTests.root.appending(path: folder)
            for file in try FileManager.default.subpathsOfDirectory(atPath: top.path) where file.hasSuffix(".swift") {
                found.append(("\(folder)/\(file)", try String(contentsOf: top.appending(path: file), encoding: .utf8)))
            }
        }
        return found
    }

    @Test func everyCitedSectionExists() throws {
        let page = try String(contentsOf: Self.page, encoding: .utf8)
        let sections = Set(page.matches(of: #/(?m)^## (\d+)\. /#).map { String($0.1) })
        var citations = 0
        for (path, text) in try Self.sources() {
            for match in text.matches(of: #/design, sections? (\d+)(?: (?:to|and) (\d+))?/#) {
                for section in [match.1, match.2].compactMap({ $0 }) {
                    citations += 1
                    #expect(sections.contains(String(section)), "\(path) cites section \(section) of docs/design.md")
                }
            }
        }
        #expect(citations > 10, "the test has found too few citations to be looking in the right place")
    }

    @Test func everyCitedSectionOfTheProofExists() throws {
        let proof = try String(contentsOf: RingTests.root.appending(path: "docs/proof.md"), encoding: .utf8)
        var citations = 0
        for (path, text) in try Self.sources() where text.contains("proof") {
            // A citation may continue on the next line of its comment.
            for match in text.matches(of: #/proof(?:\.md)?,[\s/]+"([^"]+)"/#) {
                let title = match.1.split { $0.isWhitespace || $0 == "/" }.joined(separator: " ")
                let isThere = proof.contains("# \(title)") || proof.contains("**\(title)")
                #expect(isThere, "\(path) cites '\(title)', which is not a section of docs/proof.md")
                citations += 1
            }
        }
        #expect(citations > 2, "the test has found too few citations to be looking in the right place")
    }

    @Test func everyCitedPageExists() throws {
        let docs = RingTests.root.appending(path: "docs")
        for (path, text) in try Self.sources() {
            for match in text.matches(of: #/docs/([\w/-]+\.md)/#) {
                let isThere = FileManager.default.fileExists(atPath: docs.appending(path: String(match.1)).path)
                #expect(isThere, "\(path) cites \(match.0), which does not exist")
            }
        }
    }

    /// The types that the glossary names are declared somewhere in the product.
    @Test func everyTypeOfTheGlossaryExists() throws {
        let page = try String(contentsOf: Self.page, encoding: .utf8)
        let glossary = try #require(page.firstMatch(of: #/(?s)## Glossary(.*?)\n## /#)).1
        var declared: Set<Substring> = []
        for (path, text) in try Self.sources() where path.hasPrefix("Sources/") {
            for line in text.split(separator: "\n") {
                let words = line.split { !$0.isLetter && !$0.isNumber }
                guard let keyword = words.firstIndex(where: { ["struct", "enum", "class", "typealias"].contains($0) })
                else {
                    continue
                }
                declared.formUnion(words[keyword...].dropFirst().prefix(1))
            }
        }
        var types = 0
        for row in glossary.split(separator: "\n") where row.hasPrefix("|") {
            guard let names = row.split(separator: "|").last else { continue }
            for name in names.matches(of: #/`([A-Z]\w+)/#) where name.1 != "UInt64" {
                types += 1
                #expect(declared.contains(name.1), "the glossary names \(name.1), which does not exist")
            }
        }
        #expect(types > 10, "the test has found too few types to be looking in the right place")
    }

    @Test func everyFunctionOnThePathsExists() throws {
        let page = try String(contentsOf: Self.page, encoding: .utf8)
        let paths = try #require(page.split(separator: "\n## ").first { $0.contains("paths through the code") })
        let sources = try Self.sources().filter { $0.path.hasPrefix("Sources/") }
        let functions = paths.matches(of: #/`([A-Z]\w+)\.([a-z]\w+)`/#)
        for function in functions {
            // A type's functions are in its own file, or in those of its extensions.
            let isThere = sources.contains { path, text in
                path.split(separator: "/").last!.hasPrefix(function.1) && text.contains("func \(function.2)")
            }
            #expect(isThere, "docs/design.md names \(function.0), which does not exist")
        }
        #expect(functions.count > 20, "the test has found too few functions to be looking in the right place")
    }
}
