import MillraceLimiterCore
import MillraceRuleFiles
import MillraceRunReports
import MillraceTerminalOutput

extension Comparison {
    /// The comparison as a self-contained HTML page with no scripts.
    package var html: String { ComparisonPage(self).html }
}

/// Puts the page together. It is well-formed XML, too.
struct ComparisonPage {
    let comparison: Comparison

    init(_ comparison: Comparison) { self.comparison = comparison }

    var html: String {
        """
        <!DOCTYPE html>
        <html lang="en">
        <head>
        <meta charset="utf-8"/>
        <meta name="viewport" content="width=device-width, initial-scale=1"/>
        <meta name="color-scheme" content="light dark"/>
        <meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; img-src data:"/>
        <title>Millrace: \(text(comparison.after.name))</title>
        <link rel="icon" href="data:,"/>
        <style>
        \(ComparisonPage.style)
        </style>
        </head>
        <body>
        <header>
        <h1>What if?</h1>
        <p class="quiet">\(text(comparison.recording.summary))</p>
        </header>
        <main>
        \(side("Before", comparison.before, \.before))
        \(side("After", comparison.after, \.after))
        \(table("Rules", "Rule", rules))
        \(keys)
        <section class="wide" aria-labelledby="h-remarks">
        <h2 id="h-remarks">Good to know</h2>
        <ul>
        \(comparison.remarks.map { "<li>\(text($0))</li>" }.joined(separator: "\n"))
        </ul>
        </section>
        </main>
        </body>
        </html>

        """
    }

    /// Escapes untrusted text for HTML, and shows invisible characters as code points.
    private func text(_ text: String) -> String { Markup.escaped(text.visible) }

    // MARK: One run

    private func side(_ title: String, _ side: Comparison.Side, _ run: KeyPath<Tallies, Tally>) -> String {
        let (all, id) = (comparison.all[keyPath: run], "h-\(title.lowercased())")
        var figures = [
            ("requests", Figures.grouped(Int64(all.requests))), ("refused", part(all.refused, all.requests)),
            ("without an answer", part(all.unanswered, all.requests)),
        ]
        if all.admittedAlone > 0 {
            figures.append(("admitted without the owner", part(all.admittedAlone, all.requests)))
        }
        let items = figures.map { "<li><span class=\"quiet\">\($0)</span><b>\($1)</b></li>" }.joined(separator: "\n")
        return """
            <section aria-labelledby="\(id)">
            <h2 id="\(id)">\(title): \(text(side.name))</h2>
            <ul class="figures">
            \(items)
            </ul>
            \(chart(title, side, run))
            <p class="quiet"><span class="swatch"></span>requests <span class="swatch bad"></span>not served</p>
            </section>
            """
    }

    private func part(_ count: Int, _ all: Int) -> String {
        let percent = 100 * Double(count) / Double(max(1, all))
        return
            "\(Figures.grouped(Int64(count))) <small>\(Figures.fixed(percent, count > 0 && percent < 10 ? 1 : 0)) %</small>"
    }

    /// The requests over time, and those that were refused or got no answer. Both runs have the same scale.
    private func chart(_ title: String, _ side: Comparison.Side, _ run: KeyPath<Tallies, Tally>) -> String {
        let steps = comparison.steps.map { $0[keyPath: run] }
        let top = Double(max(1, steps.map(\.requests).max() ?? 1))
        func line(_ name: String, _ count: (Tally) -> Int) -> String {
            let points = steps.enumerated().map { i, tally in
                let x = 600 * (Double(i) + 0.5) / Double(steps.count)
                return "\(Figures.coordinate(x)),\(Figures.coordinate(98 - 96 * Double(count(tally)) / top))"
            }
            return "<polyline class=\"\(name)\" points=\"\(points.joined(separator: " "))\"/>"
        }
        var band = ""
        if let incident = side.replay.incident {
            let scale = 600 / Double(max(1, comparison.recording.duration))
            band =
                "<rect class=\"incident\" x=\"\(Figures.coordinate(Double(incident.start) * scale))\" y=\"0\" height=\"100\" "
                + "width=\"\(Figures.coordinate(Double(incident.duration) * scale))\"/>"
        }
        return """
            <svg viewBox="0 0 600 100" preserveAspectRatio="none" role="img" \
            aria-label="\(title): requests over time, and those that were not served">\(band)\
            \(line("all", \.requests))\(line("bad") { $0.refused + $0.unanswered })</svg>
            """
    }

    // MARK: Tables

    private var rules: [(name: String, note: String, tallies: Tallies)] {
        comparison.rules.map { rule in
            let (old, new) = (comparison.before.limit(of: rule.name), comparison.after.limit(of: rule.name))
            return (rule.name, old == new ? old : "\(old) → \(new)", rule.tallies)
        }
    }

    private var keys: String {
        guard !comparison.keys.isEmpty else {
            return "<section class=\"wide\"><h2>Keys</h2><p>Nothing changes for any key.</p></section>"
        }
        let rows = comparison.keys.map { (name: $0.name, note: $0.rule, tallies: $0.tallies) }
        let count = comparison.changedKeys
        return table(
            count > rows.count
                ? "The \(rows.count) keys with the largest changes, of \(Figures.grouped(Int64(count)))"
                : "Keys that it changes",
            "Key", rows)
    }

    private func table(
        _ title: String, _ what: String, _ rows: [(name: String, note: String, tallies: Tallies)]
    ) -> String {
        let id = "h-\(what.lowercased())"
        let lines = rows.map { row in
            let (before, after) = (row.tallies.before, row.tallies.after)
            let numbers = [row.tallies.requests, before.refused, after.refused, before.unanswered, after.unanswered]
            let cells = numbers.enumerated().map { i, number in
                // The runs are compared in pairs of columns.
                let isWorse = i > 0 && i % 2 == 0 && number > numbers[i - 1]
                return "<td class=\"n\(isWorse ? " wrong" : "")\">\(Figures.grouped(Int64(number)))</td>"
            }
            return "<tr><th scope=\"row\"><bdi>\(text(row.name.isEmpty ? "(empty)" : row.name))</bdi></th>"
                + "\(cells.joined())<td>\(text(row.note))</td></tr>"
        }
        return """
            <section class="wide" aria-labelledby="\(id)">
            <h2 id="\(id)">\(title)</h2>
            <div class="scroll" tabindex="0" role="region" aria-labelledby="\(id)">
            <table>
            <thead><tr><th scope="col">\(what)</th>\
            <th scope="col" class="n">Requests</th><th scope="col" class="n">Refused before</th>\
            <th scope="col" class="n">Refused after</th><th scope="col" class="n">No answer before</th>\
            <th scope="col" class="n">No answer after</th><th scope="col">\(what == "Key" ? "Rule" : "Limit")</th></tr></thead>
            <tbody>
            \(lines.joined(separator: "\n"))
            </tbody>
            </table>
            </div>
            </section>
            """
    }
}

extension Comparison.Side {
    /// The limit of a rule in this run, formatted for display.
    fileprivate func limit(of name: String) -> String {
        guard let rule = replay.rules.first(where: { $0.name == name }) else { return "given by the caller" }
        let limit = "\(Figures.grouped(rule.limit.tokens)) per \(DurationText.render(rule.limit.period))"
        let rate: [String] = rule.limitsRate ? ["\(limit), burst \(Figures.grouped(rule.limit.burst))"] : []
        let plans: [String] = rule.plans.isEmpty ? [] : [Figures.count(rule.plans.count, "plan")]
        return (rate + rule.quotas.map { "quota \(QuotaText.render($0))" } + plans).joined(separator: ", ")
    }
}
