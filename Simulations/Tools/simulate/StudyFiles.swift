import ArgumentParser
import Foundation
import MillraceStudyTools
import MillraceTerminalOutput

/// The options of both studies.
struct StudyChoice: ParsableArguments {
    @Option(help: "The seed. It decides every figure.")
    var seed: UInt64 = 1

    @Flag(help: "The small version, which the tests run: seconds instead of minutes.")
    var small = false

    @Option(
        help: """
            Write the tables (data/*.csv), the plots (plots/*.svg) and the tables of the document under this folder, as in docs/internals/studies. \
            The small version writes data/small/*.csv only.
            """)
    var out: String?

    @Flag(help: "Only redraw the plots and the document's tables, from the tables under --out.")
    var redraw = false

    func validate() throws {
        if redraw, out == nil || small {
            throw ValidationError(
                "--redraw needs the full tables under --out: name their folder, and omit --small")
        }
    }

    /// The tables of a study: with `--redraw` those under `out`, otherwise new ones from `run`.
    func tables(_ names: [String], run: () -> [StudyTable]) throws -> [StudyTable] {
        guard redraw, let out else { return run() }
        return try names.map { name in
            let file = URL(filePath: out).appending(path: "data/\(name).csv")
            guard let text = try? String(contentsOf: file, encoding: .utf8), let table = StudyTable(name, csv: text)
            else {
                throw stop("\(file.path) is not a table of this study: run it without --redraw", code: 78)
            }
            return table
        }
    }

    private static let command = CommandProgress("study")
    /// Reports progress, since the study takes minutes.
    static let progress: @Sendable (String) -> Void = { command.begin($0) }

    /// Prints the tables, and writes the files that the options ask for.
    func publish(
        _ tables: [StudyTable], plots: [(name: String, chart: Chart)], excerpts: [(name: String, markdown: String)],
        document: String
    ) throws {
        StudyChoice.command.end()
        for table in tables {
            say("## \(table.name) (seed \(seed)\(small ? ", small" : ""))\n")
            say(table.markdown())
        }
        guard let out else { return }
        let folder = URL(filePath: out)
        let data = folder.appending(path: small ? "data/small" : "data")
        for table in tables { try write(table.csv, to: data.appending(path: "\(table.name).csv")) }
        guard !small else { return }
        for plot in plots { try write(plot.chart.svg, to: folder.appending(path: "plots/\(plot.name).svg")) }
        let page = folder.appending(path: document)
        if let text = try? String(contentsOf: page, encoding: .utf8) {
            try write(DocumentTables.fill(text, with: excerpts), to: page)
        }
    }

    private func write(_ text: String, to file: URL) throws {
        do {
            try FileManager.default.createDirectory(
                at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
            try Data(text.utf8).write(to: file)
        } catch {
            throw stop(
                "cannot write \(file.path): \(error.localizedDescription); name another folder with --out", code: 78)
        }
        StudyChoice.command.warn("wrote \(file.path)")
    }
}
