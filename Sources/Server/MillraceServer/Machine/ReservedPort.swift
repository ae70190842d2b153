import MillraceSystemCalls
package import NIOCore

/// A TCP port that is kept for a server, as long as this object lives.
///
/// Its socket is bound as the servers bind theirs, but does not listen. So a server can listen on the port, the system
/// gives the port to no socket that asks for a free one, and no caller gets a connection that nobody answers.
///
/// On macOS, the socket would keep the server from listening. There the port is only tried, and is free again at once.
package final class ReservedPort: Sendable {
    package let number: Int
    private let file: CInt?

    /// With port 0, the system chooses a free one. Throws if a server could not listen at `address`.
    package init(_ address: SocketAddress) throws(IOError) {
        let file: CInt = SocketCalls.open(family: CInt(address.protocol.rawValue), type: SocketCalls.streamType)
        guard file >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        var isOn: CInt = 1
        setsockopt(file, SOL_SOCKET, SO_REUSEADDR, &isOn, socklen_t(MemoryLayout<CInt>.size))
        let code: CInt = address.withSockAddr { bind(file, $0, socklen_t($1)) == 0 ? 0 : errno }
        guard code == 0 else {
            close(file)
            throw IOError(errnoCode: code, reason: "bind")
        }
        // In both families, the port follows the first two bytes of an address. The system cuts the rest off.
        var (bound, length): ([UInt8], socklen_t) = ([0, 0, 0, 0], 4)
        bound.withUnsafeMutableBytes {
            _ = getsockname(file, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), &length)
        }
        if !SocketCalls.canListenOnBoundAddress { close(file) }
        self.file = SocketCalls.canListenOnBoundAddress ? file : nil
        number = Int(bound[2]) << 8 | Int(bound[3])
    }

    deinit { if let file { close(file) } }
}
