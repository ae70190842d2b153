/// What has become of some calls of a service. Waits are in nanoseconds, and include those of failed calls.
package struct CallFigures: Equatable, Sendable {
    package var calls: Int = 0
    package var refused: Int = 0
    /// The calls that their client has given up.
    package var failed: Int = 0
    /// Those of the refused calls that a limiter without faults would certainly have admitted.
    package var wronglyRefused: Int = 0
    /// The admitted calls that were certainly over a limit.
    package var overLimit: Int = 0
    package var medianWait: Int64 = 0
    package var p99Wait: Int64 = 0
    package var longestWait: Int64 = 0

    package var admitted: Int { calls - refused - failed }

    init(_ judged: [JudgedCall]) {
        calls = judged.count
        refused = judged.count { $0.result == .refused || $0.result == .wronglyRefused }
        failed = judged.count { $0.result == .failed }
        wronglyRefused = judged.count { $0.result == .wronglyRefused }
        overLimit = judged.count { $0.result == .overLimit }
        let waits: [Int64] = judged.map(\.wait).sorted()
        guard let longest = waits.last else { return }
        func percentile(_ percent: Int) -> Int64 { waits[(waits.count * percent + 99) / 100 - 1] }
        (medianWait, p99Wait, longestWait) = (percentile(50), percentile(99), longest)
    }

    /// Adds the counts of another run, and keeps the worse of each wait.
    mutating func add(_ other: CallFigures) {
        calls += other.calls
        refused += other.refused
        failed += other.failed
        wronglyRefused += other.wronglyRefused
        overLimit += other.overLimit
        medianWait = max(medianWait, other.medianWait)
        p99Wait = max(p99Wait, other.p99Wait)
        longestWait = max(longestWait, other.longestWait)
    }
}
