/// A name that only one owner on this machine can hold. The kernel frees it at the end of the process.
///
/// On Linux, it is the name of a local socket. macOS has no such names, so there it is the lock of an empty file in
/// `/var/tmp`. The file stays, because removing it would let two processes lock two files of the same name.
package final class NameClaim: Sendable {
    private let descriptor: CInt

    /// Nil if somebody else holds the name. If the system cannot make the socket or the file, every claim succeeds.
    ///
    /// - Parameter name: at most 100 bytes, without a slash.
    package init?(_ name: String) {
        guard let descriptor: CInt = NameClaim.take(name) else { return nil }
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    private static func take(_ name: String) -> CInt? {
        #if canImport(Darwin)
            let flags: CInt = O_RDONLY | O_CREAT | O_EXLOCK | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC
            let descriptor: CInt = open("/var/tmp/" + name, flags, 0o444)
            return descriptor < 0 && errno == EWOULDBLOCK ? nil : descriptor
        #else
            #if canImport(Musl)
                let descriptor: CInt = SocketCalls.open(family: AF_UNIX, type: SOCK_DGRAM)
            #else
                let descriptor: CInt = SocketCalls.open(family: AF_UNIX, type: CInt(SOCK_DGRAM.rawValue))
            #endif
            var address = sockaddr_un()
            address.sun_family = sa_family_t(AF_UNIX)
            // A name that begins with a zero is not a file.
            let bytes: [UInt8] = [0] + Array(name.utf8)
            withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: bytes) }
            let length = socklen_t(MemoryLayout<sockaddr_un>.offset(of: \.sun_path)! + bytes.count)
            let result: CInt = withUnsafePointer(to: &address) { pointer in
                pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { bind(descriptor, $0, length) }
            }
            guard result != 0, errno == EADDRINUSE else { return descriptor }
            close(descriptor)
            return nil
        #endif
    }
}
