import MillraceBasics
import MillraceSystemCalls
import NIOCore

extension PeerTransport {
    /// The options of every connection's socket.
    var socketOptions: [(ChannelOptions.Types.SocketOption, SocketOptionValue)] {
        var options: [(ChannelOptions.Types.SocketOption, SocketOptionValue)] = [
            // The transport writes whole batches, so waiting for more would only delay them.
            (.tcpOption(.tcp_nodelay), 1),
            (.socketOption(.so_keepalive), 1),
        ]
        for (name, value) in SocketCalls.options(givingUpAfter: configuration.unacknowledgedTimeout) {
            options.append((.tcpOption(.init(rawValue: name)), SocketOptionValue(value)))
        }
        return options
    }

    /// Sets options that only new kernels have. Others work without them (docs/operating/cluster.md).
    ///
    /// All messages for a peer share one connection, so one lost packet holds up all of them until it is sent again. By
    /// default that takes at least 200 ms, and the time doubles with each attempt. It can be longer than an election
    /// timeout.
    static func hastenRetransmission(_ channel: any Channel) {
        for (name, value) in SocketCalls.fastRetransmission {
            try? channel.syncOptions?.setOption(.tcpOption(.init(rawValue: name)), value: SocketOptionValue(value))
        }
    }
}

extension PeerTransportError {
    /// The error for a port that cannot be opened, with what to do about it.
    init(listeningAt address: Address, for audience: PeerTransport.Audience, node: NodeID, error: any Error) {
        let (who, setting) =
            switch audience {
            case .peers: ("its peers", "the peer address of node \(node)")
            case .clients: ("embedded clients", "the address of --clients")
            }
        let what = "node \(node) cannot listen for \(who) on \(address)"
        switch (error as? IOError)?.errnoCode {
        case EADDRINUSE:
            self.init(
                .addressInUse,
                "\(what): another process uses that port, perhaps an earlier instance of this node; stop it, or"
                    + (audience == .peers
                        ? " give node \(node) another peer port on all nodes" : " choose another port for --clients"))
        case EADDRNOTAVAIL:
            self.init(
                .cannotListen,
                "\(what): that is not an address of this machine; correct \(setting), or listen on 0.0.0.0")
        case EACCES:
            self.init(
                .cannotListen, "\(what): permission denied; choose a port above 1023, or grant the right to use it")
        default:
            self.init(.cannotListen, "\(what): \(error); check \(setting)")
        }
    }
}
