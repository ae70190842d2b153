import MillraceBasics
import NIOCore

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

extension PeerTransport {
    /// The options of every connection's socket.
    var socketOptions: [(ChannelOptions.Types.SocketOption, SocketOptionValue)] {
        var options: [(ChannelOptions.Types.SocketOption, SocketOptionValue)] = [
            // The transport writes whole batches, so waiting for more would only delay them.
            (.tcpOption(.tcp_nodelay), 1),
            (.socketOption(.so_keepalive), 1),
        ]
        #if os(Linux)
            let limit = configuration.unacknowledgedTimeout
            let seconds = max(2, Int(limit.components.seconds))
            let idle = seconds / 2
            options += [
                (.tcpOption(.init(rawValue: TCP_USER_TIMEOUT)), Int(limit / .milliseconds(1))),
                (.tcpOption(.init(rawValue: TCP_KEEPIDLE)), idle),
                (.tcpOption(.init(rawValue: TCP_KEEPINTVL)), 1),
                // The kernel accepts at most 127.
                (.tcpOption(.init(rawValue: TCP_KEEPCNT)), min(127, seconds - idle)),
            ]
        #endif
        return options
    }

    /// Sets options that only new kernels have. Others work without them (docs/operating/cluster.md).
    ///
    /// All messages for a peer share one connection, so one lost packet holds up all of them until it is sent again. By
    /// default that takes at least 200 ms, and the time doubles with each attempt. It can be longer than an election
    /// timeout.
    static func hastenRetransmission(_ channel: any Channel) {
        #if os(Linux)
            // Some C libraries lack the names: TCP_RTO_MAX_MS, TCP_RTO_MIN_US and TCP_DELACK_MAX_US. The last one makes
            // acknowledgements arrive before the first retransmission.
            for (option, value) in [(44, 1_000), (45, 20_000), (46, 10_000)] as [(CInt, SocketOptionValue)] {
                try? channel.syncOptions?.setOption(.tcpOption(.init(rawValue: option)), value: value)
            }
        #endif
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
