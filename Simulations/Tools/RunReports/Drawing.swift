/// An SVG that grows downwards, with time from left to right.
///
/// Shapes go into the group `stretch`, which the page's script scales horizontally. Marks and labels are pins: they
/// move but keep their shape. All x coordinates are relative to the plot's left edge.
struct Drawing {
    /// Widths in the SVG's units, which are pixels on a wide screen.
    static let left = 124.0
    static let plot = 1040.0
    static let right = 16.0
    static var width: Double { left + plot + right }

    let end: Int64
    /// The next free y.
    var y = 0.0
    /// Left of the plot, not clipped.
    private(set) var gutter = ""
    /// Behind everything, across the lanes.
    private(set) var back = ""
    private(set) var shapes = ""
    private(set) var pins = ""

    /// Marks closer than this are drawn as one.
    let nearest: Double
    /// If a lane has more than ``maximumStretches`` bars of one kind, bars narrower than this are left out.
    let narrowest: Double
    static let maximumStretches = 100
    /// The number of events at which marks and bars are drawn further apart, so that the page stays small enough to
    /// open.
    static let crowd = 2000

    init(end: Int64, events: Int) {
        self.end = end
        nearest = events < Drawing.crowd ? 6 : 14
        narrowest = events < Drawing.crowd ? 2 : 4
    }

    func x(_ time: Int64) -> Double { Drawing.plot * Double(min(end, max(0, time))) / Double(end) }

    static func n(_ value: Double) -> String { Figures.coordinate(value) }

    mutating func gutterText(_ text: String, y: Double, x: Double = 0, style: String, anchor: String = "start") {
        gutter += "<text x=\"\(Drawing.n(x))\" y=\"\(Drawing.n(y))\" class=\"\(style)\" text-anchor=\"\(anchor)\">"
        gutter += "\(Markup.escaped(text))</text>\n"
    }

    mutating func gutterShape(_ markup: String) { gutter += markup + "\n" }

    /// A bar from one time to another, with a tooltip.
    mutating func bar(from: Int64, to: Int64, y: Double, height: Double, style: String, title: String) {
        shapes += rectangle(from: from, to: to, y: y, height: height, style: style, title: title)
    }

    /// The time of a network split or of another fault, behind everything else.
    mutating func band(from: Int64, to: Int64, y: Double, height: Double, style: String = "split", title: String) {
        back += rectangle(from: from, to: to, y: y, height: height, style: style, title: title)
    }

    private func rectangle(
        from: Int64, to: Int64, y: Double, height: Double, style: String, title: String
    ) -> String {
        let (a, b) = (x(from), x(to))
        return "<rect x=\"\(Drawing.n(a))\" y=\"\(Drawing.n(y))\" width=\"\(Drawing.n(max(0.8, b - a)))\" "
            + "height=\"\(Drawing.n(height))\" class=\"\(style)\"><title>\(Markup.escaped(title))</title></rect>\n"
    }

    mutating func shape(_ markup: String) { shapes += markup + "\n" }

    /// Markup that is pinned to a position and keeps its shape. `needs` gives the widths of a label and of the interval
    /// that it describes. The label appears once zooming makes the interval wide enough.
    mutating func pin(_ markup: String, at time: Int64, y: Double, needs: (label: Double, stretch: Double)? = nil) {
        let x = Drawing.n(x(time))
        let y = Drawing.n(y)
        pins += "<g class=\"pin\" data-x=\"\(x)\" data-y=\"\(y)\" transform=\"translate(\(x) \(y))\""
        if let needs {
            pins += " data-label=\"\(Drawing.n(needs.label))\" data-stretch=\"\(Drawing.n(needs.stretch))\""
            if needs.label > needs.stretch { pins += " style=\"display:none\"" }
        }
        pins += ">\(markup)</g>\n"
    }

    /// The width of a text in the small font, roughly.
    static func width(of text: String) -> Double { Double(text.count) * 6.1 }

    // MARK: Marks

    /// Events of one kind at one position in the plot, drawn as one mark.
    struct Mark {
        var time: Int64
        var texts: [String]
        var count: Int
    }

    /// Merges moments that are too close to tell apart.
    func marks(_ moments: [Moment]) -> [Mark] {
        var marks: [Mark] = []
        for moment in moments {
            let text = "\(Figures.ms(moment.time)) ms: \(Markup.short(moment.text, 100))"
            if let last = marks.last, x(moment.time) - x(last.time) < nearest {
                marks[marks.count - 1].count += 1
                if last.texts.count < 3 { marks[marks.count - 1].texts.append(text) }
            } else {
                marks.append(Mark(time: moment.time, texts: [text], count: 1))
            }
        }
        return marks
    }

    static func title(_ mark: Mark) -> String {
        let more = mark.count - mark.texts.count
        let lines = mark.texts + (more > 0 ? ["and \(more) more here"] : [])
        return "<title>\(Markup.escaped(lines.joined(separator: "\n")))</title>"
    }

    /// A round step that puts six to fifteen marks on the axis, in nanoseconds.
    static func step(for end: Int64) -> Int64 {
        var unit: Int64 = 1
        while true {
            for factor: Int64 in [1, 2, 5] where end / (unit * factor) <= 12 { return unit * factor }
            // Even the longest run is far too short to overflow this: 2^63 / 12 is below 5 * 10^18.
            unit *= 10
        }
    }
}
