/// The end of a key that Kong's `sync_rate` writes.
///
/// Kong means a Unix time in seconds. But 3.9 adds the window's length in seconds to its start in milliseconds: for the
/// minute from 1,800,000,000 it sends 1,800,000,000,060. As seconds, that key would never expire. As milliseconds, it
/// would expire 60 ms into its minute, and Kong would lose the count.
enum KongEnd {
    /// No end is this late in seconds (the year 5138), or this early in milliseconds (1973).
    private static let earliestMilliseconds: Int64 = 100_000_000_000
    private static let day: Int64 = 86_400

    /// Kong's windows, in seconds: the length that it adds, what their starts are multiples of, and how long they last
    /// at most. No number fits two of them.
    private static let windows: [(added: Int64, step: Int64, longest: Int64)] = [
        (1, 1, 1), (60, 60, 60), (3_600, 3_600, 3_600), (day, day, day), (30 * day, day, 31 * day),
        (365 * day, day, 366 * day),
    ]

    /// The Unix time in milliseconds that a number from 1 to 2^53 stands for.
    static func milliseconds(_ end: Int64) -> Int64 {
        guard end >= earliestMilliseconds else { return 1_000 * end }
        guard let window = windows.first(where: { (end - $0.added) % (1_000 * $0.step) == 0 }) else { return end }
        return end - window.added + 1_000 * window.longest
    }
}
