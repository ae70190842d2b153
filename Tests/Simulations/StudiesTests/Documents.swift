import Foundation
import MillraceStudyTools
import TestSupport
import Testing

/// The files of `docs/internals/studies`, and checks that both studies need.
enum Documents {
    static let folder = Repository.file("docs/internals/studies")

    static func text(_ path: String) throws -> String {
        try String(contentsOf: folder.appending(path: path), encoding: .utf8)
    }

    static func table(_ name: String, small: Bool = false) throws -> StudyTable {
        let text = try text("data/\(small ? "small/" : "")\(name).csv")
        return try #require(StudyTable(name, csv: text), "\(name).csv is no table")
    }

    /// Checks that the stored small tables are equal to these.
    static func expectStored(_ tables: [StudyTable], by command: String) throws {
        for table in tables {
            #expect(
                try table == Documents.table(table.name, small: true),
                "\(table.name) has changed: run `\(command)` with and without --small, --out docs/internals/studies, and read what it says now"
            )
        }
    }

    /// Checks that a document has these tables, and that the stored plots are equal to these.
    static func expectShown(
        _ excerpts: [(name: String, markdown: String)], _ plots: [(name: String, chart: Chart)], in document: String
    ) throws {
        let text = try Documents.text(document)
        for excerpt in excerpts {
            #expect(text.contains("<!-- table: \(excerpt.name) -->"), "\(excerpt.name) is not in the document")
        }
        #expect(DocumentTables.fill(text, with: excerpts) == text)
        for plot in plots {
            #expect(try Documents.text("plots/\(plot.name).svg") == plot.chart.svg, "\(plot.name).svg is an older one")
            #expect(text.contains("plots/\(plot.name).svg"), "\(plot.name).svg is not shown")
        }
    }
}
