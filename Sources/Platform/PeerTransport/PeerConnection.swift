import Logging
import MillraceBasics
import MillraceConnections
import MillraceWire
import NIOCore

/// One TCP connection to a peer: the handshake, then frames.
final class PeerConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    enum State {
        /// This node dials. It sends nothing before ``begin()``, because a host name may have several addresses, and
        /// only one of the connections is used. Exits: begin, closed.
        case dialling(Peer, attempt: UInt64)
        /// This node has sent its hello. Exits: the listener's hello establishes the connection; a refusal, a violation
        /// or a timeout closes it.
        case helloSent(Peer, attempt: UInt64)
        /// The connection was accepted on the peers' port, and the dialler speaks first. Exits: a good hello is
        /// answered; anything else closes it.
        case awaitingHello
        /// This node has answered with its hello. Exits: the dialler's probe establishes the connection; anything else
        /// closes it.
        case awaitingConfirmation(Peer, Hello)
        /// The connection is established, and messages may pass.
        case established(Peer)
        /// Accepted on the clients' port. Exits: a good client hello establishes it; anything else closes it.
        case awaitingClientHello
        /// The other side is an embedded client, and messages may pass.
        case client(ClientLink)
        /// The connection has ended. The channel may still be sending a refusal.
        case closed
    }

    private(set) var state: State
    private let transport: PeerTransport
    private var context: ChannelHandlerContext?
    private var decoder = FrameDecoder(maximumFrameBytes: Frame.maximumHandshakeBytes)
    private var timeout: Scheduled<Void>?
    private var hasDelivered = false
    /// The last pulse that was sent, and whether messages were sent since a pulse was last due.
    private var lastPulse: Pulse?
    private var hasWritten = false

    init(transport: PeerTransport, state: State) {
        self.transport = transport
        self.state = state
    }

    var isOpen: Bool {
        if case .closed = state { false } else { true }
    }

    var remoteHost: String { context?.channel.remoteAddress?.ipAddress ?? "" }
    var countedAddress: String { context?.channel.remoteAddress?.countedAddress ?? "" }

    var remoteAddress: String {
        guard let address = context?.channel.remoteAddress, let host = address.ipAddress, let port = address.port else {
            return "an unknown address"
        }
        return Address(host: host, port: port).description
    }

    // MARK: - Called by the transport

    /// Sends this node's hello, because this dialled connection will be used.
    func begin() {
        guard case .dialling(let peer, let attempt) = state else { return }
        state = .helloSent(peer, attempt: attempt)
        guard let context, context.channel.isActive else { return end() }
        startTimeout(context)
        write(.hello, transport.hello(to: peer.id, attempt: attempt).encoded())
    }

    /// Writes whole frames. Returns whether the kernel took all of them at once. (The channel's high-water mark is one
    /// byte, so it is writable only when it is empty.)
    func write(_ frames: ByteBuffer) -> Bool {
        guard isOpen, let context else { return true }
        hasWritten = true
        context.writeAndFlush(wrapOutboundOut(frames), promise: nil)
        return context.channel.isWritable
    }

    /// Tells the peer that this node is alive. Skips the pulse while the peer is still reading earlier bytes. Also
    /// skips an unchanged pulse if messages were just sent, because they prove the same.
    func send(_ pulse: Pulse) {
        defer { hasWritten = false }
        guard case .established = state, context?.channel.isWritable == true else { return }
        guard !hasWritten || pulse != lastPulse else { return }
        lastPulse = pulse
        write(.pulse, pulse.encoded())
    }

    /// Tells the peer how to send datagrams.
    func send(_ offer: DatagramOffer) {
        guard case .established = state else { return }
        write(.datagrams, offer.encoded())
    }

    /// Tells the peer about this node.
    func send(introduction: [UInt8]) {
        guard case .established(let peer) = state, let context else { return }
        var frame = ByteBuffer()
        frame.append(relayFrom: PeerTransport.introducer, to: peer.id, introduction)
        context.writeAndFlush(wrapOutboundOut(frame), promise: nil)
    }

    /// Sends the reason, and then closes the connection.
    func refuse(_ refusal: Refusal) {
        guard isOpen, let context else { return }
        var frame = ByteBuffer()
        frame.append(.refusal, body: refusal.encoded())
        let written = context.writeAndFlush(wrapOutboundOut(frame))
        leaveState()
        // The refusal may be queued behind a batch that the other side does not read.
        startTimeout(context)
        // Let the other side close first, after it has read the refusal. If we close while unread bytes are waiting
        // here, the kernel resets the connection and the refusal is lost.
        written.assumeIsolated().whenComplete { _ in context.close(mode: .output, promise: nil) }
    }

    /// Closes the connection without giving a reason.
    func end() {
        guard isOpen else { return }
        context?.close(promise: nil)
        leaveState()
    }

    /// Closes the connection in any state. The future completes when the socket is closed.
    func closeNow() -> EventLoopFuture<Void>? {
        let closed = context?.channel.closeFuture
        end()
        context?.close(promise: nil)
        return closed
    }

    private func leaveState() {
        guard isOpen else { return }
        let last = state
        state = .closed
        // The other side may take a while to close, and nothing more is read from it.
        decoder = FrameDecoder(maximumFrameBytes: Frame.maximumHandshakeBytes)
        timeout?.cancel()
        timeout = nil
        transport.connectionEnded(self, was: last)
    }

    private func write(_ kind: Frame.Kind, _ body: [UInt8]) {
        guard let context else { return }
        var frame = ByteBuffer()
        frame.append(kind, body: body)
        context.writeAndFlush(wrapOutboundOut(frame), promise: nil)
    }

    // MARK: - Called by the channel

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        transport.connectionOpened(self)
        // For a dialled connection, the timeout starts with its hello.
        guard case .dialling = state else { return startTimeout(context) }
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        timeout?.cancel()
        timeout = nil
        self.context = nil
        // A channel that closes in the middle of a burst does not report the end of the burst.
        finishBurst()
        transport.connectionGone(self)
    }

    func channelInactive(context: ChannelHandlerContext) {
        leaveState()
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard isOpen else { return }
        if let failure = error as? ProtectionFailure {
            transport.unprotected(self, failure)
            return if let refusal = failure.refusal { refuse(refusal) } else { end() }
        }
        if let violation = error as? ProtocolViolation {
            transport.violated(self, violation)
            return refuse(Refusal(.violation, violation.description))
        }
        transport.logger.debug("peer connection failed", metadata: ["error": "\(error)", "remote": "\(remoteAddress)"])
        end()
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable {
            switch state {
            case .established(let peer): transport.drained(peer)
            case .client(let client): transport.drained(client)
            default: break
            }
        }
        context.fireChannelWritabilityChanged()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // When a write fails, NIO first reads what is left on the socket, inside the flush that failed. The connection
        // is about to end, so its last messages may get lost.
        guard isOpen, !transport.isInCall else { return }
        let buffer = unwrapInboundIn(data)
        switch state {
        case .established(let peer): transport.heard(peer)
        case .client(let client): client.lastHeard = context.eventLoop.now
        default: break
        }
        buffer.withUnsafeReadableBytes { decoder.append($0) }
        do throws(ProtocolViolation) {
            // The delegate may close this connection in the middle of a burst.
            while isOpen, let frame = try decoder.next() { try handle(frame) }
        } catch {
            transport.violated(self, error)
            refuse(Refusal(.violation, error.description))
        }
        switch state {
        case .established(let peer): peer.statistics.bytesReceived += UInt64(buffer.readableBytes)
        case .client(let client):
            decoder.reclaim()
            client.unfinishedBytes = decoder.buffered
            transport.updateAllotment(of: client)
        default: break
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        finishBurst()
        context.fireChannelReadComplete()
    }

    private func finishBurst() {
        guard hasDelivered else { return }
        hasDelivered = false
        transport.burstEnded()
    }

    // MARK: - Frames

    private func handle(_ frame: Frame) throws(ProtocolViolation) {
        // Most frames are messages, so check for them first.
        if frame.kind == .message, case .established(let peer) = state {
            hasDelivered = true
            return try transport.deliver(frame.body, from: peer)
        }
        if frame.kind == .message, case .client(let client) = state {
            hasDelivered = true
            return try transport.deliver(frame.body, from: client)
        }
        switch (state, frame.kind) {
        case (.established(let peer), .relay):
            hasDelivered = true
            try transport.relay(frame.body, from: peer)
        case (.established(let peer), .pulse):
            try transport.received(Pulse.read(frame.body), from: peer)
        case (.established(let peer), .datagrams):
            transport.received(try DatagramOffer.read(frame.body), from: peer)
        case (.helloSent(let peer, let attempt), .hello):
            try answered(by: peer, attempt: attempt, frame.body)
        case (.awaitingHello, .hello):
            try greeted(frame.body)
        case (.awaitingClientHello, .clientHello):
            try clientGreeted(frame.body)
        case (.awaitingHello, .greeting):
            let failure = ProtectionFailure.listenerHasNoSecret
            transport.unprotected(self, failure)
            if let refusal = failure.refusal { refuse(refusal) }
        case (.awaitingHello, .clientHello):
            let refusal = transport.refusalOfClientAtPeersPort
            transport.refuseClient(self, refusal)
        case (.awaitingClientHello, .hello):
            let refusal = transport.refusalOfPeerAtClientsPort
            transport.refusing(self, try Hello.read(frame.body), refusal)
            refuse(refusal)
        case (.client, .probe):
            break
        case (.awaitingConfirmation(let peer, let hello), .probe):
            confirmed(by: peer, hello)
        case (.helloSent, .refusal), (.awaitingConfirmation, .refusal), (.established, .refusal):
            let refusal = try Refusal.read(frame.body)
            transport.refused(by: self, refusal)
            end()
        case (_, let kind):
            throw ProtocolViolation("a frame of kind '\(kind)' at the wrong time")
        }
    }

    /// The first half of the listener's side of the handshake.
    private func greeted(_ body: ArraySlice<UInt8>) throws(ProtocolViolation) {
        let reading = try Hello.read(body)
        if let refusal = transport.refusal(of: reading, dialled: nil) {
            transport.refusing(self, reading, refusal)
            return refuse(refusal)
        }
        // Everything except a hello of a known version was refused.
        guard case .hello(let hello) = reading, let peer = transport.peer(hello.node) ?? transport.stranger(hello.node)
        else { return end() }
        guard isNode(peer) else { return }
        peer.noteCluster(in: hello)
        if let refusal = transport.refusal(of: ConnectionIdentity(diallerSaid: hello), of: peer) {
            transport.refusing(self, reading, refusal)
            return refuse(refusal)
        }
        state = .awaitingConfirmation(peer, hello)
        write(.hello, transport.hello(to: peer.id, attempt: hello.attempt).encoded())
    }

    /// Refuses the other side if it cannot be the node that it claims to be.
    private func isNode(_ peer: Peer) -> Bool {
        guard let channel = context?.channel, let address = peer.address,
            let objection = transport.configuration.protection?.objection(toNodeAt: address.host, on: channel)
        else { return true }
        let failure = ProtectionFailure.otherNode(peer.id, objection)
        transport.unprotected(self, failure)
        if let refusal = failure.refusal { refuse(refusal) }
        return false
    }

    /// Accepts or refuses an embedded client that has sent its hello.
    private func clientGreeted(_ body: ArraySlice<UInt8>) throws(ProtocolViolation) {
        let reading = try ClientHello.read(body)
        if let refusal = transport.refusal(ofClient: reading) { return transport.refuseClient(self, refusal) }
        guard case .hello(let hello) = reading else { return end() }
        guard let client = transport.clientArrived(self, hello) else {
            return transport.refuseClient(self, transport.refusalOfTooManyClients)
        }
        timeout?.cancel()
        timeout = nil
        transport.handshakeEnded(self)
        decoder.maximumFrameBytes = transport.configuration.maximumClientFrameBytes
        state = .client(client)
        write(
            .clientWelcome,
            ClientWelcome(
                node: transport.handshake.node, incarnation: transport.handshake.incarnation
            ).encoded())
        // The write may have shown that the client is gone.
        guard isOpen else { return }
        hasDelivered = true
        transport.delegate?.clientConnected(client.id)
    }

    /// The second half of the listener's side of the handshake.
    private func confirmed(by peer: Peer, _ hello: Hello) {
        let identity = ConnectionIdentity(diallerSaid: hello)
        // Another connection may have been established since the hello.
        if let refusal = transport.refusal(of: identity, of: peer) { return refuse(refusal) }
        establish(peer, hello, identity)
    }

    /// The dialler's side of the handshake.
    private func answered(by dialled: Peer, attempt: UInt64, _ body: ArraySlice<UInt8>) throws(ProtocolViolation) {
        let reading = try Hello.read(body)
        if case .hello(let hello) = reading, dialled.id == NodeID(0) { dialled.noteCluster(in: hello) }
        if let refusal = transport.refusal(of: reading, dialled: dialled.id) {
            transport.refusing(self, reading, refusal)
            return refuse(refusal)
        }
        guard case .hello(let hello) = reading else { return end() }
        // We now know which node answers at a seed. The seed itself may be a name for all nodes, for which none of them
        // has a certificate.
        guard let peer = transport.peer(hello.node) ?? transport.stranger(hello.node) else { return end() }
        guard isNode(peer) else { return }
        let identity = ConnectionIdentity(
            incarnation: hello.incarnation, dialler: transport.handshake.node, attempt: attempt)
        // The old connection works again. The new one was never confirmed, so drop it.
        if transport.isDispensable(identity, to: peer) { return end() }
        if let refusal = transport.refusal(of: identity, of: peer) {
            transport.refusing(self, reading, refusal)
            return refuse(refusal)
        }
        write(.probe, [])
        // The write may have shown that the other side is gone.
        guard isOpen else { return }
        dialled.dialling = nil
        establish(peer, hello, identity)
    }

    private func establish(_ peer: Peer, _ hello: Hello, _ identity: ConnectionIdentity) {
        timeout?.cancel()
        timeout = nil
        transport.handshakeEnded(self)
        decoder.maximumFrameBytes = transport.configuration.maximumFrameBytes
        decoder.retainedCapacity = 1 << 20
        // These fail only if the channel is closed.
        let options = context?.channel.syncOptions
        try? options?.setOption(.maxMessagesPerRead, value: 4)
        try? options?.setOption(
            .recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: PeerTransport.readBytes))
        state = .established(peer)
        transport.established(self, peer, hello, identity)
    }

    /// Ends a handshake or a refusal that takes too long.
    private func startTimeout(_ context: ChannelHandlerContext) {
        let limit = TimeAmount(transport.configuration.handshakeTimeout)
        timeout = context.eventLoop.assumeIsolated().scheduleTask(in: limit) { [weak self] in
            guard let self else { return }
            transport.logger.debug("peer handshake timed out", metadata: ["remote": "\(remoteAddress)"])
            _ = closeNow()
        }
    }
}
