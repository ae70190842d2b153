import MillraceSystemCalls
import Synchronization

/// The space on the disk of the data folder, for health and the metrics. They read the last figures, so they never wait
/// for a disk.
final class DiskSpace: FileWatcher {
    struct Figures: Sendable {
        /// The bytes that this process may still use.
        var free: UInt64
        var size: UInt64

        /// The alert for Prometheus has the same threshold.
        var isNearlyFull: Bool { free < 2_000_000_000 && free < size / 5 }
    }

    private let folder: String
    private let onChange: @Sendable (_ isNearlyFull: Bool) -> Void
    private let last: Mutex<Figures?> = Mutex(nil)

    static let interval: Duration = .seconds(5)

    init(folder: String, onChange: @escaping @Sendable (_ isNearlyFull: Bool) -> Void) {
        (self.folder, self.onChange) = (folder, onChange)
    }

    /// Nil if the system does not say.
    var figures: Figures? { last.withLock { $0 } }

    func look(isAsked: Bool) async {
        guard let figures: Figures? = await blocking({ self.measure() }) else { return }
        let (wasNearlyFull, isNearlyFull) = (self.figures?.isNearlyFull == true, figures?.isNearlyFull == true)
        last.withLock { $0 = figures }
        if isNearlyFull != wasNearlyFull { onChange(isNearlyFull) }
    }

    private func measure() -> Figures? {
        DiskCalls.space(at: folder).map { Figures(free: $0.free, size: $0.size) }
    }
}
