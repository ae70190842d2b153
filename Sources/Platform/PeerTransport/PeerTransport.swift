public import Logging
public import MillraceBasics
import MillraceConnections
import MillraceWire
public import NIOCore

/// Carries messages between the nodes of a cluster, over one TCP connection for each pair of nodes.
///
/// A message arrives at most once. It may get lost without notice when a connection breaks or is slow. If two nodes
/// have no working connection, their messages go through a third node. Messages on the same route arrive in order. When
/// the route changes, newer ones may overtake older ones.
///
/// Everything happens on one event loop. Call all methods there, except for the initialiser. The delegate is called
/// there, too.
///
///     let transport = PeerTransport(configuration: configuration, loop: loop, delegate: runtime, logger: logger)
///     transport.start()                        // listens and dials
///     transport.send(bytes, to: NodeID(2))     // queues
///     transport.flush()                        // writes what was queued for all peers
public final class PeerTransport {
    /// The result of ``send(_:to:)``.
    public enum SendResult: Hashable, Sendable {
        /// It waits for ``flush()`` on the direct connection.
        case queued
        /// It waits for ``flush()`` on the connection to a third node, which will relay it.
        case relayed
        /// Dropped: there is no route to that node now, or it is not a member.
        case unreachable
        /// Dropped: the queue for that node is full.
        case full
        /// Dropped: longer than ``Configuration/maximumMessageBytes``. That is a bug in the caller. It is logged and
        /// does not trap, since one oversized message should not crash the node.
        case tooLarge
    }

    let configuration: Configuration
    var handshake: HandshakeRules
    let logger: Logger
    let loop: any EventLoop
    private(set) weak var delegate: (any PeerTransportDelegate)?

    /// All peers, sorted by id. There are so few that a scan is faster than a hash table.
    private(set) var peers: [Peer] = []
    /// Where to ask for the cluster while this node is alone.
    private(set) var seeds: [Peer] = []
    /// Whether to dial the seeds even if no peer is missing, to learn whether there is a cluster at any of them.
    package var surveysSeeds = false
    private var dirty: [Peer] = []
    /// All connections whose channels exist, in any state.
    var connections: [PeerConnection] = []
    package private(set) var listener: (any Channel)?
    package private(set) var clientListener: (any Channel)?
    /// For short messages that may get lost; nil without ``Configuration/datagrams``.
    var datagramChannel: (any Channel)?
    /// Whether datagrams wait for a flush.
    var hasDatagrams = false
    private(set) var isStopped = false
    private var hasStarted = false
    /// True during calls that may make a channel report something. The delegate hears of it afterwards, so that it is
    /// never called from inside its own call.
    private(set) var isInCall = false
    /// Accepted connections that have not said yet which peer they are.
    var handshakes: PendingHandshakes<ObjectIdentifier>
    /// The same for embedded clients. They have separate capacity, so that they cannot displace peers.
    var clientHandshakes: PendingHandshakes<ObjectIdentifier>
    var routes: RouteTable
    var pulseTimer: Scheduled<Void>?
    /// When the transport wakes its loop next.
    package internal(set) var nextPulse = NIODeadline.distantFuture
    /// Embedded clients, by the number of their connection.
    var clients: [UInt64: ClientLink] = [:]
    var clientTable: ConnectionTable<String>
    var dirtyClients: [ClientLink] = []
    var nextClient: UInt64 = 0
    var totals = PeerTransportStatistics()
    /// When each complaint was last logged.
    var complaints: [Complaint: NIODeadline] = [:]
    /// What this node tells its peers about itself; nil for nothing.
    var introduction: [UInt8]?
    var fatalsTold: Set<PeerTransportError.Code> = []

    /// The size of a read, in bytes. It is large so that a burst of small messages takes few system calls.
    static let readBytes = 256 << 10

    /// - Parameter delegate: held weakly.
    public init(
        configuration: Configuration, loop: any EventLoop, delegate: any PeerTransportDelegate, logger: Logger
    ) {
        configuration.checkInvariants()
        self.configuration = configuration
        self.loop = loop
        self.delegate = delegate
        var logger = logger
        logger[metadataKey: "node"] = "\(configuration.node)"
        self.logger = logger
        handshakes = PendingHandshakes(maximum: configuration.maximumHandshakes)
        clientHandshakes = PendingHandshakes(maximum: configuration.maximumHandshakes)
        clientTable = ConnectionTable(maximum: configuration.maximumClients, sparedStrangers: 0)
        routes = RouteTable(
            silenceLimit: TimeAmount(configuration.silenceLimit),
            checkInterval: TimeAmount(configuration.pulseInterval))
        handshake = HandshakeRules(
            cluster: configuration.cluster, node: configuration.node,
            incarnation: configuration.incarnation)
        let ids = Array(configuration.peers.keys) + configuration.expected
        for id in ids.sorted() { peers.append(makePeer(id, configuration.peers[id])) }
        seeds = configuration.seeds.map { makePeer(NodeID(0), $0) }
    }

    // MARK: - Start and stop

    /// Listens for peers and clients, then dials the peers. Fails with a ``PeerTransportError`` if it cannot listen.
    public func start() -> EventLoopFuture<Void> {
        loop.preconditionInEventLoop()
        precondition(!hasStarted && !isStopped, "a transport is started once")
        hasStarted = true
        return listen(at: configuration.listen, for: .peers).assumeIsolated()
            .flatMap { [self] channel in
                listener = channel
                guard let address = configuration.clientListen, !isStopped else {
                    return loop.makeSucceededVoidFuture()
                }
                return listen(at: address, for: .clients).assumeIsolated().map { self.clientListener = $0 }
                    .nonisolated()
            }
            .flatMap { self.listenForDatagrams() }
            .map { [self] in
                guard !isStopped else { return closeListeners() }
                schedulePulse()
                for peer in peers { dial(peer) }
            }
            .nonisolated()
    }

    /// Closes everything. The future completes when the ports are free again. The delegate is not called any more.
    ///
    /// The kernel still sends what was flushed and fits into its buffers.
    public func stop() -> EventLoopFuture<Void> {
        loop.preconditionInEventLoop()
        isStopped = true
        delegate = nil
        pulseTimer?.cancel()
        for peer in peers { peer.timer?.cancel() }
        closeListeners()
        var closing = [listener, clientListener, datagramChannel].compactMap(\.?.closeFuture)
        for connection in connections {
            if let closed = connection.closeNow() { closing.append(closed) }
        }
        return EventLoopFuture.andAllComplete(closing, on: loop)
    }

    private func closeListeners() {
        listener?.close(promise: nil)
        clientListener?.close(promise: nil)
        datagramChannel?.close(promise: nil)
    }

    /// Adds a peer or changes its address. A change ends a dial to the old address. An existing connection stays,
    /// because it was checked by id.
    public func setPeer(_ id: NodeID, address: Address) {
        loop.preconditionInEventLoop()
        precondition(
            id != configuration.node && id.rawValue != 0, "node \(id) cannot be a peer of node \(configuration.node)")
        guard let peer = peer(id) else {
            let peer = makePeer(id, address)
            peers.insert(peer, at: peers.firstIndex { $0.id > id } ?? peers.endIndex)
            if listener != nil { dial(peer) }
            return
        }
        guard peer.address != address else { return }
        peer.address = address
        peer.dialling = nil
        if listener != nil, peer.connection == nil { dial(peer) }
    }

    /// Removes a peer. Its connection is closed, and new ones are refused.
    public func removePeer(_ id: NodeID) {
        loop.preconditionInEventLoop()
        guard let index = peers.firstIndex(where: { $0.id == id }) else { return }
        let peer = peers.remove(at: index)
        peer.timer?.cancel()
        peer.dialling = nil
        totals.peers[id] = nil
        routes.disconnected(id)
        guard let connection = peer.connection else { return }
        inCall {
            connection.refuse(Refusal(.unknownNode, "node \(id) was removed from the cluster"))
        }
    }

    private func makePeer(_ id: NodeID, _ address: Address?) -> Peer {
        var seeds = SplitMix64(
            seed: configuration.seed ^ UInt64(id.rawValue) << 32 ^ UInt64(configuration.node.rawValue))
        return Peer(
            id: id, address: address, pair: PairState(isProtected: configuration.protection != nil),
            schedule: DialSchedule(
                isPrimary: configuration.node > id, base: configuration.reconnectBase, cap: configuration.reconnectCap,
                healthyAfter: configuration.healthyAfter, reverseDialAfter: configuration.reverseDialAfter,
                seed: seeds.next()),
            relays: configuration.protection?.makeRelaySession(
                RelayEnds(node: configuration.node, incarnation: configuration.incarnation, peer: id), loop: loop))
    }

    // MARK: - Membership

    /// Tells the transport which cluster this node belongs to, once the log says so. Connections to nodes of other
    /// clusters end.
    public func join(cluster: UInt64) {
        loop.preconditionInEventLoop()
        guard cluster != handshake.cluster else { return }
        handshake.cluster = cluster
        inCall { for peer in peers { leaveOtherCluster(peer) } }
    }

    /// Whether to accept nodes of this cluster that are not among the peers. A node that has missed membership changes
    /// needs them to catch up. They stay peers until the next ``setPeers(_:)``.
    public var acceptsUnknownMembers: Bool {
        get { handshake.acceptsUnknownMembers }
        set { handshake.acceptsUnknownMembers = newValue }
    }

    /// Looks for the cluster at other addresses (``Configuration/seeds``).
    public func setSeeds(_ addresses: [Address]) {
        loop.preconditionInEventLoop()
        let gone = seeds.filter { !addresses.contains($0.address!) }
        for seed in gone {
            seed.timer?.cancel()
            seed.dialling = nil
        }
        let new = addresses.filter { address in !seeds.contains { $0.address == address } }
        seeds = seeds.filter { seed in !gone.contains { $0 === seed } } + new.map { makePeer(NodeID(0), $0) }
    }

    /// Whether there is no connection to any other node.
    private var isAlone: Bool { peers.allSatisfy { $0.connection == nil } }

    /// Whether to dial the seeds: this node surveys them, is alone, may have missed that members moved, or needs a node
    /// that it can only find through them.
    package var needsSeeds: Bool {
        surveysSeeds || isAlone || acceptsUnknownMembers || peers.contains { $0.connection == nil && isExpected($0) }
    }

    private func isExpected(_ peer: Peer) -> Bool { peer.address == nil && configuration.expected.contains(peer.id) }

    /// The maximum number of nodes without a known address.
    package static let maximumStrangers = 16

    /// A new peer whose address this node does not know: a member has found this node, or was found at a seed. Nil if
    /// there are too many.
    func stranger(_ id: NodeID) -> Peer? {
        let strangers = peers.filter { $0.address == nil && !isExpected($0) }
        if strangers.count >= Self.maximumStrangers {
            guard let gone = strangers.first(where: { $0.connection == nil }) else { return nil }
            removePeer(gone.id)
        }
        let peer = makePeer(id, nil)
        peers.insert(peer, at: peers.firstIndex { $0.id > id } ?? peers.endIndex)
        return peer
    }

    // MARK: - Sending

    /// Queues a message for `target`; it leaves at the next ``flush()``.
    ///
    /// The message is copied. ``statistics`` counts dropped messages. If it may get lost without harm, it can travel as
    /// a datagram: then it does not wait for earlier messages.
    @discardableResult
    public func send(_ message: [UInt8], to target: NodeID, asDatagram: Bool = false) -> SendResult {
        loop.assertInEventLoop()
        // A member may be removed while the caller prepares messages for it.
        guard let peer = peer(target) else { return .unreachable }
        if asDatagram, sendAsDatagram(message, to: peer) { return .queued }
        guard message.count <= configuration.maximumMessageBytes else {
            peer.statistics.droppedTooLarge += 1
            complainOnce(
                target, .tooLarge,
                "a message to node \(target) of \(message.count) bytes was dropped, at most"
                    + " \(configuration.maximumMessageBytes) are allowed: this is a bug in Millrace, please report it")
            return .tooLarge
        }
        let next: Peer? =
            switch routes.route(to: target) {
            case .direct: peer
            case .relayed(let relay): self.peer(relay)
            case .none: nil
            }
        guard let next else {
            peer.statistics.droppedUnreachable += 1
            return .unreachable
        }
        let body = next === peer ? message : peer.relays?.sign(message) ?? message
        guard hasRoom(next, body.count) else {
            peer.statistics.droppedFull += 1
            return .full
        }
        markDirty(next)
        if next === peer {
            peer.queueMessage(body, at: loop.now)
            peer.statistics.messagesSent += 1
            return .queued
        }
        next.queueRelay(from: configuration.node, to: target, body, at: loop.now)
        peer.statistics.relayedAway += 1
        return .relayed
    }

    /// Writes all queued messages, with one write for each peer.
    public func flush() {
        flushDatagrams()
        guard !dirty.isEmpty || !dirtyClients.isEmpty else { return }
        inCall {
            for client in dirtyClients {
                client.isDirty = false
                client.write()
                updateAllotment(of: client)
            }
            dirtyClients.removeAll(keepingCapacity: true)
            for peer in dirty {
                peer.isDirty = false
                peer.write(droppingBefore: staleTime)
            }
            dirty.removeAll(keepingCapacity: true)
        }
    }

    /// Messages that were queued before this time are too old to be sent.
    var staleTime: NIODeadline { loop.now - TimeAmount(configuration.queueingLimit) }

    /// Whether there is a working direct connection to `peer`.
    public func isConnected(_ peer: NodeID) -> Bool { routes.isReachable(peer) }

    /// The peers to which there is a working direct connection, in ascending order.
    public var connectedPeers: [NodeID] { peers.map(\.id).filter { isConnected($0) } }

    /// Replaces the set of peers. It adds and updates peers like ``setPeer(_:address:)``, and removes all others. A
    /// node listed without an address keeps its current one, or has to dial this node.
    public func setPeers(_ addresses: [NodeID: Address?]) {
        for peer in peers where !addresses.keys.contains(peer.id) { removePeer(peer.id) }
        for (id, address) in addresses.sorted(by: { $0.key < $1.key }) {
            if let address { setPeer(id, address: address) } else if peer(id) == nil { _ = stranger(id) }
        }
    }

    /// The current counters.
    public var statistics: PeerTransportStatistics {
        var statistics = totals
        statistics.clients = UInt64(clients.count)
        for peer in peers { statistics.peers[peer.id] = peer.statistics }
        return statistics
    }

    /// The number of connections, in any state.
    package var openConnections: Int { connections.count }

    func hasRoom(_ peer: Peer, _ messageBytes: Int) -> Bool {
        peer.bufferedBytes + Frame.lengthBytes + Frame.relayHeaderBytes + messageBytes
            <= configuration.maximumBufferedBytesPerPeer
    }

    func markDirty(_ peer: Peer) {
        guard !peer.isDirty else { return }
        peer.isDirty = true
        dirty.append(peer)
    }

    func inCall(_ body: () -> Void) {
        let before = isInCall
        isInCall = true
        defer { isInCall = before }
        body()
    }

    func peer(_ id: NodeID) -> Peer? {
        for peer in peers where peer.id == id { return peer }
        return nil
    }
}
