/// Decides what progress text a command shows, and when. Its driver owns the clock and the terminal.
struct ProgressText {
    /// Seconds between two lines in a file, and between two redraws in a terminal.
    static let linePause = 10.0
    static let picturePause = 0.1
    /// How many seconds a step must have taken before the time left is estimated.
    static let experience = 3.0

    let command: String
    /// The total number of items; 0 if unknown.
    let total: Int
    let isTerminal: Bool
    private var done = 0
    private var note = ""
    private var began: Double
    private var lastSaid: Double?

    init(_ command: String, total: Int, isTerminal: Bool, now: Double) {
        self.command = command
        self.total = total
        self.isTerminal = isTerminal
        began = now
    }

    /// A step begins. Returns what to show.
    mutating func begin(_ step: String, now: Double) -> String {
        note = step
        lastSaid = now
        return text(now: now)
    }

    /// Records completed items. Returns what to show; nil if it is too early for that.
    mutating func advance(by count: Int, _ note: String?, now: Double) -> String? {
        done += count
        if let note { self.note = note }
        let pause = isTerminal ? ProgressText.picturePause : ProgressText.linePause
        guard now - (lastSaid ?? (isTerminal ? -.infinity : began)) >= pause else { return nil }
        lastSaid = now
        return text(now: now)
    }

    func text(now: Double) -> String {
        var parts: [String] = []
        if total > 0 { parts.append("\(done) of \(total)") }
        if !note.isEmpty { parts.append(note) }
        let taken = now - began
        if total > 0, done > 0, done < total, taken >= ProgressText.experience {
            parts.append("\(ProgressText.duration(taken / Double(done) * Double(total - done))) to go")
        }
        return "\(command): \(parts.joined(separator: ", "))"
    }

    static func duration(_ seconds: Double) -> String {
        // An estimate of more than a year is useless.
        let seconds = Int(min(max(1, seconds.rounded()), 31_536_000))
        if seconds < 120 { return "\(seconds) s" }
        return seconds < 7_200 ? "\(seconds / 60) min" : "\(seconds / 3_600) h"
    }
}
