public import MillraceBasics
public import MillraceLimiterCore

/// Tracks the cluster's watchers and the latest observation of each node.
///
/// A node with a watcher asks all others for their observations once a second. They keep answering for as long as it
/// asks. So an unwatched cluster looks for no busy keys, and sends only ``NodeSummary``.
public struct Watch: Sendable {
    /// The work that is due.
    public struct Work: Equatable, Sendable {
        /// The question for all other nodes, if it is time to ask them again.
        public var question: WatchMessage?
        /// Whether this node's own observation is due, and the keys that it must contain.
        public var observes: [FollowedKey]?
    }

    /// The maximum number of keys that are followed at a time. Further ones are ignored.
    public static let maximumFollowed = 16
    /// How often nodes ask and observe, in nanoseconds.
    public static let period: Int64 = 1_000_000_000
    /// How long a watcher stays registered without asking again.
    static let timeout: Int64 = 3_500_000_000
    /// The maximum number of nodes whose watchers and observations are remembered.
    public static let maximumNodes = 32

    private let node: NodeID
    /// When the local watch expires; nil if there is none.
    private var watchedUntil: ClockTime?
    /// The keys that are followed at this node, each with its expiry time.
    private var followed: [(key: FollowedKey, until: ClockTime)] = []
    /// The other nodes that have watchers.
    private var others: [NodeID: (keys: [FollowedKey], until: ClockTime)] = [:]
    private var askedAt: ClockTime?
    private var observedAt: ClockTime?
    private var heard: [NodeID: (observation: NodeObservation, at: ClockTime)] = [:]

    public init(node: NodeID) { self.node = node }

    /// Whether anybody watches this node.
    public var isWatched: Bool { watchedUntil != nil || !others.isEmpty }

    /// Registers a local watcher, who may also follow a key. Returns the latest observation of each node.
    public mutating func look(following key: FollowedKey?, now: ClockTime) -> [NodeObservation] {
        watchedUntil = now + Watch.timeout
        if let key { follow(key, now: now) }
        return heard.filter { now - $0.value.at < Watch.timeout }.sorted { $0.key < $1.key }.map(\.value.observation)
    }

    private mutating func follow(_ key: FollowedKey, now: ClockTime) {
        if let known = followed.firstIndex(where: { $0.key == key }) {
            followed[known].until = now + Watch.timeout
        } else if followed.count < Watch.maximumFollowed {
            followed.append((key, now + Watch.timeout))
            // The first answer about a new key should not take a second.
            askedAt = nil
            observedAt = nil
        }
    }

    /// Handles a message from another node.
    public mutating func receive(_ message: WatchMessage, from peer: NodeID, now: ClockTime) {
        switch message {
        case .watch(let keys):
            guard others[peer] != nil || others.count < Watch.maximumNodes else { return }
            if others[peer]?.keys != keys { observedAt = nil }
            others[peer] = (keys, now + Watch.timeout)
        case .observation(var observation):
            // A node speaks only for itself.
            observation.node = peer
            guard heard[peer] != nil || heard.count < Watch.maximumNodes else { return }
            heard[peer] = (observation, now)
        // They belong to this node's timeline and history, which are kept even without watchers.
        case .trouble, .summary: break
        }
    }

    /// Returns the work that is due.
    public mutating func tick(now: ClockTime) -> Work {
        guard isWatched else { return Work() }
        if let until = watchedUntil, until <= now { watchedUntil = nil }
        followed.removeAll { $0.until <= now }
        others = others.filter { $0.value.until > now }
        heard = heard.filter { now - $0.value.at < Watch.timeout }
        var work = Work()
        if watchedUntil != nil, isDue(askedAt, now) {
            askedAt = now
            work.question = .watch(followed.map(\.key))
        }
        if isWatched, isDue(observedAt, now) {
            observedAt = now
            work.observes = keysToObserve
        }
        return work
    }

    private func isDue(_ last: ClockTime?, _ now: ClockTime) -> Bool { last.map { now - $0 >= Watch.period } ?? true }

    /// The keys that somebody follows here or elsewhere: those of this node first.
    private var keysToObserve: [FollowedKey] {
        var keys = followed.map(\.key)
        for (_, other) in others.sorted(by: { $0.key < $1.key }) {
            for key in other.keys where !keys.contains(key) { keys.append(key) }
        }
        return Array(keys.prefix(Watch.maximumFollowed))
    }

    /// Takes this node's own observation. Returns the other nodes that asked for it.
    public mutating func observed(_ observation: NodeObservation, now: ClockTime) -> [NodeID] {
        heard[node] = (observation, now)
        return others.keys.sorted()
    }
}
