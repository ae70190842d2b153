import NIOCore
import NIOPosix

enum RawConnection {
    /// A connection for any bytes, whose answers are ignored.
    static func open(_ address: SocketAddress) async throws -> any Channel {
        try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton).connect(to: address).get()
    }
}
