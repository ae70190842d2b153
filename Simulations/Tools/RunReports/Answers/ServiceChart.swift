/// The top of a scenario's picture: its calls and their waits, by the time at which the calls were made.
extension Drawing {
    private static let panel: Double = 84
    /// The scale of waits is logarithmic, from this many nanoseconds.
    private static let shortestWait: Double = 100_000

    mutating func draw(_ answer: ServiceAnswer, faults: [Story.FaultTime]) {
        let top: Double = y
        stack(
            "calls a second", of: answer,
            [
                ("admitted", "admitted", \.admitted), ("refused", "turned-away", \.refused),
                ("failed", "failed", \.failed),
            ])
        stack(
            "harmed calls a second", of: answer,
            [
                ("failed", "failed", \.failed), ("wrongly refused", "wrongly", \.wronglyRefused),
                ("over the limit", "excess", \.overLimit),
            ])
        waits(of: answer)
        for fault in faults {
            band(from: fault.from, to: fault.to, y: top, height: y - top - 10, style: "fault-time", title: fault.text)
        }
    }

    private typealias Series = (name: String, style: String, count: KeyPath<CallFigures, Int>)

    private mutating func stack(_ title: String, of answer: ServiceAnswer, _ series: [Series]) {
        let most: Int = answer.steps.map { step in series.reduce(0) { $0 + step[keyPath: $1.count] } }.max() ?? 0
        frame(title, key: series.map { ($0.name, $0.style) })
        label(most == 0 ? "none" : Figures.tokens(Double(most) * 1e9 / Double(answer.step)), at: y + 9)
        for (i, step) in answer.steps.enumerated() {
            let (from, to) = (Int64(i) * answer.step, Int64(i + 1) * answer.step)
            var bottom: Double = y + Drawing.panel
            for (name, style, path) in series where step[keyPath: path] > 0 {
                let height: Double = max(1, Drawing.panel * Double(step[keyPath: path]) / Double(most))
                bottom -= height
                bar(
                    from: from, to: to, y: bottom, height: height, style: style,
                    title: "\(Figures.span(from)) to \(Figures.span(to)): \(step[keyPath: path]) \(name)")
            }
        }
        y += Drawing.panel + 10
    }

    private mutating func waits(of answer: ServiceAnswer) {
        frame("waits", key: [("median", "admitted"), ("longest", "turned-away")])
        // Each step of the scale is a factor of ten.
        let marks: [Double] = Array(
            sequence(first: Drawing.shortestWait) { $0 < max(1e7, Double(answer.total.longestWait)) ? $0 * 10 : nil })
        func height(_ wait: Double) -> Double {
            let steps: Double = (wait / Drawing.shortestWait).decades
            return max(1, Drawing.panel * steps / Double(marks.count - 1))
        }
        let bottom: Double = y + Drawing.panel
        for mark in marks.dropFirst() { label(Figures.roughSpan(Int64(mark)), at: bottom - height(mark) + 4) }
        for (i, step) in answer.steps.enumerated() where step.calls > 0 {
            let (from, to) = (Int64(i) * answer.step, Int64(i + 1) * answer.step)
            let title: String =
                "\(Figures.span(from)) to \(Figures.span(to)): median \(Figures.roughSpan(step.medianWait)), "
                + "longest \(Figures.roughSpan(step.longestWait))"
            for (wait, style) in [(step.longestWait, "turned-away"), (step.medianWait, "admitted")] {
                let height: Double = height(Double(wait))
                bar(from: from, to: to, y: bottom - height, height: height, style: style, title: title)
            }
        }
        y += Drawing.panel + 10
    }

    /// The heading of a panel, with the meaning of its colours, and its base line.
    private mutating func frame(_ title: String, key: [(name: String, style: String)]) {
        let entries: [String] = key.map {
            "<tspan dx=\"14\" class=\"\($0.style)\">■</tspan><tspan dx=\"4\" class=\"small\">\($0.name)</tspan>"
        }
        gutterShape(
            "<text x=\"0\" y=\"\(Drawing.n(y + 14))\"><tspan class=\"lane\">\(title)</tspan>\(entries.joined())</text>")
        y += 22
        shape("<path d=\"M0 \(Drawing.n(y + Drawing.panel))H\(Drawing.n(Drawing.plot))\" class=\"zero\"/>")
    }

    private mutating func label(_ text: String, at y: Double) {
        gutterText(text, y: y, x: Drawing.left - 8, style: "small", anchor: "end")
    }
}

extension Double {
    /// Its logarithm to the base of ten, within 0.03, and the same on every machine; 0 below 1.
    fileprivate var decades: Double { self < 1 ? 0 : (Double(exponent) + significand - 1) * 0.30103 }
}
