import Logging
import MillraceBasics
import NIOCore
import NIOPosix

// Short messages that may get lost can travel as datagrams. So a lost packet does not hold up those behind it.

extension PeerTransport {
    /// Opens the port for datagrams, which has the same number as the one for connections.
    func listenForDatagrams() -> EventLoopFuture<Void> {
        guard configuration.datagrams != nil, let address = boundAddress, !isStopped else {
            return loop.makeSucceededVoidFuture()
        }
        let bound = NIOLoopBound(self, eventLoop: loop)
        let node = configuration.node
        return DatagramBootstrap(group: loop)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 2_048))
            .channelOption(.maxMessagesPerRead, value: 64)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(DatagramReceiver(transport: bound.value))
                }
            }
            .bind(host: configuration.listen.host, port: address.port)
            .flatMapErrorThrowing {
                throw PeerTransportError(listeningAt: address, for: .peers, node: node, error: $0)
            }
            .assumeIsolated().map { [self] channel in
                datagramChannel = channel
                if isStopped { return channel.close(promise: nil) }
                channel.closeFuture.assumeIsolated().whenComplete { [self] _ in
                    datagramChannel = nil
                    listenAgainForDatagrams()
                }
            }.nonisolated()
    }

    /// The channel closes when the system reports an error for any datagram, such as "network unreachable".
    private func listenAgainForDatagrams() {
        guard !isStopped else { return }
        loop.assumeIsolated().scheduleTask(in: .seconds(1)) { [weak self] in
            self?.listenForDatagrams().assumeIsolated().whenFailure { _ in self?.listenAgainForDatagrams() }
        }
    }

    /// Tells a peer with a new connection how to send datagrams to this node.
    func offerDatagrams(to peer: Peer) {
        // The channel may be closed for a moment. It reopens on the same port.
        guard let protection = configuration.datagrams, let port = boundAddress?.port else { return }
        var generator = SystemRandomNumberGenerator()
        let offer = DatagramOffer(lane: generator.next(), port: UInt16(port), key: protection.makeKey())
        peer.datagrams = DatagramLane(offer: offer, protection)
        peer.connection?.send(offer)
    }

    func received(_ offer: DatagramOffer, from peer: Peer) {
        // This is expected if this node does not use datagrams, or the connection is brand new.
        guard let protection = configuration.datagrams, let host = peer.connection?.remoteHost else { return }
        peer.datagrams?.accept(offer, at: host, protection)
        // Both use datagrams once each has heard the other.
        sendDatagram([], to: peer)
        datagramChannel?.flush()
    }

    /// Sends a message as a datagram if it is short enough and if datagrams have arrived recently. Returns whether it
    /// did.
    func sendAsDatagram(_ message: [UInt8], to peer: Peer) -> Bool {
        guard let protection = configuration.datagrams, let lane = peer.datagrams,
            message.count + DatagramLane.headerBytes + protection.sealBytes <= DatagramLane.maximumBytes,
            lane.works(at: loop.now, limit: TimeAmount(configuration.silenceLimit))
        else { return false }
        sendDatagram(message, to: peer)
        peer.statistics.datagramsSent += 1
        return true
    }

    private func sendDatagram(_ message: [UInt8], to peer: Peer) {
        guard let channel = datagramChannel, channel.isWritable else { return }
        let limit = TimeAmount(configuration.silenceLimit)
        let next = message.isEmpty ? peer.datagrams?.pulse(at: loop.now, limit: limit) : peer.datagrams?.seal(message)
        guard let (address, bytes) = next else { return }
        hasDatagrams = true
        channel.write(AddressedEnvelope(remoteAddress: address, data: ByteBuffer(bytes: bytes)), promise: nil)
    }

    /// Shows all peers that datagrams arrive.
    func pulseDatagrams() {
        guard datagramChannel != nil else { return }
        for peer in peers where peer.datagrams != nil { sendDatagram([], to: peer) }
        flushDatagrams()
    }

    func flushDatagrams() {
        guard hasDatagrams else { return }
        hasDatagrams = false
        datagramChannel?.flush()
    }

    /// Handles a datagram from anywhere. One that no peer has sealed is dropped without an answer.
    func received(datagram: ByteBuffer) -> Bool {
        var reader = ByteReader(slice: Array(datagram.readableBytesView)[...])
        guard let lane = try? reader.read(UInt64.self), let number = try? reader.read(UInt64.self),
            let peer = peers.first(where: { $0.datagrams?.offer.lane == lane }),
            let sealed = try? reader.read(rawCount: reader.remaining),
            let message = peer.datagrams?.open(sealed, number: number, at: loop.now)
        else {
            totals.droppedDatagrams += 1
            return false
        }
        guard !message.isEmpty else { return false }
        peer.statistics.messagesReceived += 1
        peer.statistics.datagramsReceived += 1
        do { try delegate?.received(message[...], from: peer.id) } catch {
            totals.violations += 1
            complainOnce(peer.id, .violation, "node \(peer.id) broke the protocol: \(error)")
        }
        return true
    }
}

/// Passes datagrams to the transport.
private final class DatagramReceiver: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    private let transport: PeerTransport
    private var hasDelivered = false

    init(transport: PeerTransport) { self.transport = transport }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // A message that arrives while the transport is busy counts as lost.
        guard !transport.isInCall, !transport.isStopped else { return }
        if transport.received(datagram: unwrapInboundIn(data).data) { hasDelivered = true }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        if hasDelivered {
            hasDelivered = false
            transport.burstEnded()
        }
        context.fireChannelReadComplete()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // For example, "port unreachable" from a node that has just stopped. Reports are repeated over connections.
        transport.logger.debug("datagrams failed", metadata: ["error": "\(error)"])
    }
}
