public import MillraceBasics
public import MillraceClusterState
package import MillraceHolders
public import MillraceLimiterCore

/// This process's part as an owner: a ``Tenure`` for each of its ranges, and the conversations with holders
/// (design, sections 3 to 5).
///
/// Three events drive it. `receive` answers a holder's report, and queues the requests that the log does not cover yet.
/// `flush` proposes the covers that they need. `applied` decides those requests when their cover is committed, and
/// begins and ends tenures.
///
/// It has no clock and does no I/O. `now` is this process's clock, read after the event's bytes arrived.
public struct Owner: ~Copyable {
    public let processID: NodeProcessID
    var tenures: RangeMap<Tenure>
    /// The newest epoch of each range in which this process was the owner. An epoch that has ended here never begins
    /// again.
    private var lastEpochs = [UInt64](repeating: 0, count: RangeID.count)
    var anchors = Anchors()
    var brackets = TakeoverBrackets()
    /// Whether ranges were assigned since the last tick. A process that has just started has only old stamps.
    var mayHaveNewPeers = false
    var conversations = Conversations<NodeID>(maximumCount: Owner.maximumConversations)
    var rules = RulesInForce()
    /// The ranges that have not been searched for outdated keys since the rules changed, one bit each.
    var unsearched: UInt64 = 0
    /// For each range that this process does not serve, the last changes of keys' plans. Its owner may have missed
    /// them.
    var replanned = [[PlanChange]](repeating: [], count: RangeID.count)
    /// The ranges with outdated keys that are still to be converted, one bit each.
    var converting: UInt64 = 0
    var parameters = ClusterParameters()
    var drift = ClusterParameters().drift
    /// Messages to send besides answers: verdicts that became known later.
    var outbox: [(to: NodeID, message: CoordinationMessage)] = []
    /// Proposals besides covers.
    var proposals: [Command] = []
    var releases = Releases()
    /// The handovers of released ranges, until the next owner's first cover.
    private var handovers: [RangeID: Handover] = [:]
    var batches = CoverBatches()
    var dueCovers = DueCovers()
    var waitingCount = 0
    /// An empty list, kept so that serving the waiters allocates nothing.
    var spareWaiters: [Tenure.Waiter] = []
    /// An empty list, kept so that a sweep allocates nothing.
    var spareRemoved: [Tenure.Removed] = []
    /// When records were last swept.
    var sweptAt = ClockTime(ns: 0)
    /// Requests that wait for the holders' next reports. Either they give back more than is known to be spent, or they
    /// need tokens that are still lent under an earlier rate.
    var postponed: [(range: RangeID, waiter: Tenure.Waiter)] = []
    /// The last entry that has moved a rule to the log, and when this process applied it.
    var moveSeen: (index: LogIndex, at: ClockTime) = (0, .distantPast)
    /// The maximum number of bounds in one command; smaller only in simulations.
    package var maximumBounds = Command.maximumBounds
    /// Whether admissions are noted in ``admissions``; only for the decision log of tests.
    public var isTracing = false
    public var admissions: [Admission] = []
    /// The allowances that were lent, noted together with ``admissions``.
    package var lentAllowances: [LentAllowance] = []
    /// The buckets whose spans may be handed out a second time from now on, noted together with ``admissions``.
    package var returnedTo: [BucketID] = []
    /// The keys that were reset, noted together with ``admissions``.
    package var resets: [BucketID] = []
    /// The last limit that had no room for a new key.
    package var limitWithoutRoom: BudgetedLimit?
    /// Each range's part of the log's buckets, as of the last ``shareBudget(with:)``.
    var keysInLog: Int = 0
    public private(set) var counters = Counters()
    private let inPlace = InPlace()

    /// An admission, for the decision log.
    public struct Admission: Sendable {
        public var id: BucketID
        /// The epoch of the tenure that admitted it, which may have ended since.
        public var epoch: UInt64
        public var terms: BucketTerms
        public var purpose: Purpose
        /// Negative if admitted tokens were returned.
        public var time: Int64
        public var priority: Priority
        /// The start of its span on the range's axis, computed as if all returned tokens were at the end of the bucket.
        public var start: AxisTime
        public var at: ClockTime
        /// Nil if no verdict tells of it.
        package var name: AdmissionID?
        /// Whether this is a refund from before the tenure's first cover. It has no effect if that cover never comes.
        package var isProvisional: Bool = false
    }

    /// An allowance that was lent, for the simulator's invariants. This includes those that a node lends to itself.
    package struct LentAllowance: Sendable {
        package var id: BucketID
        package var range: RangeID
        package var epoch: UInt64
        package var start: AxisTime
        package var end: AxisTime
        /// The axis reading at that time.
        package var axis: AxisTime
    }

    public struct Counters: Hashable, Sendable {
        public var reports: UInt64 = 0
        public var repeatedReports: UInt64 = 0
        public var admitted: UInt64 = 0
        public var refused: UInt64 = 0
        public var allowances: UInt64 = 0
        public var boundsProposed: UInt64 = 0
        public var coverBatches: UInt64 = 0
        public var takeovers: UInt64 = 0
        /// Takeovers that the log has covered, so that this owner could grant.
        public var coveredTakeovers: UInt64 = 0
        /// The total duration of the covered takeovers, in nanoseconds.
        public var takeoverTime: Int64 = 0
        /// Requests for new keys that were refused, because their limit has used up its part of the budget.
        public var refusedKeys: UInt64 = 0
    }

    /// The maximum number of conversations. A new one replaces the least recently active one.
    public static let maximumConversations = 1_024
    /// The maximum number of groups of requests that wait for the log.
    public static let maximumWaiting = 65_536
    /// The maximum number of groups in ``postponed``. Further ones are decided at once.
    static let maximumPostponed = 1_024
    /// How long postponed requests wait for reports, in nanoseconds. Reports come within two ticks and a round trip.
    static let longestPostponement: Int64 = 50_000_000
    /// The maximum number of verdicts kept for a holder that does not acknowledge them.
    public static let maximumUnseen = VerdictBatch.maximumVerdicts
    /// The minimum time between two repeats of answers or verdicts to one holder, in nanoseconds. Holders repeat a
    /// report after 50 ms. Without this limit, a flood of small reports would make a node send a flood of large
    /// answers.
    static let minimumRepeatPause: Int64 = 25_000_000
    /// For how long a holder may refuse requests by a `tat` without asking again, in nanoseconds.
    static let longestRefusal: Int64 = 1_000_000_000

    public init(processID: NodeProcessID) {
        self.processID = processID
        tenures = RangeMap { _ in Tenure() }
    }

    // MARK: Inspection

    public func isServing(_ range: RangeID) -> Bool { tenures[range].phase == .serving }

    /// Whether a cover of this tenure has been applied. Before that it hands out nothing.
    public func isCovered(_ range: RangeID) -> Bool { tenures[range].phase == .serving && tenures[range].isCovered }
    /// The ranges that are being given back, one bit each.
    public var releasing: UInt64 { releases.ranges }

    /// The ranges that this process serves, one bit each.
    public private(set) var served: UInt64 = 0
    /// The ranges that it serves or is giving back: nobody else may take them yet.
    public var held: UInt64 { served | releasing }
    /// Whether the range's current tenure, at any process, has had a cover. After a snapshot or a jump of the clock
    /// there may be no anchor to tell. The horizon tells too, since only that tenure's cover raises it above the floor.
    package func hasBegun(_ range: RangeID, state: borrowing ReplicatedState) -> Bool {
        anchors.epoch(of: range) == state.epoch(of: range) || state.horizon(of: range) > state.floor(of: range)
    }

    public func axis(of range: RangeID, at now: ClockTime) -> AxisTime? {
        tenures[range].phase == .serving ? tenures[range].axis(at: now) : nil
    }

    public var waitingGroups: Int { waitingCount }
    /// The number of cover batches in flight.
    public var coversInFlight: Int { batches.inFlight.count }

    // MARK: The log

    /// Handles an applied entry: begins and ends tenures, and serves the requests that waited for it.
    public mutating func applied(_ effects: [Effect], state: borrowing ReplicatedState, now: ClockTime) {
        for effect in effects {
            switch effect {
            case .formed:
                parameters = state.parameters
                drift = parameters.drift
            case .assigned(let range):
                end(range)
                if isOurs(state.owner(of: range)) { takeOver(range, state: state, now: now) }
                mayHaveNewPeers = true
            case .covered(let range):
                if !handovers.isEmpty { handovers[range] = nil }
                anchors.covered(
                    range, epoch: state.epoch(of: range), stamp: state.stamp(of: range), clock: now, drift: drift)
                // Only covers of the current epoch take effect. So this one is for our tenure, if we have one.
                guard tenures[range].phase == .serving else { continue }
                noteCover(of: range, now: now)
                tenures[range].isCovered = true
                tenures[range].proposed.applied(state[range].appliedBounds)
                serveWaiting(range, state: state, now: now)
            case .stamped(let range):
                let stamp = Stamp(range: range, epoch: state[range].coveredEpoch, axis: state.stamp(of: range))
                anchors.measured(stamp, clock: now, drift: drift)
            case .released(let range):
                end(range)
            case .done(let request, _):
                guard request.incarnation == processID.incarnation else { continue }
                batchApplied(request.number, state: state, now: now)
            case .rulesChanged, .moved, .plansEnded, .erasedFromTrials, .membersChanged, .slots, .accounts, .upgraded:
                continue
            }
        }
    }

    /// Keeps the handover from the chunk that has completed a release, in case this process gets the range.
    package mutating func released(by chunk: ReleaseChunk) { handovers[chunk.range] = chunk.handover }

    /// Records how long this tenure had to wait before it could grant.
    private mutating func noteCover(of range: RangeID, now: ClockTime) {
        guard !tenures[range].isCovered else { return }
        counters.coveredTakeovers += 1
        counters.takeoverTime += now - tenures[range].since
    }

    /// Handles a snapshot that replaced the log's entries: tenures of other epochs are over.
    public mutating func restored(state: borrowing ReplicatedState, now: ClockTime) {
        handovers = [:]
        parameters = state.parameters
        drift = parameters.drift
        for range in RangeID.all {
            anchors.restored(range, epoch: state.epoch(of: range), stamp: state.stamp(of: range), clock: now)
            let isStillOurs = tenures[range].epoch == state.epoch(of: range) && isOurs(state.owner(of: range))
            if tenures[range].phase != .none, !isStillOurs {
                end(range)
            } else if tenures[range].phase == .serving {
                // An assignment raises the floor to the horizon, and only a cover of its own epoch raises the horizon
                // again.
                if state.horizon(of: range) > state.floor(of: range) { tenures[range].isCovered = true }
                tenures[range].proposed.applied(state[range].appliedBounds)
                serveWaiting(range, state: state, now: now)
            } else if tenures[range].phase == .none, isOurs(state.owner(of: range)),
                state.epoch(of: range) > lastEpochs[range.index]
            {
                // The entry that assigned it is in the snapshot. Applying it late is just as good.
                takeOver(range, state: state, now: now)
            }
        }
        askForMissing(state: state)
    }

    /// The clock may have stopped or jumped. This discards everything that was computed with it.
    public mutating func distrustClock() { distrustClock(since: nil, now: .distantPast) }

    /// Like ``distrustClock()``, but the anchors keep the time up to the clock's last `trusted` reading.
    package mutating func distrustClock(since trusted: ClockTime?, now: ClockTime) {
        for range in RangeID.all where tenures[range].phase == .serving { end(range) }
        anchors.distrustClock(since: trusted, now: now, drift: drift)
        brackets = TakeoverBrackets()
    }

    /// Whether an owner is this process, and not an earlier one on the same node.
    private func isOurs(_ owner: NodeProcessID?) -> Bool { owner == processID }

    private mutating func takeOver(_ range: RangeID, state: borrowing ReplicatedState, now: ClockTime) {
        counters.takeovers += 1
        let epoch = state.epoch(of: range)
        let axis = anchors.axis(of: range, stamp: state.stamp(of: range), at: now, drift: drift)
        tenures[range] = Tenure(
            epoch: epoch, parameters: parameters, axis: axis, now: now)
        tenures[range].inherit(handovers[range], log: state[range])
        let lag: AxisLag? = brackets.axisLag(of: range, axis: axis, now: now, drift: drift)
        tenures[range].inherit(turns: handovers[range]?.turns ?? [], lag: lag)
        if handovers[range] == nil { tenures[range].inheritQueues(log: state[range]) }
        lastEpochs[range.index] = epoch
        served |= range.bit
        unsearched |= range.bit
        needCover(range)
    }

    /// Ends a tenure. Its allowances stay with their holders. Waiting requests must ask the next owner.
    private mutating func end(_ range: RangeID) {
        guard tenures[range].phase != .none else { return }
        // The release was applied, or an assignment came first. Either way there is nothing left to give back.
        releases.end(range)
        for waiter in tenures[range].waiting {
            give(Verdict(waiter.isReturned ? .unknown : .notOwner, for: waiter.group), to: waiter.conversation)
        }
        waitingCount -= tenures[range].waiting.count
        tenures[range] = Tenure()
        stopServing(range)
    }

    mutating func stopServing(_ range: RangeID) {
        served &= ~range.bit
        dueCovers.forget(range)
    }

    /// Asks for a new cover of the range at once.
    mutating func needCover(_ range: RangeID) { dueCovers.needNow(range) }

    /// Adds a verdict for a conversation. It is sent with the next answer, or with ``flush(state:now:isTick:)``.
    mutating func give(_ verdict: Verdict, to conversation: UInt64) { conversations.give(verdict, to: conversation) }

    mutating func count(_ body: (inout Counters) -> Void) { body(&counters) }
}
