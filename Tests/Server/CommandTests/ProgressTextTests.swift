import Testing

@testable import MillraceTerminalOutput

@Suite struct ProgressTextTests {
    @Test("A file gets a line every ten seconds, and one when a step begins")
    func plainLines() {
        var progress = ProgressText("sweep", total: 100, isTerminal: false, now: 0)
        #expect(progress.advance(by: 10, "none failed", now: 9.9) == nil)
        #expect(progress.advance(by: 10, "1 failed", now: 10) == "sweep: 20 of 100, 1 failed, 40 s to go")
        #expect(progress.advance(by: 10, nil, now: 19) == nil)
        #expect(progress.advance(by: 10, nil, now: 20) == "sweep: 40 of 100, 1 failed, 30 s to go")
        #expect(progress.begin("again", now: 21) == "sweep: 40 of 100, again, 32 s to go")
    }

    @Test("A terminal gets at most ten pictures a second, and the first at once")
    func terminal() {
        var progress = ProgressText("bench", total: 0, isTerminal: true, now: 5)
        #expect(progress.advance(by: 1, "round 1", now: 5) == "bench: round 1")
        #expect(progress.advance(by: 1, "round 2", now: 5.05) == nil)
        #expect(progress.advance(by: 1, "round 3", now: 5.2) == "bench: round 3")
    }

    @Test("Times are as exact as anybody needs")
    func durations() {
        #expect(
            [0.2, 119, 130, 7_300, 1e300].map(ProgressText.duration) == ["1 s", "119 s", "2 min", "2 h", "8760 h"])
    }
}
