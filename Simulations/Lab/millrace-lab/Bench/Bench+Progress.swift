import MillraceTerminalOutput

extension Bench {
    static let progress = CommandProgress("bench")

    /// Shows what is being measured. Rounds count from 0.
    static func tell(_ what: String, round: Int, of rounds: Int) {
        progress.advance("\(what), round \(round + 1) of \(rounds)")
    }

    /// Waits while something is measured, and shows how long that will take.
    static func wait(for what: String, seconds: Double) async throws {
        let end = ContinuousClock.now + .seconds(seconds)
        while ContinuousClock.now < end {
            progress.advance("\(what), \((end - .now).components.seconds + 1) s left")
            try await Task.sleep(until: min(end, .now + .seconds(1)))
        }
    }
}

/// Prints a result. The progress line makes room for it.
func say(_ text: String) { Bench.progress.say(text) }
