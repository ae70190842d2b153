import Basics
import ClusterState
import Holders
import LimiterCore
import NodeRuntime
import Observations
import PeerTransport
import SystemTime
import WriteAheadLog

/// What a node counts and remembers for those who watch it. It is used only on the driver's loop.
struct NodeObserver {
    private let node: NodeID
    private var watch: Watch
    private var meter = TrafficMeter()
    private var timeline: [TimelineEntry] = []
    private var diskCheckedAt = ClockTime(ns: 0)
    private var isDiskSlow = false
    /// How long the decisions took that were not made in place.
    private(set) var delays = Latencies()

    /// A sync that takes longer is an event, in nanoseconds.
    private static let slowSync: UInt64 = 500_000_000

    init(node: NodeID) {
        self.node = node
        watch = Watch(node: node)
    }

    /// Some requests were decided that had been submitted at the same time.
    mutating func decided(_ count: Int, after nanoseconds: Int64) { delays.add(nanoseconds, count: count) }

    // MARK: Events

    mutating func note(_ kind: TimelineEntry.Kind, _ text: String) {
        if timeline.count == NodeObservation.maximumTimeline { timeline.removeFirst() }
        timeline.append(TimelineEntry(wallTimeMs: SystemClock.wall() / 1_000_000, kind: kind, text: text))
    }

    mutating func note(_ event: NodeEvent) {
        switch event {
        // All nodes hear of it, and say the same.
        case .leaderChanged(let leader?, let term): note(.leader, "node \(leader) leads (term \(term))")
        case .leaderChanged(nil, _): note(.leader, "node \(node) knows no leader")
        case .tookOver(let ranges): note(.takeover, "node \(node) took over \(ranges.count) of the key ranges")
        case .lost(let ranges): note(.takeover, "node \(node) gave up \(ranges.count) of the key ranges")
        case .rulesChanged(let count, let index):
            note(.rules, "\(count) \(count == 1 ? "rule is" : "rules are") in force since entry \(index)")
        case .membersChanged(let members):
            note(.members, "the members are \(members.map { "\($0.node)" }.joined(separator: ", "))")
        case .removed: note(.members, "node \(node) was removed")
        case .unreadable: note(.disk, "node \(node) cannot read what the cluster has committed")
        case .roleChanged, .formed, .upgraded, .assigning, .compacted, .adoptedSnapshot: break
        }
    }

    // MARK: Watching

    /// Somebody at this node watches the cluster.
    mutating func look(following key: FollowedKey?, now: ClockTime) -> [NodeObservation] {
        watch.look(following: key, now: now)
    }

    /// Takes a message of another node. Returns what is wrong with it, if anything is.
    mutating func receive(_ message: ArraySlice<UInt8>, from peer: NodeID, now: ClockTime) -> String? {
        do {
            watch.receive(try WatchMessage(decoding: message), from: peer, now: now)
            return nil
        } catch {
            return error.description
        }
    }

    /// Asks the other nodes and answers them, if it is time to.
    mutating func tick(
        _ runtime: inout NodeRuntime<DecisionPath>, log: WriteAheadLog, transport: PeerTransport, now: ClockTime
    ) {
        checkDisk(log, now: now)
        let work = watch.tick(now: now)
        if let question = work.question {
            transport.sendToAll(question.bytes)
        }
        if let keys = work.observes {
            let observation = observe(&runtime, following: keys, now: now)
            let bytes = WatchMessage.observation(observation).bytes
            for peer in watch.observed(observation, now: now) { transport.send(bytes, to: peer) }
        }
        if work.question != nil || work.observes != nil { transport.flush() }
    }

    private mutating func observe(
        _ runtime: inout NodeRuntime<DecisionPath>, following keys: [FollowedKey], now: ClockTime
    ) -> NodeObservation {
        var observation = NodeObservation(node: node)
        (observation.rules, observation.delays) = meter.read(
            TrafficMeter.Reading(
                inPlace: runtime.store.decisionsByRule, asked: runtime.decisionsByRule, delays: delays.summary),
            now: now)
        observation.keys = runtime.hotKeys(NodeObservation.maximumKeys, rule: nil, now: now).filter {
            $0.admittedPerSecond + $0.refusedPerSecond > 0
        }.map(\.withShortKey)
        observation.trialKeys = runtime.keysRefusedByTrials(NodeObservation.maximumKeys, now: now).map(\.withShortKey)
        for key in keys {
            // The limit of a key without a rule is known only while the key is busy.
            let known = runtime.key(key.key, ofRule: key.rule, now: now)
            let state = known ?? observation.keys.first { $0.rule == key.rule && $0.key == key.key }
            if let state { observation.followed.append(state) }
        }
        observation.timeline = timeline
        return observation
    }

    private mutating func checkDisk(_ log: WriteAheadLog, now: ClockTime) {
        guard now - diskCheckedAt > Watch.period else { return }
        diskCheckedAt = now
        let isSlow = log.statistics.lastSyncNanoseconds > NodeObserver.slowSync
        if isSlow, !isDiskSlow { note(.disk, "the disk of node \(node) takes more than half a second for a write") }
        isDiskSlow = isSlow
    }
}

extension PeerTransport {
    /// Sends a message to all other nodes. It skips nodes of version 0.1, which cannot read it.
    func sendToAll(_ bytes: [UInt8]) {
        for peer in statistics.peers.keys where !knowsOnlyOldVersion(peer) { send(bytes, to: peer) }
    }
}
