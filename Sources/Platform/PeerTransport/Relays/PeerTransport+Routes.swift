import Logging
import MillraceBasics
package import NIOCore

// Finds out which connections still work, long before the kernel does.

extension PeerTransport {
    /// The time until the next pulse: the first multiple of `interval` on the shared clock that is more than half an
    /// interval away. So a timer that fires a little early causes no second pulse.
    package static func timeToPulse(at reading: Int64, interval: TimeAmount) -> TimeAmount {
        let step = interval.nanoseconds
        let phase = (reading % step + step + step / 2) % step
        return .nanoseconds(step / 2 + step - phase)
    }

    func schedulePulse() {
        let interval = TimeAmount(configuration.pulseInterval)
        let wait = configuration.sharedClock.map { Self.timeToPulse(at: $0(), interval: interval) }
        nextPulse = loop.now + (wait ?? interval)
        pulseTimer = loop.assumeIsolated().scheduleTask(deadline: nextPulse) { [weak self] in
            guard let self, !isStopped else { return }
            pulse()
            schedulePulse()
        }
    }

    /// Every ``Configuration/pulseInterval``: tells all peers that this node is alive, and notices silent ones.
    package func pulse() {
        reviewRoutes()
        guard !isStopped else { return }
        sendPulses()
        pulseDatagrams()
        endSilentClients(at: loop.now)
        if needsSeeds { dialSeeds() }
    }

    func sendPulses() {
        let now = loop.now
        inCall {
            for peer in peers { peer.connection?.send(pulse(for: peer, at: now)) }
        }
    }

    /// Looks for the cluster at the seeds, except for those that are dialled as peers anyway.
    private func dialSeeds() {
        for seed in seeds where seed.timer == nil && !peers.contains(where: { $0.address == seed.address }) {
            dial(seed)
        }
    }

    private func pulse(for peer: Peer, at now: NIODeadline) -> Pulse {
        var pulse = routes.pulse(for: peer.id, at: now)
        pulse.cluster = handshake.cluster
        return pulse
    }

    /// Handles changes to the routes to the peers.
    func reviewRoutes() {
        for change in routes.check(at: loop.now) {
            // The delegate may have removed a peer or stopped this transport when it heard of the previous change.
            guard !isStopped, let peer = peer(change.peer), peer.connection != nil else { continue }
            if change.isReachable {
                peer.timer?.cancel()
                peer.timer = nil
                logger.debug("node \(peer.id) is heard again")
            } else {
                peer.dropQueue()
                complainOnce(
                    peer.id, .silent,
                    "the connection to node \(peer.id) is silent: messages go through other nodes, and it is dialled again"
                )
                let wait = peer.schedule.lost(
                    after: peer.lifetime(at: loop.now), dialledByUs: peer.pair.current?.dialler == configuration.node)
                // Wait for two pulses first. A peer that only paused for a moment answers by itself.
                dial(peer, after: configuration.pulseInterval * 2 + wait)
            }
            tell(peer, isConnected: change.isReachable)
        }
        reviewEndings()
    }

    /// Tells the delegate about a peer, unless it already knows.
    func tell(_ peer: Peer, isConnected: Bool) {
        guard peer.isToldConnected != isConnected else { return }
        peer.isToldConnected = isConnected
        if isConnected { delegate?.peerConnected(peer.id) } else { delegate?.peerDisconnected(peer.id) }
    }

    private func endSilentClients(at now: NIODeadline) {
        let limit = TimeAmount(configuration.clientSilenceLimit)
        for (_, client) in clients where now - client.lastHeard >= limit { client.end() }
    }
}
