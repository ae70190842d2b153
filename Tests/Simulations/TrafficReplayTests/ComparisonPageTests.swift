import Foundation
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceTrafficReplay

#if canImport(FoundationXML)
    import FoundationXML
#endif

@Suite struct ComparisonPageTests {
    /// A key that would be a script in a page and a command in a terminal.
    static let key = "<script>alert(1)</script>\u{1B}[2J\u{202E}&\""

    private static func comparison() throws -> Comparison {
        let load = RecordedLoad(
            rules: [RecordedLoad.rule("api", 5, burst: 5)], parts: [.init(rule: "api", keys: 2, perSecond: 9)],
            seconds: 2)
        let recording = try load.recording()
        let escaped = String(decoding: try JSONEncoder().encode(["name": key]), as: UTF8.self).dropFirst()
        let text = "{\"key\":0,\(escaped)\n{\"key\":1,\"name\":\"\"}\n"
        let names = try KeyNames(Array(text.utf8), file: "n", of: recording)
        let old = try Replay(recording, names)
        let new = try Replay(recording, names, changes: [RecordedLoad.rule("api", 1, burst: 2)])
        func outcomes(_ isRefused: Bool) -> [Recording.Outcome] {
            recording.requests.map { isRefused && $0.key == 0 ? .refused : .allowed }
        }
        return Comparison(before: .init("old", old, outcomes(false)), after: .init("new & <b>", new, outcomes(true)))
    }

    @Test("Keys of strangers are only text, in the page and in the terminal")
    func keysAreText() throws {
        let comparison = try Self.comparison()
        let html = comparison.html
        #expect(!html.contains("<script") && !html.contains("\u{1B}") && !html.contains("\u{202E}"))
        #expect(html.contains("&lt;script&gt;alert(1)&lt;/script&gt;\\u{1b}[2J\\u{202e}&amp;&quot;"))
        #expect(html.contains("5 per 1s, burst 5 → 1 per 1s, burst 2"))
        #expect(!comparison.text.contains("\u{1B}") && comparison.text.contains("<script>alert(1)"))
        #expect(comparison.text.components(separatedBy: "\n").prefix(9).allSatisfy { $0.count <= 80 })
        #expect(comparison.changedKeys == 1 && comparison.keys.map(\.number) == [0])
        let parser = XMLParser(data: Data(html.utf8))
        #expect(parser.parse(), "\(String(describing: parser.parserError)) in line \(parser.lineNumber)")
    }

    @Test("It has the colours of the page that nodes serve, and loads nothing")
    func looksLikeTheOtherPage() throws {
        let other = try Repository.text(of: "Sources/Frontends/HTTPFrontend/Page/page.css")
        func colours(_ text: String) -> [Substring] { text.matches(of: #/--[a-z]+: #[0-9a-f]{6}/#).map(\.output) }
        let own = colours(ComparisonPage.style)
        #expect(!own.isEmpty && Set(own).isSubset(of: colours(other)))
        #expect(!(try Self.comparison().html).contains("http:") && !ComparisonPage.style.contains("url("))
    }
}
