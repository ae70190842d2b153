internal import Foundation

/// The numbers of the inputs that a fuzzer tries, from 1.
///
/// The long tier tries the usual count, and the others a tenth of it. The environment variable `MILLRACE_FUZZ` replaces
/// the count. Such a run prints how many inputs it has tried, every ten seconds and at its end. `MILLRACE_FUZZ_FROM` is
/// the first number, for fuzzers that use it as a seed.
public struct FuzzRun: Sequence, IteratorProtocol {
    private let name: String
    private let first = FuzzRun.setting("MILLRACE_FUZZ_FROM") ?? 1
    private let count: Int
    private let isCampaign: Bool
    private var tried = 0
    private let start = ContinuousClock.now
    private var nextReport = Duration.seconds(10)

    public init(_ name: String, usually: Int) {
        let wanted = FuzzRun.setting("MILLRACE_FUZZ")
        self.name = name
        count = wanted ?? (Tier.isLong ? usually : (usually + 9) / 10)
        isCampaign = wanted != nil
    }

    /// How often something must happen in this tier, if it must happen `count` times in the usual number of inputs.
    /// Fewer inputs vary more, so a tenth of them must reach a twentieth.
    public static func share(of count: Int) -> Int { Tier.isLong ? count : count / 20 }

    public mutating func next() -> Int? {
        if isCampaign, tried == count || tried % 16 == 0 && ContinuousClock.now - start >= nextReport { report() }
        guard tried < count else { return nil }
        tried += 1
        return first + tried - 1
    }

    /// Writes without a buffer, so that the last line survives a trap.
    private mutating func report() {
        let elapsed = ContinuousClock.now - start
        nextReport = elapsed + .seconds(10)
        let line = "\(tried == count ? "fuzzed" : "fuzzing") \(name): \(tried) in \(elapsed.components.seconds) s\n"
        FileHandle.standardError.write(Data(line.utf8))
    }

    private static func setting(_ name: String) -> Int? {
        ProcessInfo.processInfo.environment[name].flatMap { Int($0) }
    }
}
