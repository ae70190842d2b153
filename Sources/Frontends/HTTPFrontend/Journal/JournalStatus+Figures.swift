package import MillraceAdminAPI
package import MillraceLimiterCore

extension JournalStatus {
    package init(_ figures: JournalFigures) {
        self.init(
            waitingLines: Int(clamping: figures.waiting), oldestAgeSeconds: figures.oldestAge / 1_000_000_000,
            outboxUsed: Self.hundredths(figures.used), droppedLines: figures.dropped)
        (secondsLeft, whenFull) = (figures.timeLeft.map { $0 / 1_000_000_000 }, figures.whenFull.rawValue)
        readers = figures.readers.map {
            Reader(name: $0.name, waiting: Int(clamping: $0.waiting), oldestAgeMs: $0.oldestAge / 1_000_000)
        }
    }

    /// Rounds down, so that only a full outbox shows as full.
    static func hundredths(_ part: Double) -> Double { (100 * part).rounded(.down) / 100 }
}
