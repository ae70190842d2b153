import Foundation
import WriteAheadLog

/// A disk that takes longer to make anything durable.
final class SlowDisk: Disk {
    private let real: any Disk
    /// By how much, now.
    private let delay: @Sendable () -> Duration

    init(_ real: any Disk, delay: @escaping @Sendable () -> Duration) {
        self.real = real
        self.delay = delay
    }

    func list() throws(DiskError) -> [String] { try real.list() }

    func read(_ file: String) throws(DiskError) -> [UInt8] { try real.read(file) }

    func write(_ bytes: [UInt8], to file: String, at offset: Int) throws(DiskError) {
        try real.write(bytes, to: file, at: offset)
    }

    func sync(_ file: String) throws(DiskError) {
        wait()
        try real.sync(file)
    }

    func replace(_ target: String, with file: String) throws(DiskError) {
        wait()
        try real.replace(target, with: file)
    }

    func remove(_ file: String) throws(DiskError) {
        wait()
        try real.remove(file)
    }

    func release(_ file: String) { real.release(file) }

    func close() { real.close() }

    /// Sleeps in steps, so that the end of the fault also ends a sync that is under way.
    private func wait() {
        let start: ContinuousClock.Instant = .now
        while case let left = delay() - (.now - start), left > .zero {
            Thread.sleep(forTimeInterval: min(left, FaultBoard.pollInterval) / .seconds(1))
        }
    }
}
