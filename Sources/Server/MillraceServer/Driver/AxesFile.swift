import Dispatch
import Logging
import MillraceBasics
import MillraceNodeRuntime
import MillraceSystemCalls
import Synchronization
import WriteAheadLog

/// The file in which a node keeps ``SavedAxes`` for its next process, which measures the outage with them.
///
/// Without the file, an outage only refills less. So no failure here ends the node or keeps it from starting.
final class AxesFile: Sendable {
    static let name = "axes"
    /// The log removes files with this suffix when it is opened.
    private static let unfinishedName: String = name + FileName.unfinishedSuffix

    private struct State {
        /// The bytes that the next write stores.
        var waiting: [UInt8]?
        var hasFailed = false
    }

    /// The open data folder. If somebody moves it while the node runs, the file still stays with its log.
    private let folder: Result<CInt, SmallFile.Failure>
    private let logger: Logger
    private let state = Mutex(State())
    /// Writes block, so they run here, one at a time.
    private let queue = DispatchQueue(label: "millrace-axes")

    /// The log must have locked the folder.
    init(folder path: String, logger: Logger) {
        let descriptor: CInt = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        folder = descriptor >= 0 ? .success(descriptor) : .failure(SmallFile.Failure())
        var logger = logger
        logger[metadataKey: "file"] = "\(path)/\(AxesFile.name)"
        self.logger = logger
    }

    deinit { if case .success(let descriptor) = folder { close(descriptor) } }

    /// What the last process has stored; nil if there is nothing, or it is damaged. Blocks.
    func read() -> SavedAxes? {
        do {
            return try SavedAxes(decoding: SmallFile.bytes(AxesFile.name, in: folder.get()))
        } catch {
            if (error as? SmallFile.Failure)?.code == ENOENT { return nil }
            logger.warning(
                "cannot read when this node last ran, so it does not measure this outage", metadata: ["why": "\(error)"]
            )
            return nil
        }
    }

    /// Stores the bytes of ``SavedAxes`` soon, in place of any that still wait. Never waits for the disk.
    func save(_ bytes: [UInt8]) {
        let isScheduled: Bool = state.withLock { state in
            defer { state.waiting = bytes }
            return state.waiting != nil
        }
        if !isScheduled { queue.async { self.writeWaiting() } }
    }

    /// Whether the last write has failed.
    var hasFailed: Bool { state.withLock { $0.hasFailed } }

    /// Blocks until everything that was saved so far is written, or has failed.
    func flush() { queue.sync {} }

    private func writeWaiting() {
        guard let bytes = state.withLock({ $0.waiting.take() }) else { return }
        var failure: SmallFile.Failure?
        do { try replaceFile(with: bytes) } catch { failure = error }
        let hadFailed: Bool = state.withLock { state in
            defer { state.hasFailed = failure != nil }
            return state.hasFailed
        }
        guard let failure, !hadFailed else { return }
        logger.warning(
            "cannot store when this node last ran, so an outage may refill no buckets: check the data folder",
            metadata: ["why": "\(failure)"])
    }

    /// After a crash, the file has either its old content or the new one.
    private func replaceFile(with bytes: [UInt8]) throws(SmallFile.Failure) {
        let folder: CInt = try folder.get()
        let file: CInt = openat(folder, AxesFile.unfinishedName, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw SmallFile.Failure() }
        defer { close(file) }
        let written: Int = write(file, bytes, bytes.count)
        // A write to a file ends early only if the disk is full.
        guard written == bytes.count else { throw written < 0 ? SmallFile.Failure() : SmallFile.Failure(code: ENOSPC) }
        guard DiskCalls.sync(file) == 0, renameat(folder, AxesFile.unfinishedName, folder, AxesFile.name) == 0,
            DiskCalls.sync(folder) == 0
        else { throw SmallFile.Failure() }
    }
}
