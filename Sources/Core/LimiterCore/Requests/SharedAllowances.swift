import MillraceBasics

import Synchronization

/// A request that the table could not decide, on its way to the node's runtime.
public struct PendingRequest: Sendable {
    public var bucket: RequestedBucket
    /// The key's bytes, for its rule's earlier versions and for display. The bucket is already known.
    package private(set) var keyBytes: KeyBytes
    /// The same as an array, which may have to be allocated.
    public var key: [UInt8] {
        get { keyBytes.array }
        set { keyBytes = KeyBytes(bucket.name(of: newValue)) }
    }
    /// The number of tokens; 0 for a read-only request.
    public var cost: Int64
    public var purpose: Purpose
    /// How long the caller would wait for its turn, in nanoseconds: at most the rule's own delay.
    public var maximumWait: Int64
    /// Whether it counts as demand, by which its holder sizes allowances.
    public var isDemand = true
    /// What its decision means for its caller.
    package var question: Question = .take
    /// The part of the bucket that it cannot use, in nanoseconds of virtual time, because it comes from a client that
    /// has had more than its share.
    public var closed: Int64 = 0
    /// Whether the key may be blocked, although its rule has no accounts. Then its account decides first all the same.
    package var mayBeBlocked: Bool = false
    package internal(set) var idempotencyKey: IdempotencyKey?
    /// These two come only with an idempotency key, except that any commit may have labels.
    package internal(set) var attempt: Attempt?
    package internal(set) var note: CallNote?
    /// For a reservation: whether its expiry bills its progress, and not all its tokens.
    package internal(set) var billsProgress: Bool = false
    /// If it is set, the fields before the idempotency key mean nothing.
    public var joint: JointCall?
    /// The caller's own number for the request, returned with the decision.
    public var number: UInt64
    /// Nil if its front end cannot tell that its caller has gone.
    package var hangUp: HangUp?
    private let inPlace = InPlace()

    public init(
        bucket: RequestedBucket, key: [UInt8], cost: Int64, purpose: Purpose = .take, maximumWait: Int64 = 0,
        number: UInt64
    ) {
        self.init(
            bucket: bucket, key: KeyBytes(key), cost: cost, purpose: purpose, maximumWait: maximumWait, number: number)
    }

    init(bucket: RequestedBucket, key: KeyBytes, cost: Int64, purpose: Purpose, maximumWait: Int64, number: UInt64) {
        self.bucket = bucket
        keyBytes = bucket.hasSecretKey ? KeyFingerprint.name(of: key) : key
        self.cost = cost
        self.purpose = purpose
        self.maximumWait = maximumWait
        self.number = number
    }

    /// Its cost in virtual time, in nanoseconds; nil if no such request can ever succeed.
    public var time: Int64? {
        switch purpose {
        case .take: bucket.time(of: cost)
        case .reset: 0
        case .charge: bucket.terms.time(ofCharge: cost)
        // Nobody can give back more than a full bucket.
        case .giveBack: cost < 0 ? nil : bucket.terms.time(of: cost, for: .critical) ?? bucket.terms.tolerance
        }
    }
}

/// The receiver of decisions that were not made at once, such as a front end's event loop.
public protocol DecisionSink: AnyObject, Sendable {
    /// Called on the runtime's thread with a batch. It must return at once: hand the batch over to your own event loop.
    func deliver(_ decisions: [(number: UInt64, decision: Decision)])
    /// Called just before ``deliver(_:)``, with the rest of the answers to joint calls.
    func deliver(joint answers: [(number: UInt64, answer: JointAnswer)])
}

extension DecisionSink {
    /// Does nothing by default: most sinks make no joint calls.
    public func deliver(joint answers: [(number: UInt64, answer: JointAnswer)]) {}
}

/// Decides what the table cannot: the node's runtime.
public protocol PendingRequestHandler: AnyObject, Sendable {
    /// Safe to call from any thread. Every request gets exactly one decision, sooner or later.
    func submit(_ requests: [PendingRequest], to sink: any DecisionSink)
}

/// Observes every admission from the table; only for the decision log of tests (a debug flag).
public protocol AdmissionObserver: Sendable {
    func admitted(_ bucket: RequestedBucket, cost: Int64, at clock: ClockTime)
}

/// The fast path of a node: the rules, the hash and the sharded table, shared by all front ends.
///
/// A decision here (an admission from an allowance, or a sure refusal) costs one clock reading, one keyed hash, one
/// uncontended lock and one cache line. Everything else becomes a ``PendingRequest`` for the runtime. Safe to use from
/// any thread.
public final class SharedAllowances: Sendable {
    /// Padded to cache lines, so that two shards' locks never share one.
    private struct Shard: ~Copyable {
        let table: Mutex<AllowanceTable>
        private let padding: (UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64, UInt64) = (0, 0, 0, 0, 0, 0, 0, 0)

        init(capacity: Int) { table = Mutex(AllowanceTable(capacity: capacity)) }
    }

    private nonisolated(unsafe) let shards: UnsafeMutablePointer<Shard>  // never reassigned; each shard locks itself
    private let shardMask: Int
    private let directoryBox: Mutex<RuleDirectory?>
    private let recorder = Callback<(WatchedRequest, RuleDirectory)>()
    private let directoryGeneration: Atomic<Int>
    private let lastTurn = Atomic<Int64>(ClockTime.distantFuture.ns)
    private let abandonedTurns = Mutex<[UInt64]>([])
    private let releasedIDs = Mutex<[IdempotencyKey]>([])
    /// By the number of the turn. A connection has at most one.
    private let sleepers = Mutex<[UInt64: (turn: ClockTime, wake: @Sendable () -> Void)]>([:])
    private let observer: (any AdmissionObserver)?
    /// Checking the optional existential would cost a quarter of a decision; a flag does not.
    private let hasObserver: Bool

    public let trials = Trials()
    package let overloads = Overloads()
    package let moveCallers = MoveCallers()
    /// Receives every decided request, with the rules in force.
    public typealias Recorder = @Sendable (WatchedRequest, RuleDirectory) -> Void
    /// Reads this process's clock.
    public let clock: @Sendable () -> ClockTime

    /// A path for about `capacity` buckets with allowances, in `shards` shards (a power of two).
    public init(
        capacity: Int, shards: Int = 64, clock: @escaping @Sendable () -> ClockTime,
        observer: (any AdmissionObserver)? = nil
    ) {
        precondition(shards > 0 && shards & (shards - 1) == 0, "the number of shards must be a power of two")
        self.shards = .allocate(capacity: shards)
        for i in 0..<shards {
            (self.shards + i).initialize(to: Shard(capacity: max(8, capacity / shards)))
        }
        shardMask = shards - 1
        directoryBox = Mutex(nil)
        directoryGeneration = Atomic(0)
        self.clock = clock
        self.observer = observer
        hasObserver = observer != nil
    }

    deinit {
        shards.deinitialize(count: shardMask + 1)
        shards.deallocate()
    }

    // MARK: Turns

    /// Gives up all turns but those that come within `time` of the first such call. Returns the last one that comes.
    @discardableResult
    package func endTurns(after time: Int64 = Decision.shortWait) -> ClockTime {
        let last: ClockTime = clock() + time
        return ClockTime(ns: lastTurn.min(last.ns, ordering: .sequentiallyConsistent).newValue)
    }

    /// Whether the request with this ``Decision/turn`` must get an error. Ask when its wait is over.
    package func hasGivenUp(_ turn: ClockTime) -> Bool { turn.ns > lastTurn.load(ordering: .sequentiallyConsistent) }

    /// Sets what ends the wait for a turn if that is given up. Nil removes it.
    package func watch(_ turn: ClockTime, number: UInt64, wake: (@Sendable () -> Void)?) {
        guard number != 0, turn != .distantPast else { return }
        sleepers.withLock { $0[number] = wake.map { (turn, $0) } }
    }

    /// Ends the waits for turns that were given up. Their tokens should be back, since their callers will ask again.
    package func wakeGivenUpTurns() {
        for sleeper in sleepers.withLock({ $0.values.filter { hasGivenUp($0.turn) } }) { sleeper.wake() }
    }

    /// A node knows at least so many of its latest turns.
    package static let maximumTurns: Int = 32_768

    /// Says that the request with this ``Decision/turnNumber`` will not be served, because nobody waits for it.
    package func abandon(turn number: UInt64) {
        guard number != 0 else { return }
        abandonedTurns.withLock { if $0.count < SharedAllowances.maximumTurns { $0.append(number) } }
    }

    package func takeAbandonedTurns() -> [UInt64] { abandonedTurns.withLock { $0.takeAll() } }

    // MARK: Automatic ids

    /// The maximum number of released ids that wait for the runtime's next tick. Further ones expire by themselves.
    private static let maximumReleased: Int = 1 << 20

    /// Says that nobody will repeat or undo the calls with these automatic ids.
    package func release(_ ids: some Sequence<IdempotencyKey>) {
        releasedIDs.withLock { if $0.count < SharedAllowances.maximumReleased { $0 += ids } }
    }

    package func takeReleasedIDs() -> [IdempotencyKey] { releasedIDs.withLock { $0.takeAll() } }

    // MARK: Rules

    /// The rules in force; nil until the cluster has been formed. Cache it, and check ``generation`` for a newer one.
    public var directory: RuleDirectory? { directoryBox.withLock { $0 } }

    /// Grows with every new ``directory``.
    public var generation: Int { directoryGeneration.load(ordering: .acquiring) }

    /// Replaces the rules in force.
    public func setDirectory(_ directory: RuleDirectory) {
        let isRecorded = recorder.isSet
        replaceDirectory(by: isRecorded ? RuleDirectory(directory, isRecorded: true) : directory)
    }

    /// Sends all future requests to `recorder`; nil stops recording. Call it from the same context that sets the rules.
    public func record(to recorder: Recorder?) {
        if let recorder { self.recorder.set { recorder($0.0, $0.1) } } else { self.recorder.set(nil) }
        if let directory { replaceDirectory(by: RuleDirectory(directory, isRecorded: recorder != nil)) }
    }

    /// Reports a request to the recorder, if there is one.
    func record(_ request: WatchedRequest, _ directory: RuleDirectory) {
        recorder.call((request, directory))
    }

    private func replaceDirectory(by directory: RuleDirectory) {
        directoryBox.withLock { current in
            let change = DecisionCounts.Renumbering(from: current, to: directory)
            withEachTable { $0.decisions.follow(change) }
            current = directory
        }
        directoryGeneration.add(1, ordering: .acquiringAndReleasing)
    }

    /// What was decided here without asking an owner, by rule.
    public var decisionsByRule: [(rule: String, decisions: RuleDecisions)] { sumDecisions(resetting: false) }

    /// The local decisions since the last call, for a client that passes it on to its node.
    package func takeDecisions() -> [(rule: String, decisions: RuleDecisions)] { sumDecisions(resetting: true) }

    /// Counts what a client has decided without asking. An unknown rule is ignored.
    package func count(_ decisions: RuleDecisions, ofRule name: String) {
        directoryBox.withLock { directory in
            guard let rules = directory?.rules,
                let place = name == RuleDirectory.adHocName ? -1 : rules.place(ofRule: name)
            else { return }
            withTable(for: .none) { $0.decisions.add(decisions, at: place) }
        }
    }

    private func sumDecisions(resetting: Bool) -> [(rule: String, decisions: RuleDecisions)] {
        // Under this lock, all shards have followed the same change.
        directoryBox.withLock { directory in
            guard let directory else { return [] }
            var sum = DecisionCounts()
            sum.follow(DecisionCounts.Renumbering(from: nil, to: directory))
            withEachTable { table in
                sum.add(table.decisions)
                if resetting { table.decisions.reset() }
            }
            return sum.byRule(of: directory)
        }
    }

    @inline(__always)
    private func shard(of id: BucketID) -> Int { Int(truncatingIfNeeded: id.high >> 32) & shardMask }
}

extension SharedAllowances: AllowanceStore {
    @inline(__always)
    public func withTable<Result>(for id: BucketID, _ body: (inout AllowanceTable) -> Result) -> Result {
        shards[shard(of: id)].table.withLock { body(&$0) }
    }

    public func withEachTable(_ body: (inout AllowanceTable) -> Void) {
        for i in 0...shardMask { shards[i].table.withLock { body(&$0) } }
    }

    /// A specialised copy of the function that all stores share. From another module, the generic function would take
    /// twice as long.
    public func decide(_ bucket: borrowing RequestedBucket, cost: Int64, drift: DriftBound, now: ClockTime) -> Decision?
    {
        decideFromTable(bucket, cost: cost, drift: drift, now: now)
    }

    @inline(__always)
    public func spent(_ cost: Int64, of bucket: borrowing RequestedBucket, at clock: ClockTime) {
        if hasObserver { tellObserver(cost, of: copy bucket, at: clock) }
    }

    @inline(never)
    private func tellObserver(_ cost: Int64, of bucket: RequestedBucket, at clock: ClockTime) {
        observer?.admitted(bucket, cost: cost, at: clock)
    }
}
