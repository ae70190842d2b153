import Foundation
import Synchronization
import Testing

@testable import WriteAheadLog

@Suite struct RemovedFilesTests {
    private let path = FileManager.default.temporaryDirectory.appending(path: "millrace-\(UUID())").path

    /// Makes a file of three and a half pieces, lets `other` use it, and removes it. Returns its size at each pause.
    private func sizes(other: () -> Void = {}) throws -> [off_t] {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        try #require(ftruncate(descriptor, 7 * RemovedFiles.pieceBytes / 2) == 0)
        other()
        // A descriptor for the path alone does not count as a user.
        let watcher = open(path, 0o10000000 | O_CLOEXEC)
        defer { close(watcher) }
        unlink(path)
        let sizes = Mutex<[off_t]>([])
        let ended = DispatchSemaphore(value: 0)
        final class Signal: Sendable {
            let semaphore: DispatchSemaphore
            init(_ semaphore: DispatchSemaphore) { self.semaphore = semaphore }
            deinit { semaphore.signal() }
        }
        RemovedFiles { [signal = Signal(ended)] in
            var status = stat()
            withExtendedLifetime(signal) { _ = fstat(watcher, &status) }
            sizes.withLock { $0.append(2 * status.st_size / RemovedFiles.pieceBytes) }
        }.add(descriptor)
        try #require(ended.wait(timeout: .now() + 60) == .success)
        return sizes.withLock { $0 }
    }

    @Test func aFileIsFreedPieceByPiece() throws { #expect(try sizes().prefix(4) == [7, 5, 3, 1]) }

    @Test func aFileWithAnotherNameStaysWhole() throws {
        let copy = path + ".copy"
        defer { unlink(copy) }
        let sizes = try sizes { link(path, copy) }
        #expect(sizes.isEmpty)
        #expect(try Data(contentsOf: URL(filePath: copy)).count == 7 * RemovedFiles.pieceBytes / 2)
    }

    @Test func aFileThatIsBeingReadStaysWhole() throws {
        var reader: CInt = -1
        let sizes = try sizes { reader = open(path, O_RDONLY | O_CLOEXEC) }
        defer { close(reader) }
        #expect(sizes.isEmpty && lseek(reader, 0, SEEK_END) == 7 * RemovedFiles.pieceBytes / 2)
    }
}
