import MillraceBasics
import MillraceWire
import NIOCore

extension PeerTransport {
    func heard(_ peer: Peer) { routes.heard(peer.id, at: loop.now) }

    func received(_ pulse: Pulse, from peer: Peer) {
        guard admits(peer) else { return }
        routes.received(pulse, from: peer.id)
        reviewRoutes()
        guard let cluster = peer.hello?.cluster, cluster != pulse.cluster else { return }
        peer.hello?.cluster = pulse.cluster
        leaveOtherCluster(peer)
    }

    func deliver(_ message: ArraySlice<UInt8>, from peer: Peer) throws(ProtocolViolation) {
        guard admits(peer) else { return }
        peer.statistics.messagesReceived += 1
        do { try delegate?.received(message, from: peer.id) } catch { throw ProtocolViolation("\(error)") }
    }

    /// Handles a message that goes through a third node. This node is either that third node or the destination. A
    /// message for another node must come directly from its origin, so it is relayed at most once.
    func relay(_ body: ArraySlice<UInt8>, from sender: Peer) throws(ProtocolViolation) {
        let relay = try RelayHeader(body)
        if relay.origin == Self.introducer {
            _ = received(introduction: relay.message, from: sender)
            return
        }
        guard admits(sender) else { return }
        let me = configuration.node
        guard relay.origin != me else {
            throw ProtocolViolation("node \(sender.id) relays a message that claims to be from node \(relay.origin)")
        }
        // During a membership change, some nodes learn of a new member before others.
        guard let origin = peer(relay.origin) else {
            sender.statistics.droppedRelays += 1
            return
        }
        if relay.destination == me {
            guard origin !== sender else {
                throw ProtocolViolation("node \(sender.id) relays a message of its own to us")
            }
            // A correct node asks for a relay only when it needs one. So a stranger who poses as one node cannot speak
            // for others whose connections work.
            guard routes.mayUseRelay(origin.id, at: loop.now) else {
                origin.statistics.droppedRelays += 1
                return
            }
            return open(relay.message, from: origin, through: sender.id)
        }
        guard origin === sender, relay.destination != sender.id else {
            throw ProtocolViolation(
                "node \(sender.id) asks to relay a message from node \(relay.origin) to node \(relay.destination)")
        }
        guard let destination = peer(relay.destination) else {
            sender.statistics.droppedRelays += 1
            return
        }
        guard routes.route(to: destination.id) == .direct else {
            destination.statistics.droppedUnreachable += 1
            return
        }
        guard hasRoom(destination, relay.message.count) else {
            destination.statistics.droppedFull += 1
            return
        }
        destination.queueRelay(from: origin.id, to: destination.id, relay.message, at: loop.now)
        destination.statistics.relayedFor += 1
        markDirty(destination)
    }

    /// Handles a relayed message for this node, once its signature has been checked. If something is wrong with it, the
    /// relaying node is not to blame, so its connection stays open.
    private func open(_ body: ArraySlice<UInt8>, from origin: Peer, through relay: NodeID) {
        let opening: RelayOpening =
            switch (origin.relays, origin.address) {
            case (let relays?, let address?): relays.open(body, at: address.host)
            // Without the origin's address, there is no way to tell which certificate to expect.
            case (_?, nil): .ignored
            case (nil, _): .message(body)
            }
        switch opening {
        case .message(let message):
            origin.statistics.messagesReceived += 1
            origin.statistics.relayedIn += 1
            do { try delegate?.received(message, from: origin.id) } catch {
                totals.violations += 1
                complainOnce(
                    origin.id, .violation, "node \(origin.id) broke the protocol, through node \(relay): \(error)")
            }
        case .later(let checked):
            // A slice would keep the whole read buffer alive.
            let copy = Array(body)
            checked.assumeIsolated().whenComplete { [weak self] _ in
                guard let self, !isStopped, peer(origin.id) === origin else { return }
                open(copy[...], from: origin, through: relay)
                burstEnded()
            }
        case .ignored:
            origin.statistics.droppedRelays += 1
        case .refused(let reason):
            origin.statistics.droppedRelays += 1
            totals.violations += 1
            complainOnce(
                origin.id, .forged,
                "a message that claims to come from node \(origin.id), through node \(relay), was refused: \(reason)")
        }
    }

    func burstEnded() {
        guard !isInCall else { return loop.assumeIsolated().execute { [self] in burstEnded() } }
        delegate?.readBurstEnded()
        // Flush the relayed messages, and what the delegate may have queued.
        flush()
    }

    func drained(_ client: ClientLink) {
        guard !isInCall else { return }
        inCall { client.drained() }
        updateAllotment(of: client)
    }

    func drained(_ peer: Peer) {
        // During a flush, the caller notices this itself.
        guard !isInCall else { return }
        inCall { peer.drained(droppingBefore: staleTime) }
    }
}
