import Logging
import MillraceBasics
import MillraceWire
package import NIOCore
import NIOPosix

extension PeerTransport {
    /// Adds a connection's handlers. This is the only place that does.
    private func initialise(_ channel: any Channel, _ state: PeerConnection.State) -> EventLoopFuture<Void> {
        guard !isStopped else { return channel.eventLoop.makeFailedFuture(ChannelError.ioOnClosedChannel) }
        return channel.eventLoop.makeCompletedFuture {
            let protection: [any ChannelHandler]? =
                switch state {
                case .dialling: try configuration.protection?.makeHandlers(isDialler: true)
                case .awaitingHello: try configuration.protection?.makeHandlers(isDialler: false)
                default: nil
                }
            if case .awaitingClientHello = state { try configuration.prepareClientConnection?(channel) }
            try channel.pipeline.syncOperations.addHandlers(protection ?? [])
            try channel.pipeline.syncOperations.addHandler(PeerConnection(transport: self, state: state))
        }
    }

    package func initialise(accepted channel: any Channel, from audience: Audience) -> EventLoopFuture<Void> {
        initialise(channel, audience == .peers ? .awaitingHello : .awaitingClientHello)
    }

    func connectionOpened(_ connection: PeerConnection) {
        connections.append(connection)
        let id = ObjectIdentifier(connection)
        let loser =
            switch connection.state {
            case .awaitingHello: handshakes.begin(id, from: connection.countedAddress)
            case .awaitingClientHello: clientHandshakes.begin(id, from: connection.countedAddress)
            default: nil as ObjectIdentifier?
            }
        guard let loser else { return }
        totals.rejectedAccepts += 1
        _ = connections.first { ObjectIdentifier($0) == loser }?.closeNow()
    }

    func handshakeEnded(_ connection: PeerConnection) {
        handshakes.end(ObjectIdentifier(connection))
        clientHandshakes.end(ObjectIdentifier(connection))
    }

    func connectionGone(_ connection: PeerConnection) {
        handshakeEnded(connection)
        connections.removeAll { $0 === connection }
    }

    /// Dials now, if there is no connection.
    func dial(_ peer: Peer) {
        peer.timer?.cancel()
        peer.timer = nil
        guard !isStopped, !routes.isReachable(peer.id), peer.dialling == nil, let address = peer.address else { return }
        let attempt = peer.pair.nextAttempt()
        peer.dialling = attempt
        let bound = NIOLoopBound((self, peer), eventLoop: loop)
        var bootstrap = ClientBootstrap(group: loop)
            .connectTimeout(TimeAmount(configuration.connectTimeout))
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: Self.readBytes))
            .channelOption(.writeBufferWaterMark, value: .init(low: 1, high: 1))
            .channelInitializer { channel in
                Self.hastenRetransmission(channel)
                let (transport, peer) = bound.value
                return transport.initialise(channel, .dialling(peer, attempt: attempt))
            }
        for (option, value) in socketOptions { bootstrap = bootstrap.channelOption(option, value: value) }
        connect(bootstrap, to: peer, at: address).whenComplete { [self] result in
            switch result {
            case .success(let channel):
                guard peer.dialling == attempt, !isStopped,
                    let connection = try? channel.pipeline.syncOperations.handler(type: PeerConnection.self),
                    connection.isOpen
                else {
                    // The address was changed or the peer removed meanwhile, or the channel is closed already.
                    channel.close(promise: nil)
                    return dialEnded(peer, attempt)
                }
                connection.begin()
            case .failure(let error):
                if peer.dialling == attempt {
                    let what: String = error is LookUpFailure ? "cannot be found" : "does not answer"
                    complainOnce(
                        peer.id, .unreachable, "\(peer.name) \(what) at \(address); will keep trying (\(error))",
                        level: .info)
                }
                dialFailed(peer, error)
                dialEnded(peer, attempt)
            }
        }
    }

    private func dialEnded(_ peer: Peer, _ attempt: UInt64) {
        // Otherwise another dial has replaced this one.
        guard peer.dialling == attempt else { return }
        peer.dialling = nil
        peer.statistics.failedDials += 1
        dial(peer, after: peer.schedule.failed())
    }

    func dial(_ peer: Peer, after delay: Duration) {
        let isWanted = peer.id == NodeID(0) ? needsSeeds : self.peer(peer.id) === peer
        guard !isStopped, !routes.isReachable(peer.id), peer.dialling == nil, isWanted else { return }
        peer.timer?.cancel()
        peer.timer = loop.assumeIsolated().scheduleTask(in: TimeAmount(delay)) { [weak self, weak peer] in
            guard let self, let peer else { return }
            dial(peer)
        }
    }

    /// Whether this dial reached a process whose existing connection has recovered.
    func isDispensable(_ identity: ConnectionIdentity, to peer: Peer) -> Bool {
        routes.isReachable(peer.id) && peer.pair.current?.incarnation == identity.incarnation
    }

    /// Makes `connection` the peer's connection. It has finished its handshake, and ``refusal(of:of:)`` has accepted
    /// it.
    func established(_ connection: PeerConnection, _ peer: Peer, _ hello: Hello, _ identity: ConnectionIdentity) {
        if identity.dialler == configuration.node, peer.dialling == identity.attempt { peer.dialling = nil }
        // The peer may have been removed during the handshake.
        guard self.peer(peer.id) === peer, !isStopped else { return connection.end() }
        if let old = peer.connection {
            // From now on, nothing is read from the old connection.
            peer.disconnected(at: loop.now)
            routes.disconnected(peer.id)
            tell(peer, isConnected: false)
            old.refuse(handshake.redundant(peer.id))
            // The delegate may just have stopped this transport or removed the peer.
            guard self.peer(peer.id) === peer, !isStopped else { return connection.end() }
        }
        peer.pair.adopt(identity)
        peer.connected(through: connection, hello, at: loop.now)
        routes.connected(peer.id, at: loop.now)
        // A peer of an earlier release gets this far each time.
        complaints = complaints.filter { $0.key.node != peer.id || $0.key.cause == .refusedByUs(.otherVersion) }
        logger.info(
            "connected to node \(peer.id)",
            metadata: ["remote": "\(connection.remoteAddress)", "dialler": "\(identity.dialler)"])
        introduce(to: peer)
        offerDatagrams(to: peer)
        tell(peer, isConnected: true)
    }

    func connectionEnded(_ connection: PeerConnection, was state: PeerConnection.State) {
        guard !isInCall else {
            return loop.assumeIsolated().execute { [self] in connectionEnded(connection, was: state) }
        }
        switch state {
        case .helloSent(let peer, let attempt): dialEnded(peer, attempt)
        // The connect call reports the end of a `dialling` connection itself, because it may be trying several
        // addresses.
        case .dialling, .awaitingHello, .awaitingConfirmation, .awaitingClientHello, .closed: break
        case .client(let client): clientGone(client)
        case .established(let peer):
            // Otherwise another connection has replaced it.
            guard peer.connection === connection else { return }
            let dialledByUs = peer.pair.current?.dialler == configuration.node
            let lifetime = peer.disconnected(at: loop.now)
            routes.disconnected(peer.id)
            peer.pair.lost()
            guard !isStopped else { return }
            logger.info("connection to node \(peer.id) lost", metadata: ["lasted": "\(lifetime)"])
            dial(peer, after: peer.schedule.lost(after: lifetime, dialledByUs: dialledByUs))
            tell(peer, isConnected: false)
            // If the peer's process has ended, the others need to know immediately that this node cannot reach it
            // either.
            sendPulses()
            knockSoon(at: peer)
        }
    }
}
