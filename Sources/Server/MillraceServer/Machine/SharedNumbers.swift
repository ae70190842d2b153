import MillraceSystemCalls
import Synchronization

/// Integers in a file, which all processes that have opened it read and write as memory.
///
/// A change is in force for all of them at once, also for one that is frozen or starts later. Messages would need
/// acknowledgements for that.
///
/// It is `Sendable` because the mapping never changes, and each access is atomic.
package final class SharedNumbers: @unchecked Sendable {
    private let numbers: UnsafeMutablePointer<Atomic<Int64>>
    private let count: Int

    /// Opens the file, or creates it with zeros. Only one process at a time may create it.
    package init(path: String, count: Int) throws(StartFailure) {
        func failure() -> StartFailure { StartFailure(.failed, "cannot write '\(path)': \(SmallFile.Failure())") }
        let length: Int = count * MemoryLayout<Int64>.stride
        let file: CInt = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw failure() }
        defer { close(file) }
        // Written zeros have their room on the disk. With a hole, a full disk would end the process at the first store.
        let zeros: [UInt8] = Array(repeating: 0, count: length)
        guard lseek(file, 0, SEEK_END) == length || write(file, zeros, length) == length,
            let memory = mmap(nil, length, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0), memory != MAP_FAILED
        else { throw failure() }
        numbers = memory.bindMemory(to: Atomic<Int64>.self, capacity: count)
        self.count = count
    }

    deinit { munmap(numbers, count * MemoryLayout<Int64>.stride) }

    package subscript(index: Int) -> Int64 {
        get { place(index).pointee.load(ordering: .sequentiallyConsistent) }
        set { place(index).pointee.store(newValue, ordering: .sequentiallyConsistent) }
    }

    /// Sets a number to `value`, unless it is larger already.
    func raise(_ index: Int, to value: Int64) { place(index).pointee.max(value, ordering: .sequentiallyConsistent) }

    private func place(_ index: Int) -> UnsafeMutablePointer<Atomic<Int64>> {
        precondition((0..<count).contains(index), "there is no number \(index) among \(count)")
        return numbers + index
    }
}
