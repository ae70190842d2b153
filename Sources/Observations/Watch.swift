public import Basics
public import LimiterCore

/// Tracks the cluster's watchers and the latest observation of each node.
///
/// A node that somebody watches asks all others once a second for their observations. They answer as long as they are
/// asked. So a cluster that nobody watches does no work for this.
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
    /// How long somebody counts as watching without asking again.
    static let patience: Int64 = 3_500_000_000
    /// The maximum number of nodes whose watchers and observations are remembered.
    public static let maximumNodes = 32

    private let node: NodeID
    /// Until when somebody watches at this node; nil if nobody does.
    private var watchedUntil: ClockTime?
    /// The keys that are followed at this node, each until its time.
    private var followed: [(key: FollowedKey, until: ClockTime)] = []
    /// The other nodes at which somebody watches.
    private var others: [NodeID: (keys: [FollowedKey], until: ClockTime)] = [:]
    private var askedAt: ClockTime?
    private var observedAt: ClockTime?
    private var heard: [NodeID: (observation: NodeObservation, at: ClockTime)] = [:]

    public init(node: NodeID) { self.node = node }

    /// Whether anybody watches this node.
    public var isWatched: Bool { watchedUntil != nil || !others.isEmpty }

    /// Somebody at this node watches the cluster now, and perhaps a key. Returns what is known, by node.
    public mutating func look(following key: FollowedKey?, now: ClockTime) -> [NodeObservation] {
        watchedUntil = now + Watch.patience
        if let key { follow(key, now: now) }
        return heard.filter { now - $0.value.at < Watch.patience }.sorted { $0.key < $1.key }.map(\.value.observation)
    }

    private mutating func follow(_ key: FollowedKey, now: ClockTime) {
        if let known = followed.firstIndex(where: { $0.key == key }) {
            followed[known].until = now + Watch.patience
        } else if followed.count < Watch.maximumFollowed {
            followed.append((key, now + Watch.patience))
            // The first answer about a new key should not take a second.
            askedAt = nil
            observedAt = nil
        }
    }

    /// Takes a message of another node.
    public mutating func receive(_ message: WatchMessage, from peer: NodeID, now: ClockTime) {
        switch message {
        case .watch(let keys):
            guard others[peer] != nil || others.count < Watch.maximumNodes else { return }
            if others[peer]?.keys != keys { observedAt = nil }
            others[peer] = (keys, now + Watch.patience)
        case .observation(var observation):
            // A node speaks only for itself.
            observation.node = peer
            guard heard[peer] != nil || heard.count < Watch.maximumNodes else { return }
            heard[peer] = (observation, now)
        }
    }

    /// Returns the work that is due.
    public mutating func tick(now: ClockTime) -> Work {
        guard isWatched else { return Work() }
        if let until = watchedUntil, until <= now { watchedUntil = nil }
        followed.removeAll { $0.until <= now }
        others = others.filter { $0.value.until > now }
        heard = heard.filter { now - $0.value.at < Watch.patience }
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
