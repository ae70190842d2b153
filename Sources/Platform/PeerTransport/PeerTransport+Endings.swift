package import MillraceBasics
import MillraceSystemCalls
import NIOCore
import NIOPosix

// Notices at once that a peer's process has ended. The kernel then closes its connections and refuses new ones.

extension PeerTransport {
    /// The maximum number of attempts after a lost connection. While a process ends, its port may still be open.
    private static let maximumKnocks = 5

    /// Schedules a check of whether a peer is still listening after its connection was lost.
    func knockSoon(at peer: Peer, attempt: Int = 1) {
        loop.assumeIsolated().scheduleTask(in: .milliseconds(attempt == 1 ? 1 : 10)) { [weak self] in
            self?.knock(at: peer, attempt: attempt)
        }
    }

    private func knock(at peer: Peer, attempt: Int) {
        guard !isStopped, peer.connection == nil, let address = peer.address else { return }
        let bootstrap = ClientBootstrap(group: loop).connectTimeout(TimeAmount(configuration.connectTimeout))
        connect(bootstrap, to: peer, at: address).whenComplete { [self] result in
            switch result {
            case .failure(let error): dialFailed(peer, error)
            case .success(let channel):
                channel.close(promise: nil)
                if attempt < Self.maximumKnocks { knockSoon(at: peer, attempt: attempt + 1) }
            }
        }
    }

    /// Records that nothing is listening at a peer's address.
    func dialFailed(_ peer: Peer, _ error: any Error) {
        // A node that has never been connected may be about to start.
        guard error.saysNobodyListens, peer.connection == nil, peer.statistics.connects > 0 else { return }
        peer.refusesConnections = true
        reviewEndings()
    }

    /// Whether another node reaches `peer`, as far as this one knows.
    package func othersReach(_ peer: NodeID) -> Bool { routes.othersReach(peer) }

    /// Tells the delegate whose processes have ended: nothing is listening at their addresses, and no other node
    /// reaches them. A firewall refuses connections too, but rarely from all nodes.
    func reviewEndings() {
        for peer in peers where peer.refusesConnections && !peer.isToldEnded && !othersReach(peer.id) {
            peer.isToldEnded = true
            delegate?.processEnded(of: peer.id)
        }
    }
}

extension Error {
    /// Whether a machine has refused a connection. It does so if no process is listening on the port.
    fileprivate var saysNobodyListens: Bool {
        switch self {
        case let error as IOError: error.errnoCode == ECONNREFUSED
        // A name may have several addresses.
        case let error as NIOConnectionError:
            !error.connectionErrors.isEmpty && error.connectionErrors.allSatisfy { $0.error.saysNobodyListens }
        default: false
        }
    }
}
