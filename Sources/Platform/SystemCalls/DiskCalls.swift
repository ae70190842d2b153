/// The calls for files and disks that differ between Linux and macOS.
package enum DiskCalls {
    /// Makes a file or a folder durable. Returns 0, or -1 and sets `errno`, as `fsync` does.
    ///
    /// The error is `EINVAL` if there is nothing to sync, as with a pipe.
    package static func sync(_ descriptor: CInt) -> CInt {
        #if canImport(Darwin)
            // On macOS, `fsync` leaves the data in the drive's cache, which a power failure loses.
            if fcntl(descriptor, F_FULLFSYNC) != -1 { return 0 }
            // Network volumes, pipes and terminals do not have the command. After any other error data may be lost, and
            // a successful `fsync` would hide that.
            switch errno {
            case ENOTSUP, ENOTTY, ENODEV, EINVAL, EBADF: break
            default: return -1
            }
            if fsync(descriptor) == 0 { return 0 }
            if errno == ENOTSUP { errno = EINVAL }
            return -1
        #else
            return fsync(descriptor)
        #endif
    }

    /// The same as ``sync(_:)``, except that the file's times need not become durable. That is faster on Linux.
    package static func syncData(_ descriptor: CInt) -> CInt {
        #if canImport(Darwin)
            return sync(descriptor)
        #else
            return fdatasync(descriptor)
        #endif
    }

    /// Whether it is certain that a file is open only through this descriptor, which must be open for writing.
    ///
    /// Always false on macOS, where ordinary programs get no leases.
    package static func isOnlyUser(_ descriptor: CInt) -> Bool {
        #if canImport(Darwin)
            return false
        #else
            // Swift's Glibc module lacks these commands.
            let (setSignal, setLease): (CInt, CInt) = (10, 1_024)
            // Only the sole user of a file gets a lease for writing. A lease's default signal would end the process.
            guard fcntl(descriptor, setSignal, SIGURG) == 0, fcntl(descriptor, setLease, F_WRLCK) == 0 else {
                return false
            }
            _ = fcntl(descriptor, setLease, F_UNLCK)
            return true
        #endif
    }

    /// When a file's content or attributes last changed.
    package static func changeTime(of status: stat) -> timespec {
        #if canImport(Darwin)
            return status.st_ctimespec
        #else
            return status.st_ctim
        #endif
    }

    /// The bytes that this process may still use on the disk of `path`, and the disk's size; nil after an error.
    package static func space(at path: String) -> (free: UInt64, size: UInt64)? {
        #if canImport(Darwin)
            // On macOS, `statvfs` counts blocks in 32 bits.
            var disk: statfs = statfs()
            guard statfs(path, &disk) == 0 else { return nil }
            let block = UInt64(disk.f_bsize)
        #else
            var disk: statvfs = statvfs()
            guard statvfs(path, &disk) == 0 else { return nil }
            let block = UInt64(disk.f_frsize)
        #endif
        return (UInt64(disk.f_bavail) &* block, UInt64(disk.f_blocks) &* block)
    }
}
