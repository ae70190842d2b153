import Foundation
import TestSupport
import Testing

/// Every line of Swift in the client's documentation is also in a compiled file.
@Suite struct DocumentationTests {
    private static let libraries = ["MillraceClient", "MillraceThrottled", "MillraceOutgoing", "MillraceHummingbird"]

    /// A line as it is compared: without white space and comments.
    private static func bare(_ line: some StringProtocol) -> String {
        var code = String(line)
        if let comment = code.firstMatch(of: /(^|\s)\/\/(\s|$)/) { code = String(code[..<comment.range.lowerBound]) }
        return code.filter { !$0.isWhitespace }
    }

    private static func compiled() throws -> String {
        var text = ""
        for library in libraries { text += try Repository.text(of: "Tests/Client/\(library)Tests/SnippetTests.swift") }
        return text.split(separator: "\n").map(bare).joined()
    }

    @Test func eachSnippetIsCompiled() throws {
        let compiled = try Self.compiled()
        var pages = ["docs/guides/client.md"]
        for library in Self.libraries {
            let files = try Repository.paths(in: "Sources/Client/\(library)", endingWith: "")
            // The steps of the tutorial are compiled in a package of their own.
            pages += files.filter { $0.hasSuffix(".md") || $0.hasSuffix(".swift") && !$0.contains("Resources/") }
        }
        var lines = 0
        for page in pages {
            let text = try Repository.text(of: page).replacing(/(?m)^ *\/\/\/ ?/, with: "")
            // `PackageByURLTests` tries the lines of a manifest.
            for snippet in text.matches(of: /(?s)```swift\n(.*?)```/) where !snippet.1.contains(".package(") {
                for line in snippet.1.split(separator: "\n") where !Self.bare(line).isEmpty {
                    lines += 1
                    #expect(compiled.contains(Self.bare(line)), "\(page) shows a line that no SnippetTests.swift has")
                }
            }
        }
        #expect(lines > 80, "the test has found too few snippets to be looking in the right place")
    }

    /// The calls in the tables of docs/guides/client.md.
    @Test func eachCallOfTheTablesIsCompiled() throws {
        let compiled = try Self.compiled()
        let calls = try Repository.text(of: "docs/guides/client.md").matches(
            of: /(?m)^\| `((?:try |client\.)[^`…]*)` \|/
        ).map(\.1)
        #expect(calls.count >= 7)
        for call in calls { #expect(compiled.contains(Self.bare(call)), "no SnippetTests.swift has this call") }
    }
}
