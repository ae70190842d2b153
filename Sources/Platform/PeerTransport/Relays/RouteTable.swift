package import MillraceBasics
package import NIOCore

/// Tracks which peers can be reached directly, and through which node to reach the others.
///
/// A connection may stay open long after the network has stopped carrying it, because the kernel only gives up after
/// several seconds. So each side reports every 50 ms which nodes it hears (``Pulse``). A peer counts as unreachable
/// when it falls silent, or when it says that it does not hear this node. Messages for it then go through a third node.
package struct RouteTable {
    package enum Route: Equatable {
        case direct
        /// Through this peer, which relays the message.
        case relayed(by: NodeID)
        case none
    }

    /// A peer whose direct connection has started or stopped working.
    package struct Change: Equatable {
        package var peer: NodeID
        package var isReachable: Bool

        package init(peer: NodeID, isReachable: Bool) {
            self.peer = peer
            self.isReachable = isReachable
        }
    }

    private struct Link {
        var peer: NodeID
        var lastHeard: NIODeadline
        /// The peer's last pulse on this connection; nil before the first one.
        var pulse: Pulse?
        var isReachable = true
    }

    private let silenceLimit: TimeAmount
    private let checkInterval: TimeAmount
    private var lastCheck: NIODeadline?
    /// The connected peers, sorted by id. There are so few that a scan is faster than a hash table.
    private var links: [Link] = []

    /// - Parameters:
    ///   - silenceLimit: how long a connected peer may be silent.
    ///   - checkInterval: how often ``check(at:)`` will be called.
    package init(silenceLimit: TimeAmount, checkInterval: TimeAmount) {
        self.silenceLimit = silenceLimit
        self.checkInterval = checkInterval
    }

    // MARK: Events

    /// Records a connection to `peer`, which may replace another one.
    package mutating func connected(_ peer: NodeID, at now: NIODeadline) {
        links.removeAll { $0.peer == peer }
        links.insert(Link(peer: peer, lastHeard: now), at: links.firstIndex { $0.peer > peer } ?? links.endIndex)
    }

    package mutating func disconnected(_ peer: NodeID) { links.removeAll { $0.peer == peer } }

    /// Records that bytes from `peer` have arrived.
    package mutating func heard(_ peer: NodeID, at now: NIODeadline) {
        for i in links.indices where links[i].peer == peer { links[i].lastHeard = max(links[i].lastHeard, now) }
    }

    package mutating func received(_ pulse: Pulse, from peer: NodeID) {
        for i in links.indices where links[i].peer == peer { links[i].pulse = pulse }
    }

    /// Checks all connections. Returns what has changed since the last call, sorted by id.
    package mutating func check(at now: NIODeadline) -> [Change] {
        discountPause(at: now)
        var changes: [Change] = []
        for i in links.indices {
            let isReachable = now - links[i].lastHeard < silenceLimit && links[i].pulse?.hearsReceiver != false
            guard isReachable != links[i].isReachable else { continue }
            links[i].isReachable = isReachable
            changes.append(Change(peer: links[i].peer, isReachable: isReachable))
        }
        return changes
    }

    /// If this process was paused, it may not have read what the peers sent in the meantime. So that time does not
    /// count as their silence.
    private mutating func discountPause(at now: NIODeadline) {
        defer { lastCheck = now }
        guard let lastCheck, now - lastCheck > checkInterval * 2 else { return }
        let pause = now - lastCheck - checkInterval
        for i in links.indices { links[i].lastHeard = min(now, links[i].lastHeard + pause) }
    }

    // MARK: Answers

    /// Whether the direct connection to `peer` worked at the last ``check(at:)``.
    package func isReachable(_ peer: NodeID) -> Bool { links.contains { $0.peer == peer && $0.isReachable } }

    package func route(to target: NodeID) -> Route {
        var relay: NodeID?
        var relayIsSure = false
        for link in links where link.isReachable {
            if link.peer == target { return .direct }
            // A peer that has not yet reported which nodes it reaches is better than no route.
            let isSure = link.pulse?.reaches.contains(target) == true
            guard isSure || link.pulse == nil, relay == nil || isSure && !relayIsSure else { continue }
            relay = link.peer
            relayIsSure = isSure
        }
        return relay.map { .relayed(by: $0) } ?? .none
    }

    /// Whether another node reaches `peer`, or has not yet reported which nodes it reaches.
    package func othersReach(_ peer: NodeID) -> Bool {
        links.contains { $0.peer != peer && $0.isReachable && $0.pulse?.reaches.contains(peer) != false }
    }

    /// Whether a relayed message may really come from `origin`. Correct nodes use no relay while the direct connection
    /// works. The origin may notice a failure a little earlier than this node.
    package func mayUseRelay(_ origin: NodeID, at now: NIODeadline) -> Bool {
        guard let link = links.first(where: { $0.peer == origin }) else { return true }
        return !link.isReachable || link.pulse?.hearsReceiver == false || now - link.lastHeard >= checkInterval * 2
    }

    /// The next pulse for `peer`.
    package func pulse(for peer: NodeID, at now: NIODeadline) -> Pulse {
        Pulse(
            hearsReceiver: links.contains { $0.peer == peer && now - $0.lastHeard < silenceLimit },
            reaches: links.filter { $0.isReachable && $0.peer != peer }.map(\.peer))
    }
}
