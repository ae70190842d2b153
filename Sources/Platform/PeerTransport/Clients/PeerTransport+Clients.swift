import Logging
import MillraceBasics
import MillraceConnections
import MillraceWire
public import NIOCore

// Embedded clients connect to a port of their own.

extension PeerTransport {
    /// Queues a message for a client, until the next ``flush()``. Messages for clients that are gone are dropped. A
    /// client that does not read its messages is disconnected.
    ///
    /// - Parameters:
    ///   - rest: the end of the message, if other clients get it, too. All share one copy.
    ///   - total: the size of everything that each new client gets in this way, in bytes.
    public func send(
        _ message: [UInt8], sharing rest: ByteBuffer = ByteBuffer(), of total: Int = 0, toClient id: UInt64
    ) {
        loop.assertInEventLoop()
        guard let client = clients[id], client.isOpen else { return }
        let maximumBytes = configuration.maximumBufferedBytesPerClient
        let own = client.ownBytes + Frame.lengthBytes + 1 + message.count
        let shared = client.bufferedBytes - client.ownBytes + rest.readableBytes
        // A client may still be reading one copy of the shared data when the next arrives, whatever their size.
        guard own <= maximumBytes, shared <= max(maximumBytes, 2 * total) else {
            return disconnect(
                client, "more than \(maximumBytes) bytes wait for a client that does not read them: connect again")
        }
        client.queue(message, sharing: rest)
        totals.clientMessagesSent += 1
        updateAllotment(of: client)
        guard !client.isDirty else { return }
        client.isDirty = true
        dirtyClients.append(client)
    }

    /// The connected clients, in the order in which they connected.
    public var clientIDs: [UInt64] { clients.keys.sorted() }

    /// The name and the token in a client's hello; nil if the client is gone.
    public func credentials(ofClient id: UInt64) -> (name: String, token: String)? {
        clients[id].map { ($0.name, $0.token) }
    }

    /// Disconnects the clients whose tokens are no longer valid.
    public func checkClientsAgain() {
        loop.assertInEventLoop()
        inCall {
            for id in clientIDs {
                guard let client = clients[id], let reason = configuration.clientRefusal?(client.token) else {
                    continue
                }
                client.refuse(Refusal(.unauthorised, reason))
            }
        }
    }

    /// The reason to refuse a client; nil to accept it.
    func refusal(ofClient reading: ClientHello.Reading) -> Refusal? {
        guard case .hello(let hello) = reading else {
            guard case .otherVersion(let version) = reading else { return nil }
            let remedy: String =
                version < ClientHello.version
                ? "build the program again with MillraceClient 0.6.0 or later" : "upgrade the nodes first"
            return Refusal(
                .otherVersion,
                "node \(configuration.node) speaks client protocol \(ClientHello.version), and this client speaks "
                    + "\(version): \(remedy)")
        }
        return configuration.clientRefusal?(hello.token).map { Refusal(.unauthorised, $0) }
    }

    var refusalOfTooManyClients: Refusal {
        Refusal(
            .tooManyClients,
            "node \(configuration.node) has reached its limit of \(configuration.maximumClients) clients: connect to another node"
        )
    }

    var refusalOfClientAtPeersPort: Refusal {
        let remedy =
            boundClientAddress.map { "give the client port \($0.port), where this node listens for clients" }
            ?? "start the node with --clients, and give the client that address"
        return Refusal(.wrongPort, "this port is for the nodes of the cluster: \(remedy)")
    }

    var refusalOfPeerAtClientsPort: Refusal {
        Refusal(
            .wrongPort,
            "node \(configuration.node) listens here for embedded clients: correct its address in --cluster on the node that"
                + " dials")
    }

    func refuseClient(_ connection: PeerConnection, _ refusal: Refusal) {
        totals.refusedClients += 1
        if refusal.reason == .otherVersion {
            // Its program must be built again, and the cluster's operator may be the first to notice.
            complainOnce(
                NodeID(0), .clientOfOtherVersion, "refused a client: \(refusal.text)", remote: connection.remoteAddress)
        } else {
            logger.debug("refused a client: \(refusal.text)", metadata: ["remote": "\(connection.remoteAddress)"])
        }
        connection.refuse(refusal)
    }

    /// Adds a client. If there are too many, the address with the most loses its newest. Nil if that is this client.
    func clientArrived(_ connection: PeerConnection, _ hello: ClientHello) -> ClientLink? {
        nextClient += 1
        let client = ClientLink(
            id: nextClient, hello: hello, connection: connection, budget: configuration.clientBudget,
            at: loop.now)
        switch clientTable.enter(client.id, from: client.address) {
        case .granted: break
        case .grantedInstead(let loser): clients[loser]?.dismiss(refusalOfTooManyClients)
        case .refused: return nil
        }
        clientTable.recognize(client.id, from: client.address)
        clients[client.id] = client
        totals.clientConnects += 1
        logger.debug(
            "client connected",
            metadata: ["client": "\(client.id)", "name": "\(client.name)", "remote": "\(connection.remoteAddress)"])
        return client
    }

    func deliver(_ message: ArraySlice<UInt8>, from client: ClientLink) throws(ProtocolViolation) {
        totals.clientMessagesReceived += 1
        guard let delegate else { return }
        do { try delegate.received(message, fromClient: client.id) } catch { throw ProtocolViolation("\(error)") }
    }

    /// Counts the memory that a client uses. If the node is short of memory, the client that uses the most is
    /// disconnected.
    func updateAllotment(of client: ClientLink) {
        let id = client.id
        let isGranted = client.updateAllotment {
            let bound = NIOLoopBound(self, eventLoop: loop)
            // Another connection needs the memory, perhaps on another thread.
            return { [loop] in loop.execute { bound.value.evict(id) } }
        }
        if !isGranted { evict(id) }
    }

    private func evict(_ id: UInt64) {
        guard let client = clients[id] else { return }
        disconnect(
            client,
            "node \(configuration.node) is short of memory, and this client used the most, for messages that were unfinished or"
                + " that it had not read: connect again")
    }

    private func disconnect(_ client: ClientLink, _ reason: String) {
        guard client.isOpen else { return }
        totals.clientsTooSlow += 1
        inCall { client.refuse(Refusal(.tooSlow, reason)) }
    }

    func clientGone(_ client: ClientLink) {
        guard clients.removeValue(forKey: client.id) != nil else { return }
        clientTable.leave(client.id, from: client.address)
        delegate?.clientDisconnected(client.id)
    }
}
