import Glibc

/// Keeps two processes of one machine from running with copies of one data folder.
///
/// Both would vote and acknowledge under the same disk identity. So two leaders could be elected, and each would hand
/// out the same tokens. The folder's own lock does not help, because a copy is another folder.
///
/// The claim is the name of a local socket, which the kernel frees at the end of the process. The name contains the
/// random number of the disk, so only a process that can read the folder can take it.
final class DiskClaim: Sendable {
    private let descriptor: Int32

    /// Nil if another process has claimed the disk. If the system has no such sockets, every claim succeeds.
    init?(disk: UInt64) {
        let descriptor: Int32 = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        // A name that begins with a zero is not a file.
        let name = [0] + Array("millrace-disk-\(String(disk, radix: 16))".utf8)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: name) }
        let length = socklen_t(MemoryLayout<sockaddr_un>.offset(of: \.sun_path)! + name.count)
        let result = withUnsafePointer(to: &address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(descriptor, $0, length) }
        }
        if result != 0, errno == EADDRINUSE {
            close(descriptor)
            return nil
        }
        // Only now, or `deinit` would close the number again, when another thread may have got it.
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }
}
