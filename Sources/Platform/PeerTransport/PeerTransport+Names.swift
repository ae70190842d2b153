import Dispatch
import MillraceBasics
import NIOCore
import NIOPosix

// Looks names up outside the time that a dial may take. The bootstrap's own look-up would count towards it, and no
// connection would ever be made while a name server is slower than that.

extension PeerTransport {
    /// Connects to a peer. A name's last known addresses are dialled at once, and looked up for the next dial.
    func connect(
        _ bootstrap: ClientBootstrap, to peer: Peer, at address: Address
    ) -> EventLoopFuture<any Channel>.Isolated {
        if let literal: SocketAddress = try? SocketAddress(ipAddress: address.host, port: address.port) {
            return bootstrap.connect(to: literal).assumeIsolated()
        }
        let fresh: EventLoopFuture<[SocketAddress]> = peer.lookUp ?? lookUp(peer, at: address)
        let found: EventLoopFuture<[SocketAddress]> =
            peer.knownAddresses.isEmpty ? fresh : loop.makeSucceededFuture(peer.knownAddresses)
        return found.assumeIsolated().flatMap { [self] addresses in
            guard !isStopped else { return loop.makeFailedFuture(ChannelError.ioOnClosedChannel) }
            return bootstrap.resolver(KnownAddresses(addresses: addresses, loop: loop))
                .connect(host: address.host, port: address.port)
        }
    }

    /// Each peer has one look-up at a time, on a thread of its own. So one that hangs delays no other.
    private func lookUp(_ peer: Peer, at address: Address) -> EventLoopFuture<[SocketAddress]> {
        let promise: EventLoopPromise<[SocketAddress]> = loop.makePromise()
        peer.lookUp = promise.futureResult
        promise.futureResult.assumeIsolated().whenComplete { result in
            // Otherwise the peer has got another address meanwhile.
            guard peer.lookUp === promise.futureResult else { return }
            peer.lookUp = nil
            if case .success(let addresses) = result { peer.knownAddresses = addresses }
        }
        DispatchQueue(label: "millrace-lookup").async { [lookUpHost = configuration.lookUpHost] in
            do {
                let hosts: [String] = try lookUpHost(address.host)
                promise.succeed(hosts.compactMap { try? SocketAddress(ipAddress: $0, port: address.port) })
            } catch {
                promise.fail(LookUpFailure(description: "\(error)"))
            }
        }
        return promise.futureResult
    }
}

/// A peer's name cannot be looked up, so the peer is not to blame.
struct LookUpFailure: Error, CustomStringConvertible {
    var description: String
}

/// A resolver that knows its answer. The bootstrap then tries the addresses in the usual order.
private struct KnownAddresses: Resolver, Sendable {
    let addresses: [SocketAddress]
    let loop: any EventLoop

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        loop.makeSucceededFuture(addresses.filter { $0.protocol == .inet })
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        loop.makeSucceededFuture(addresses.filter { $0.protocol == .inet6 })
    }

    func cancelQueries() {}
}
