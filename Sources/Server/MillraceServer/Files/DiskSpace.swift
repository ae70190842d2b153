import Glibc
import Synchronization

/// The space on the disk of the data folder, for the metrics. A scrape reads the last figures, so it never waits for a
/// disk.
final class DiskSpace: FileWatcher {
    struct Figures: Sendable {
        /// The bytes that this process may still use.
        var free: UInt64
        var size: UInt64
    }

    private let folder: String
    private let last: Mutex<Figures?> = Mutex(nil)

    static let interval: Duration = .seconds(5)

    init(folder: String) { self.folder = folder }

    /// Nil if the system does not say.
    var figures: Figures? { last.withLock { $0 } }

    func look(isAsked: Bool) async {
        guard let figures: Figures? = await blocking({ self.measure() }) else { return }
        last.withLock { $0 = figures }
    }

    private func measure() -> Figures? {
        var disk: statvfs = statvfs()
        guard statvfs(folder, &disk) == 0 else { return nil }
        let block: UInt64 = UInt64(disk.f_frsize)
        return Figures(free: UInt64(disk.f_bavail) &* block, size: UInt64(disk.f_blocks) &* block)
    }
}
