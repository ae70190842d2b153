import MillraceSystemCalls
import Synchronization

/// Frees the space of large files that were removed, piece by piece, on a thread of its own.
///
/// A file system may hold up all syncs while it frees a file, for about a millisecond for each megabyte.
final class RemovedFiles: Sendable {
    private struct State {
        /// The system frees a removed file when its last descriptor is closed.
        var files: [(descriptor: CInt, size: off_t)] = []
        var hasThread: Bool = false
    }

    /// Further files are freed at once.
    static let maximumCount: Int = 32
    static let pieceBytes: off_t = 1 << 20

    private let state: Mutex<State> = Mutex(State())
    private let pause: @Sendable () -> Void

    /// - Parameter pause: waits between two pieces.
    init(pause: @escaping @Sendable () -> Void = { usleep(2_000) }) { self.pause = pause }

    /// Takes over the descriptor of a removed file, which must be open for writing.
    func add(_ descriptor: CInt) {
        let size: off_t = RemovedFiles.sizeIfUnused(descriptor)
        let needsThread: Bool = state.withLock { state in
            guard size > RemovedFiles.pieceBytes, state.files.count < RemovedFiles.maximumCount else {
                _ = close(descriptor)
                return false
            }
            state.files.append((descriptor, size))
            defer { state.hasThread = true }
            return !state.hasThread
        }
        guard needsThread else { return }
        WorkerThread(name: "millrace-free") { [self] in repeat { pause() } while freePiece() }.detach()
    }

    /// Frees all files at once. Returns whether there were any.
    @discardableResult
    func freeAll() -> Bool {
        state.withLock { state in
            for file in state.files { _ = close(file.descriptor) }
            defer { state.files = [] }
            return !state.files.isEmpty
        }
    }

    /// Returns false if there is nothing to free, and the thread must end.
    private func freePiece() -> Bool {
        state.withLock { state in
            guard let (descriptor, size) = state.files.first else {
                state.hasThread = false
                return false
            }
            state.files[0].size = size - RemovedFiles.pieceBytes
            if size <= RemovedFiles.pieceBytes || ftruncate(descriptor, state.files[0].size) != 0 {
                _ = close(state.files.removeFirst().descriptor)
            }
            return true
        }
    }

    /// The size of a file; 0 if it has another name or may be open elsewhere, as when somebody copies the folder.
    private static func sizeIfUnused(_ descriptor: CInt) -> off_t {
        var status: stat = stat()
        guard fstat(descriptor, &status) == 0, status.st_nlink == 0, DiskCalls.isOnlyUser(descriptor) else { return 0 }
        return status.st_size
    }
}
