import Logging
import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceObservations
import MillraceOwners
import MillracePeerTransport
import MillraceSystemTime
import Raft
import WriteAheadLog

/// What a node counts and remembers for those who watch it. It is used only on the driver's loop.
struct NodeObserver {
    private let node: NodeID
    private let logger: Logger
    private var watch: Watch
    private var meter = TrafficMeter()
    /// The meter's last result, and when it was read.
    private var measured: (rules: [RuleTraffic], delays: DurationHistogram) = ([], DurationHistogram())
    private var measuredAt: ClockTime?
    private var shortage = KeyShortage()
    private var overloads = OverloadWatch()
    /// Set when ``OverloadWatch/rules`` has changed.
    private var overloadedRules: [String]?
    private(set) var history = ClusterHistory()
    private var timeline: [TimelineEntry] = []
    private var isDiskSlow = false
    /// How long the decisions took that were not made in place.
    private(set) var delays = Latencies()

    /// A sync that takes longer is an event, in nanoseconds.
    private static let slowSync: UInt64 = 500_000_000

    init(node: NodeID, logger: Logger) {
        self.node = node
        self.logger = logger
        watch = Watch(node: node)
    }

    /// Some requests were decided that had been submitted at the same time.
    mutating func decided(_ count: Int, after nanoseconds: Int64) { delays.add(nanoseconds, count: count) }

    // MARK: Events

    mutating func note(_ kind: TimelineEntry.Kind, _ text: String) {
        add(TimelineEntry(wallTimeMs: SystemClock.wall() / 1_000_000, kind: kind, text: text))
    }

    private mutating func add(_ entry: TimelineEntry) {
        if timeline.count == NodeObservation.maximumTimeline { timeline.removeFirst() }
        timeline.append(entry)
    }

    /// The wall clock has jumped by `step` nanoseconds against the monotonic one.
    mutating func clockJumped(by step: Int64, transport: PeerTransport) {
        // After a jump back, the new time would hide the entry among old ones.
        let time = SystemClock.wall() - min(0, step)
        tell(.clock, "a clock of node \(node) jumped by \(step / 1_000_000) ms", at: time, transport)
    }

    /// Puts a problem of this node on the timelines of all nodes.
    private mutating func tell(_ kind: TimelineEntry.Kind, _ text: String, at wall: Int64, _ transport: PeerTransport) {
        let entry = TimelineEntry(wallTimeMs: wall / 1_000_000, kind: kind, text: text)
        add(entry)
        transport.sendToAll(WatchMessage.trouble(entry).bytes)
        transport.flush()
    }

    /// A node that `isCatchingUp` after its start applies old entries, whose changes have not happened now.
    mutating func note(_ event: NodeEvent, isCatchingUp: Bool) {
        switch event {
        case .rulesChanged where isCatchingUp, .ruleMoved where isCatchingUp, .membersChanged where isCatchingUp: break
        // All nodes hear of it, and say the same.
        case .leaderChanged(let leader?, let term): note(.leader, "node \(leader) leads (term \(term))")
        case .leaderChanged(nil, _): note(.leader, "node \(node) knows no leader")
        case .tookOver(let ranges): note(.takeover, "node \(node) took over \(ranges.count) of the key ranges")
        case .lost(let ranges): note(.takeover, "node \(node) gave up \(ranges.count) of the key ranges")
        case .rulesChanged(let count, let index):
            note(.rules, "\(count) \(count == 1 ? "rule is" : "rules are") in force since entry \(index)")
        case .ruleMoved(let rule, let cause): note(.rules, "rule \(rule) has moved to the log, after \(cause.text)")
        case .membersChanged(let members):
            note(.members, "the members are \(members.map { "\($0.node)" }.joined(separator: ", "))")
        case .removed: note(.members, "node \(node) was removed")
        case .unreadable: note(.disk, "node \(node) cannot read what the cluster has committed")
        case .roleChanged, .formed, .upgraded, .assigning, .compacted, .adoptedSnapshot, .digested: break
        }
    }

    // MARK: Watching

    /// Somebody at this node watches the cluster. Keys get their present owners, since observations may be older than
    /// a takeover.
    mutating func look(
        following key: FollowedKey?, _ runtime: borrowing NodeRuntime<SharedAllowances>, now: ClockTime
    ) -> [NodeObservation] {
        var observations = watch.look(following: key, now: now)
        for i in observations.indices {
            for list in [\NodeObservation.keys, \.trialKeys, \.followed] {
                let keys = observations[i][keyPath: list]
                observations[i][keyPath: list] = keys.map { runtime.located($0, in: RangeID($0.range)) }
            }
        }
        return observations
    }

    /// Takes a message of another node. Throws if it is malformed.
    mutating func receive(_ message: ArraySlice<UInt8>, from peer: NodeID, now: ClockTime) throws {
        let message = try WatchMessage(decoding: message)
        if case .trouble(let entry) = message { add(entry) }
        if case .summary(let summary) = message { history.hear(summary, from: peer, now: now) }
        watch.receive(message, from: peer, now: now)
    }

    /// Asks the other nodes and answers them, if it is time to.
    mutating func tick(
        _ runtime: inout NodeRuntime<SharedAllowances>, log: WriteAheadLog, transport: PeerTransport, now: ClockTime
    ) {
        checkDisk(log, transport)
        if measuredAt.map({ now - $0 >= Watch.period }) ?? true {
            checkRoom(&runtime, now: now)
            checkOverloads(runtime.store.overloads.byRule, now: now)
            measure(runtime, transport: transport, now: now)
        }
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

    /// Reads the counters, sends this node's summary to the others, and adds a second to the history.
    private mutating func measure(
        _ runtime: borrowing NodeRuntime<SharedAllowances>, transport: PeerTransport, now: ClockTime
    ) {
        measuredAt = now
        measured = meter.read(
            TrafficMeter.Reading(
                inPlace: runtime.store.decisionsByRule, asked: runtime.decisionsByRule, delays: delays.summary),
            now: now)
        let view: NodeView = runtime.view
        var summary = NodeSummary(problem: runtime.notReadyReason(now: now))
        let trials: Set<String> = Set(view.rules.lazy.filter { $0.rule.tries != nil }.map(\.rule.name))
        summary.traffic = TrafficTotals(measured.rules, trials: trials)
        summary.keyBudgetUsed = max(view.keyBudgetUsed, runtime.accountFigures.budgetUsed)
        summary.refusesNewKeys = shortage.lasts(at: now)
        summary.votes = view.raft.isVoter
        history.hear(summary, from: node, now: now)
        history.sample(now: now)
        let bytes: [UInt8] = WatchMessage.summary(summary).bytes
        transport.sendToAll(bytes)
        transport.flush()
    }

    private mutating func observe(
        _ runtime: inout NodeRuntime<SharedAllowances>, following keys: [FollowedKey], now: ClockTime
    ) -> NodeObservation {
        var observation = NodeObservation(node: node)
        (observation.rules, observation.delays) = measured
        observation.keys = runtime.hotKeys(
            NodeObservation.maximumKeys, refused: NodeObservation.refusedKeys, rule: nil, now: now
        ).filter {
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

    /// Names the limit whose new keys this node refuses. Metrics cannot, since callers may bring any number of limits.
    private mutating func checkRoom(_ runtime: inout NodeRuntime<SharedAllowances>, now: ClockTime) {
        guard let limit = runtime.takeLimitWithoutRoom(), let notice = shortage.refused(at: now) else { return }
        let name: String = limit.name(in: runtime.directory)
        logger.warning(
            "a limit has used up its part of the memory for keys, and refuses new ones: look for a flood, or raise --key-memory",
            metadata: ["limit": "\(name)"])
        if notice == .begins { note(.rules, "\(name) has no room for new keys") }
    }

    private mutating func checkOverloads(_ totals: [String: UInt64], now: ClockTime) {
        let before: [String] = overloads.rules
        for rule in overloads.read(totals, now: now).prefix(NodeFacts.maximumOverloadedRules) {
            logger.warning(
                "a rule has more calls than the cluster can decide, so this node refuses some: look for a flood",
                metadata: ["rule": "\(rule)"])
            note(.rules, "node \(node) refuses calls of the rule '\(rule)' for overload")
        }
        if overloads.rules != before { overloadedRules = overloads.rules }
    }

    /// The rules that are overloaded now; nil if they are the same as at the last call.
    mutating func takeOverloadedRules() -> [String]? { overloadedRules.take() }

    /// The log knows only its last sync, so this must run at every tick.
    private mutating func checkDisk(_ log: WriteAheadLog, _ transport: PeerTransport) {
        let isSlow = log.statistics.lastSyncNanoseconds > NodeObserver.slowSync
        if isSlow, !isDiskSlow {
            let text = "the disk of node \(node) takes more than half a second for a write"
            tell(.disk, text, at: SystemClock.wall(), transport)
        }
        isDiskSlow = isSlow
    }
}

extension PeerTransport {
    /// Sends a message to all other nodes.
    func sendToAll(_ bytes: [UInt8]) {
        for peer in statistics.peers.keys { send(bytes, to: peer) }
    }
}
