/// The calls and options for sockets that differ between Linux and macOS.
package enum SocketCalls {
    /// An option at the level `IPPROTO_TCP`.
    package typealias TCPOption = (name: CInt, value: Int)

    /// `SOCK_STREAM`, which is not a number in Glibc.
    package static var streamType: CInt {
        #if canImport(Darwin) || canImport(Musl)
            return SOCK_STREAM
        #else
            return CInt(SOCK_STREAM.rawValue)
        #endif
    }

    /// Opens a socket that child processes do not inherit. Returns it, or -1 and sets `errno`.
    package static func open(family: CInt, type: CInt) -> CInt {
        #if canImport(Darwin)
            let descriptor: CInt = socket(family, type, 0)
            if descriptor >= 0 { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
            return descriptor
        #elseif canImport(Musl)
            return socket(family, type | SOCK_CLOEXEC, 0)
        #else
            return socket(family, type | CInt(SOCK_CLOEXEC.rawValue), 0)
        #endif
    }

    /// Sends one datagram to the Unix socket with this name. Returns false if that fails.
    package static func send(_ message: String, toUnixSocket name: [UInt8]) -> Bool {
        var address = sockaddr_un()
        guard name.count < MemoryLayout.size(ofValue: address.sun_path) else { return false }
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: name) }
        #if canImport(Darwin) || canImport(Musl)
            let descriptor: CInt = open(family: AF_UNIX, type: SOCK_DGRAM)
        #else
            let descriptor: CInt = open(family: AF_UNIX, type: CInt(SOCK_DGRAM.rawValue))
        #endif
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        let length = socklen_t(MemoryLayout.offset(of: \sockaddr_un.sun_path)! + name.count)
        return withUnsafePointer(to: address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                sendto(descriptor, message, message.utf8.count, 0, $0, length) >= 0
            }
        }
    }

    /// Whether a server can listen on an address that an idle socket is bound to, if both have `SO_REUSEADDR`.
    package static var canListenOnBoundAddress: Bool {
        #if canImport(Darwin)
            return false
        #else
            return true
        #endif
    }

    /// The options that end a connection if its peer acknowledges nothing for `limit`. They need `SO_KEEPALIVE`.
    package static func options(givingUpAfter limit: Duration) -> [TCPOption] {
        let seconds: Int = max(2, Int(limit.components.seconds))
        let idle: Int = seconds / 2
        #if canImport(Darwin)
            let timeouts: [TCPOption] = [(TCP_RXT_CONNDROPTIME, seconds), (TCP_KEEPALIVE, idle)]
        #else
            let timeouts: [TCPOption] = [(TCP_USER_TIMEOUT, Int(limit / .milliseconds(1))), (TCP_KEEPIDLE, idle)]
        #endif
        // Linux accepts at most 127 probes.
        let probes: [TCPOption] = [(TCP_KEEPINTVL, 1), (TCP_KEEPCNT, min(127, seconds - idle))]
        return timeouts + probes
    }

    /// The options that make TCP send a lost packet again sooner. Linux before 6.15 refuses them, and macOS has none.
    package static var fastRetransmission: [TCPOption] {
        #if canImport(Darwin)
            return []
        #else
            // Some C libraries lack the names: TCP_RTO_MAX_MS, TCP_RTO_MIN_US and TCP_DELACK_MAX_US. The last one makes
            // acknowledgements arrive before the first retransmission.
            return [(44, 1_000), (45, 20_000), (46, 10_000)]
        #endif
    }
}
