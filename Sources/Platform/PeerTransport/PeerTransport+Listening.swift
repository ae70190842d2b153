import Logging
public import MillraceBasics
import MillraceConnections
import NIOCore
import NIOPosix

extension PeerTransport {
    /// Who connects to a port. Nodes and embedded clients have separate ports, so applications need no access to the
    /// nodes' port.
    package enum Audience: Sendable {
        case peers
        case clients
    }

    func listen(at address: Address, for audience: Audience) -> EventLoopFuture<any Channel> {
        let bound = NIOLoopBound(self, eventLoop: loop)
        var bootstrap = ServerBootstrap(group: loop)
            .serverChannelOption(.backlog, value: 256)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelInitializer { [logger] channel in
                // Without it, a process that is out of file descriptors would try to accept in a tight loop.
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(
                        AcceptPauseHandler { error in
                            logger.warning(
                                "cannot accept \(audience); trying again in a second", metadata: ["error": "\(error)"])
                        })
                }
            }
            .childChannelOption(.writeBufferWaterMark, value: .init(low: 1, high: 1))
            .childChannelInitializer { channel in
                Self.hastenRetransmission(channel)
                // There may be many strangers and clients, so only a known peer gets a large buffer.
                do { try ReadBuffers.use(for: channel, keptBytes: 1 << 10) } catch {
                    return channel.eventLoop.makeFailedFuture(error)
                }
                return bound.value.initialise(accepted: channel, from: audience)
            }
        for (option, value) in socketOptions { bootstrap = bootstrap.childChannelOption(option, value: value) }
        let node = configuration.node
        return bootstrap.bind(host: address.host, port: address.port)
            .flatMapErrorThrowing {
                throw PeerTransportError(listeningAt: address, for: audience, node: node, error: $0)
            }
    }

    /// The address where this node listens for its peers; nil before it has started.
    public var boundAddress: Address? { listener.flatMap(Self.address) }

    /// The address where this node listens for embedded clients; nil before it has started, and if it accepts none.
    public var boundClientAddress: Address? { clientListener.flatMap(Self.address) }

    private static func address(of listener: any Channel) -> Address? {
        guard let address = listener.localAddress, let host = address.ipAddress, let port = address.port else {
            return nil
        }
        return Address(host: host, port: port)
    }
}
