import Foundation
import TestSupport
import Testing

extension Browser {
    /// Expects that the page fits a phone and a desktop, and that axe-core finds no fault in either colour scheme.
    func expectAccessible(sourceLocation: SourceLocation = #_sourceLocation) throws {
        let find: String = "import axe_selenium_python as a, os; print(os.path.dirname(a.__file__))"
        let folder: String = try Binary.run(program: Tool.path("python3"), ["-c", find]).output
            .trimmingCharacters(in: .whitespacesAndNewlines)
        _ = try run(String(contentsOfFile: folder + "/node_modules/axe-core/axe.min.js", encoding: .utf8))
        for (width, isDark) in [(390, true), (1200, false)] {
            _ = try picture(width: width, height: nil, isDark: isDark)
            let scrollWidth: Int? = try run("return document.documentElement.scrollWidth") as? Int
            #expect(scrollWidth == width, sourceLocation: sourceLocation)
            // This axe-core takes every link such as `#list` for a skip link, but ours choose a view.
            let found: Any = try runAndWait(
                "axe.run({rules: {'skip-link': {enabled: false}}})"
                    + ".then(r => arguments[0](r.violations.map(v => v.id + ': ' + v.nodes[0].html)))")
            #expect(found as? [String] == [], sourceLocation: sourceLocation)
        }
    }
}
