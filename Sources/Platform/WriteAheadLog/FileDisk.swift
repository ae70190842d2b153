import MillraceSystemCalls
import Synchronization

/// A folder on a real disk, locked for this process.
///
/// Files are opened relative to the locked folder. So if somebody moves the folder while the node runs, and puts
/// another one in its place, the files still go to the right one.
public final class FileDisk: Disk {
    /// How many file descriptors are kept for the log, which opens at most this many files at a time. Without them, a
    /// node would end as soon as its connections had used up all descriptors.
    static let reservedDescriptors = 4
    /// How long opening a file waits for a descriptor if even the reserved ones are in use.
    static let maximumDescriptorWait: Duration = .seconds(30)
    private static let descriptorPollMicroseconds: UInt32 = 10_000

    /// The path of the folder.
    public let path: String

    private struct State {
        /// -1 once closed.
        var directory: CInt
        var open: [String: CInt] = [:]
        /// Duplicates of `directory`. One of them is closed when a file must be opened and no descriptor is left.
        var reserve: [CInt] = []
    }

    private let state: Mutex<State>
    /// `O_RDWR` or `O_RDONLY`.
    private let access: CInt
    private let removed = RemovedFiles()

    /// Opens the folder, creates it if needed, and locks it (`flock`) until ``close()`` or the end of the process.
    ///
    /// - Throws: ``DiskError`` with the code `locked` if another process has locked it.
    public convenience init(path: String) throws(DiskError) { try self.init(path: path, onlyReads: false) }

    /// With `onlyReads`, the folder may be on a read-only volume.
    package init(path: String, onlyReads: Bool) throws(DiskError) {
        self.path = path
        access = onlyReads ? O_RDONLY : O_RDWR
        try Self.makeDirectory(path)
        let directory = MillraceSystemCalls.open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0 else { throw Self.error("opening the folder", path) }
        guard flock(directory, LOCK_EX | LOCK_NB) == 0 else {
            let cause = errno
            _ = MillraceSystemCalls.close(directory)
            if cause == EWOULDBLOCK {
                throw DiskError(
                    code: .locked, operation: "locking the data folder", directory: path,
                    cause: "another process is using it")
            }
            throw Self.error("locking the data folder", path, errno: cause)
        }
        state = Mutex(State(directory: directory))
        for _ in 0..<Self.reservedDescriptors {
            let descriptor = fcntl(directory, F_DUPFD_CLOEXEC, 0)
            guard descriptor >= 0 else {
                let cause = errno
                close()
                throw Self.error("opening the folder", path, errno: cause)
            }
            state.withLock { $0.reserve.append(descriptor) }
        }
        // The last process may have renamed a file, and then have failed to sync the folder.
        if !onlyReads { try syncDirectory() }
    }

    deinit { close() }

    /// The names of all files in the folder. Subfolders are left out.
    public func list() throws(DiskError) -> [String] {
        let descriptor = try openFile(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard let stream = fdopendir(descriptor) else {
            let cause = errno
            _ = MillraceSystemCalls.close(descriptor)
            throw Self.error("listing the files", path, errno: cause)
        }
        defer { closedir(stream) }
        var files: [String] = []
        errno = 0
        while let entry = readdir(stream) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) { pointer in
                pointer.withMemoryRebound(to: CChar.self, capacity: 256) { String(cString: $0) }
            }
            if entry.pointee.d_type != UInt8(DT_DIR), name != ".", name != ".." { files.append(name) }
            errno = 0
        }
        guard errno == 0 else { throw error("listing the files") }
        return files
    }

    /// The whole content of a file.
    public func read(_ file: String) throws(DiskError) -> [UInt8] {
        let descriptor = try descriptor(file, create: false)
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw error("reading \(file)") }
        let size = Int(status.st_size)
        var failed: CInt = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: size) { buffer, count in
            while count < size {
                let got = pread(descriptor, buffer.baseAddress! + count, size - count, off_t(count))
                if got > 0 {
                    count += got
                } else if got == 0 {
                    return
                } else if errno != EINTR {
                    failed = errno
                    return
                }
            }
        }
        release(file)
        guard failed == 0 else { throw Self.error("reading \(file)", path, errno: failed) }
        return bytes
    }

    /// Linux caches a file in units as large as the writes that made it. Each small write and sync later walks over a
    /// whole unit.
    private static let maximumWrite: Int = 32 << 10

    /// Writes all of `bytes` at `offset`. The file stays open until ``release(_:)``.
    public func write(_ bytes: [UInt8], to file: String, at offset: Int) throws(DiskError) {
        let descriptor = try descriptor(file, create: true)
        var failed: CInt = 0
        bytes.withUnsafeBytes { buffer in
            var done = 0
            while done < buffer.count {
                let length: Int = min(buffer.count - done, FileDisk.maximumWrite)
                let count = pwrite(descriptor, buffer.baseAddress! + done, length, off_t(offset + done))
                if count > 0 {
                    done += count
                    continue
                }
                let cause: CInt = count == 0 ? EIO : errno
                if cause == EINTR || [ENOSPC, EDQUOT].contains(cause) && removed.freeAll() { continue }
                failed = cause
                return
            }
        }
        guard failed == 0 else { throw Self.error("writing \(file)", path, errno: failed) }
    }

    /// Makes everything written to the file durable (`fdatasync` on Linux, `F_FULLFSYNC` on macOS).
    public func sync(_ file: String) throws(DiskError) {
        let descriptor = try descriptor(file, create: false)
        // Only an interrupted call is repeated: after a real error the system may have dropped what it failed to write.
        while DiskCalls.syncData(descriptor) != 0 {
            guard errno == EINTR else { throw error("syncing \(file)") }
        }
    }

    /// Renames `file` to `target` and syncs the folder.
    public func replace(_ target: String, with file: String) throws(DiskError) {
        release(file)
        release(target)
        let directory = directory
        guard renameat(directory, file, directory, target) == 0 else { throw error("renaming \(file) to \(target)") }
        try syncDirectory()
    }

    /// Removes a file and syncs the folder. It is not an error if the file does not exist.
    public func remove(_ file: String) throws(DiskError) {
        release(file)
        let descriptor: CInt = openat(directory, file, O_WRONLY | O_NONBLOCK | O_CLOEXEC)
        defer { if descriptor >= 0 { removed.add(descriptor) } }
        guard unlinkat(directory, file, 0) == 0 || errno == ENOENT else { throw error("removing \(file)") }
        try syncDirectory()
    }

    /// Closes a file that is open. Its descriptor becomes a reserved one if any are missing.
    public func release(_ file: String) {
        state.withLock { state in
            guard let descriptor = state.open.removeValue(forKey: file) else { return }
            // This reuses the descriptor without closing it. Otherwise a new connection could take its place.
            if state.reserve.count < Self.reservedDescriptors, dup2(state.directory, descriptor) >= 0 {
                _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
                state.reserve.append(descriptor)
            } else {
                _ = MillraceSystemCalls.close(descriptor)
            }
        }
    }

    /// Closes all files and unlocks the folder. Further calls do nothing.
    public func close() {
        removed.freeAll()
        state.withLock { state in
            guard state.directory >= 0 else { return }
            for descriptor in state.open.values { _ = MillraceSystemCalls.close(descriptor) }
            for descriptor in state.reserve { _ = MillraceSystemCalls.close(descriptor) }
            state.open = [:]
            state.reserve = []
            // A child process that is just being started has a copy of the descriptor, which would keep the lock.
            _ = flock(state.directory, LOCK_UN)
            _ = MillraceSystemCalls.close(state.directory)
            state.directory = -1
        }
    }

    // MARK: - Helpers

    private var directory: CInt {
        state.withLock { state in
            precondition(state.directory >= 0, "the folder is closed")
            return state.directory
        }
    }

    private func descriptor(_ file: String, create: Bool) throws(DiskError) -> CInt {
        if let descriptor = state.withLock({ $0.open[file] }) { return descriptor }
        let descriptor = try openFile(file, access | O_CLOEXEC | (create ? O_CREAT : 0))
        state.withLock { $0.open[file] = descriptor }
        return descriptor
    }

    /// Opens a file in the folder. If no descriptor is left, it uses a reserved one or waits for one.
    private func openFile(_ file: String, _ flags: CInt) throws(DiskError) -> CInt {
        let directory = directory
        let deadline = ContinuousClock.now + Self.maximumDescriptorWait
        while true {
            let descriptor = openat(directory, file, flags, 0o600)
            if descriptor >= 0 { return descriptor }
            let cause = errno
            guard cause == EMFILE || cause == ENFILE else { throw Self.error("opening \(file)", path, errno: cause) }
            if let reserved = state.withLock({ $0.reserve.popLast() }) {
                _ = MillraceSystemCalls.close(reserved)
            } else if ContinuousClock.now < deadline {
                usleep(Self.descriptorPollMicroseconds)
            } else {
                throw Self.error("opening \(file)", path, errno: cause)
            }
        }
    }

    private func syncDirectory() throws(DiskError) {
        let failed = state.withLock { state in DiskCalls.sync(state.directory) == 0 ? 0 : errno }
        guard failed == 0 else { throw Self.error("syncing the folder", path, errno: failed) }
    }

    /// Creates the folder and its missing parents. Syncs each parent, so that the new folder survives a crash.
    private static func makeDirectory(_ path: String, makesParents: Bool = true) throws(DiskError) {
        if mkdir(path, 0o700) == 0 {
            let parent = MillraceSystemCalls.open(self.parent(of: path), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
            guard parent >= 0 else { throw error("making the folder", path) }
            defer { _ = MillraceSystemCalls.close(parent) }
            guard DiskCalls.sync(parent) == 0 else { throw error("making the folder", path) }
        } else if errno == ENOENT, makesParents, parent(of: path) != path {
            try makeDirectory(parent(of: path))
            // The parent may exist and still take no folder, for example if it is a link to nothing.
            try makeDirectory(path, makesParents: false)
        } else if errno != EEXIST {
            throw error("making the folder", path)
        }
    }

    private static func parent(of path: String) -> String {
        var trimmed = path[...]
        while trimmed.count > 1, trimmed.hasSuffix("/") { trimmed.removeLast() }
        guard let slash = trimmed.lastIndex(of: "/") else { return "." }
        return slash == trimmed.startIndex ? "/" : String(trimmed[..<slash])
    }

    private func error(_ operation: String) -> DiskError { Self.error(operation, path) }

    private static func error(_ operation: String, _ path: String, errno cause: CInt = errno) -> DiskError {
        let code: DiskError.Code =
            switch cause {
            case ENOSPC, EDQUOT: .full
            case EACCES, EPERM, EROFS: .notPermitted
            case EMFILE, ENFILE: .outOfDescriptors
            default: .failed
            }
        return DiskError(
            code: code, operation: operation, directory: path, cause: "\(String(cString: strerror(cause))) (\(cause))")
    }
}
