import MillraceBasics
public import MillraceLimiterCore

/// The part of a node or an embedded client that handles misses: the requests that its allowance table cannot decide
/// (design, sections 4, 5 and 8).
///
/// `submit` sends each miss to its rule's home. For a rule at the owners, the request waits in the owner's queue,
/// leaves with the next report (`reportsDue`), and is decided by a verdict (`receive`). For a rule in the log, it
/// becomes an operation (`takeAccountOperations`). Either answer may bring an allowance for the table. `takeDecided`
/// returns the decisions.
///
/// It has no clock and does no I/O. `now` is this process's clock, read after the event's bytes arrived.
public struct Holder: ~Copyable {
    /// The conversation with one owner.
    struct Conversation {
        var processID: NodeProcessID
        /// A random number.
        var id: UInt64
        var number: UInt64 = 0
        /// The report in flight. The bracket of its answer begins at ``firstSent``.
        var outstanding: Report?
        var firstSent = ClockTime(ns: 0)
        var lastSent = ClockTime(ns: 0)
        /// The buckets whose keys were reset or blocked since ``firstSent``. The answer's items for them are ignored.
        var outdated: Set<BucketID> = []
        var verdictsSeen: UInt64 = 0
        /// The time since which reports have not been answered.
        var unansweredSince: ClockTime?
        /// Requests for the next report.
        var queue: [Waiting] = []
        /// The buckets that were routed here since the queue was last empty.
        var queued = BucketFilter()
        /// Buckets with usage for the next report.
        var usage: [AllowanceTable.Usage] = []
        /// The settlements for the next reports.
        var settled: [SettledAllowance] = []
        /// Whether the settlements need a report of their own. That happens at most once per tick.
        var isSettlementDue = false
        /// The readings of the last answer. There are none after a report was given up.
        var readings: [AxisReading] = []
        /// The number of tickets that wait for this owner's verdict.
        var waiting = 0
        /// When the last answer came.
        var lastHeard: ClockTime
    }

    /// An upper limit of a range's axis, from the best exchange of its newest epoch. The axis is at most
    /// `base + scaled`, where `scaled` is the drift-adjusted clock.
    package struct Bracket {
        package var epoch: UInt64 = 0
        package var base: Int64 = 0
        package var tag: UInt16 = 0
        /// How far the bracket was above the last reading of the axis: about a round trip, or less.
        package var width: Int64 = 0
        /// When that reading came.
        package var readAt = ClockTime(ns: 0)
        /// When the report was sent whose answer has set ``base``.
        var since = ClockTime(ns: 0)
        /// Whether an embedded client got it from a node to which it is no longer connected.
        var isFromEarlierNode = false
    }

    /// A decision on its way to its caller.
    public struct Decided: Sendable {
        public var sink: Int
        public var number: UInt64
        public var decision: Decision
        /// The rest of the answer to a ``JointCall``.
        public var joint: JointAnswer?
        /// When the request was submitted.
        public var arrived = ClockTime(ns: 0)
        /// The version of the rule that has decided, which may be later than the one that the caller has named.
        package var ruleVersion: UInt64 = 0
        /// The admission that a verdict has brought; nil if this process has decided just now.
        package var admission: AdmissionID?
    }

    let role: Role
    var generator: SplitMix64
    package internal(set) var drift = DriftBound.standard
    /// The rules in force; nil until they are known.
    public var directory: RuleDirectory? {
        didSet { if let directory { follow(directory) } }
    }
    var accounts = OpenAccounts()
    var calls = OpenCalls()
    var spareRequests = SpareObjects<Waiting>()
    /// This holder's name in the log, which shares a busy key among its holders. It is never 0.
    let borrower: UInt64
    /// Whether a client sends empty reports, to tell a node that waits for the log from one that has stopped.
    var probesNode: Bool = false
    var conversations: [Conversation] = []
    var tickets = Tickets()
    /// Requests whose range has no known owner.
    var unrouted: [Waiting] = []
    /// Spent tokens that no owner has heard of, because their range was changing its owner.
    var unheardUsage: [(range: RangeID, use: AllowanceTable.Usage)] = []
    /// Refunds that may not have reached an owner, oldest first.
    var lateRefunds: [(range: RangeID, refund: Refund)] = []
    var turns = Turns()
    /// When to retry ``unrouted`` next.
    var nextLook = ClockTime(ns: .min)
    var owners = RangeOwners()
    var brackets = Brackets()
    var loans: Loans
    /// Whether the holder asks for allowances. It stops asking before it leaves.
    var borrows = true
    var keys: HotKeys
    var shares: IsolationShares
    var decided: [Decided] = []
    /// Decided requests of this process's own callers, for their buckets' watchers.
    var watched: [WatchedRequest] = []
    public internal(set) var counters = Counters()
    /// Decision counts by rule. They include verdicts, `onIsolation`, and this node's decisions for its clients.
    package var decisions = DecisionCounts()
    private let inPlace = InPlace()

    public struct Counters: Hashable, Sendable {
        public var requests: UInt64 = 0
        public var admitted: UInt64 = 0
        public var refused: UInt64 = 0
        public var unavailable: UInt64 = 0
        public var isolated: UInt64 = 0
        public var reports: UInt64 = 0
        public var repeats: UInt64 = 0
        public var allowances: UInt64 = 0
        public var lostAllowances: UInt64 = 0
    }

    /// How long a request waits for its owner before the rule's `onIsolation` decides, in nanoseconds.
    let requestTimeout: Int64
    /// A node that has not heard from an owner for this long is cut off from it. It is longer than a failover takes.
    let isolationAfter: Int64

    /// The maximum number of requests that wait at a node.
    public static let maximumWaiting = 65_536
    /// The sink of requests that a node's ``Lender`` makes for embedded clients. Callers' sinks are numbered from 0.
    public static let clientSink = -1
    /// The sink of the resets and looks that a node makes for operators.
    package static let operatorSink = -2
    /// The sink of the calls that embedded clients have passed to their node.
    package static let callSink: Int = -3
    /// The maximum number of settlements that wait for the next report to an owner. The unused tokens of further ones
    /// are lost.
    static let maximumSettled = 16_384
    /// The maximum number of buckets whose usage waits for the next report to an owner.
    static let maximumUsage = Report.maximumItems
    /// How long an owner waits for the report of a token that was spent, in nanoseconds.
    package static let reportingTime: Int64 = 500_000_000
    /// The maximum number of tokens that one message can report as used. Larger numbers are capped.
    static let maximumNotedUse: Int64 = 1 << 40
    /// How long a report waits for its answer before it is repeated.
    static let repeatAfter: Int64 = 50_000_000
    /// The longest time between two repeats.
    static let maximumRepeatAfter: Int64 = 200_000_000
    /// How often requests without an owner are retried, in nanoseconds.
    static let lookInterval: Int64 = 50_000_000
    /// How long a request waits after the answer "not mine" before it is resent.
    static let notOwnerPause: Int64 = 20_000_000
    /// Once a range's bracket is this old, the next request goes into a report to renew it. In nanoseconds.
    static let bracketRenewal: Int64 = 10_000_000_000
    /// How far ahead an allowance should cover demand, in nanoseconds.
    static let demandWindow: Double = 100_000_000
    /// The virtual time that a holder may borrow of a bucket, however little it has spent lately.
    package static let minimumCredit: Int64 = 500_000_000

    public init(_ role: Role, seed: UInt64, requestTimeout: Int64, isolationAfter: Int64) {
        if case .client(let weight) = role {
            precondition((1...Report.maximumClientWeight).contains(weight), "a client of weight \(weight)")
        }
        self.role = role
        generator = SplitMix64(seed: seed)
        borrower = seed | 1
        keys = HotKeys(capacity: role.hotKeys)
        loans = Loans(capacity: 2 * role.hotKeys)
        shares = role.shares
        self.requestTimeout = requestTimeout
        self.isolationAfter = isolationAfter
    }

    /// The identity of a bucket's key; nil in an embedded client, whose node finds it.
    package func identity(of bucket: borrowing RequestedBucket, key: borrowing KeyBytes) -> KeyIdentity? {
        guard !role.isClient, var identity = directory?.identity(of: bucket, key: key) else { return nil }
        if identity.rule != 0 { identity.plan = bucket.plan.number }
        return identity
    }

    /// The number of requests that wait for an owner or for their account.
    public var waitingCount: Int {
        let others: Int = tickets.count + unrouted.count + accounts.waitingCount + calls.waitingCount
        return conversations.reduce(others) { $0 + $1.queue.count }
    }

    /// Makes room for this many decisions at once, if they are the first ones.
    package mutating func expectDecisions(_ count: Int) {
        if decided.isEmpty, count > 1 { decided.reserveCapacity(count) }
    }

    /// The decisions made since the last call.
    public mutating func takeDecided() -> [Decided] { decided.takeAll() }

    /// Reuses the memory of a list that is no longer needed.
    package mutating func reuse(_ list: inout [Decided]) { decided.reuse(&list) }

    /// Reports the decisions since the last call to their buckets' watchers.
    package mutating func tellWatchers(on store: some AllowanceStore) {
        for request in watched.takeAll() { store.tell(request) }
    }

    /// The busiest keys whose buckets match. Up to `refused` of them are those with the most refusals.
    package mutating func hotKeys(
        _ count: Int, refused: Int = 0, now: ClockTime, where matches: (RequestedBucket) -> Bool
    ) -> [(bucket: RequestedBucket, key: [UInt8], tokens: Int64, admittedPerSecond: Double, refusedPerSecond: Double)] {
        var found: [HotKeys.Entry] = []
        keys.updateEach { entry in
            entry.refresh(now: now)
            if matches(entry.bucket) { found.append(entry) }
        }
        found.sort { ($1.traffic.perSecond, $0.bucket.id) < ($0.traffic.perSecond, $1.bucket.id) }
        return found.busiest(count, keeping: refused, by: \.traffic.refusedPerSecond).map {
            (
                $0.bucket, $0.key.array, $0.traffic.tokens(of: $0.bucket, now: now), $0.traffic.admittedPerSecond,
                $0.traffic.refusedPerSecond
            )
        }
    }

    /// The tokens of a key that were admitted and the requests that were refused in the last second.
    package mutating func rates(of id: BucketID, now: ClockTime) -> (admitted: Double, refused: Double) {
        keys.refresh(id, now: now).map { ($0.traffic.admittedPerSecond, $0.traffic.refusedPerSecond) } ?? (0, 0)
    }

    /// Calls `body` for each key that it remembers, with the tokens that the last verdict implies.
    package func forEachKey(now: ClockTime, _ body: (RequestedBucket, _ key: [UInt8], _ tokens: Int64) -> Void) {
        keys.forEachEntry { body($0.bucket, $0.key.array, $0.traffic.tokens(of: $0.bucket, now: now)) }
    }
}
