public import Logging
package import MillraceLimiterCore
import MillraceSlots
import MillraceSystemTime
import NIOCore
public import ServiceLifecycle
import Synchronization

/// An embedded rate limiter: it keeps the promise of the whole cluster, and decides in this process.
///
/// The client holds *allowances*: parts of each key's limit that it may spend without asking anybody. It renews them in
/// the background. While a key has one, a decision takes well under a microsecond. Otherwise it takes one round trip to
/// a node. A meter, which is a rule that bills, lends nothing: its calls wait for the cluster, and count exactly once.
/// Whatever happens to this process, to the nodes or to the network, all clients and nodes together never admit
/// more than `burst + rate * time`, nor more than a quota in any of its windows.
///
/// ```swift
/// let client = try MillraceClient(.init(nodes: .list(["127.0.0.1:7201", "127.0.0.1:7202", "127.0.0.1:7203"])))
/// // Beside the application's other services:
/// let group = ServiceGroup(services: [client, server], gracefulShutdownSignals: [.sigterm], logger: logger)
/// // Wherever a request comes in:
/// let decision = try await client.tryAcquire("api", key: "user:42")
/// ```
///
/// The client is a `Service`: ``run()`` keeps it connected, and reports its last usage at a graceful shutdown. All
/// methods may be called from any thread and task.
public final class MillraceClient: Service {
    let configuration: Configuration
    let path: SharedAllowances
    let lookup = RuleLookup()
    let driver: ClientDriver
    var waiters: Waiters<Call.Answer> { driver.waiters }
    var slotWaiters: Waiters<SlotAnswer> { driver.slotWaiters }
    private let life = Mutex(Life.made)
    /// When a call has first waited for the rules, since the client was run.
    private let firstWait = Mutex<ClockTime?>(nil)
    let openReservations = Atomic<Int>(0)
    let streams = OpenStreams()
    /// Whether the last pause could not be shared.
    let hasWarnedOfPause = Atomic<Bool>(false)

    private enum Life { case made, running, stopped }

    /// The maximum number of permits in one ``acquireAll(_:priority:)``.
    public static let maximumPermits = 16

    /// Makes a client for a cluster; it connects when it is run. Throws if the configuration cannot work.
    public convenience init(
        _ configuration: Configuration, logger: Logger = Logger(label: "millrace.client")
    ) throws(MillraceClientError) {
        try self.init(configuration, logger: logger, observer: nil)
    }

    /// For tests that record each admission.
    package init(
        _ configuration: Configuration, logger: Logger, observer: (any AdmissionObserver)?
    ) throws(MillraceClientError) {
        try configuration.validate()
        self.configuration = configuration
        path = SharedAllowances(capacity: configuration.capacity, clock: SystemClock.quick, observer: observer)
        driver = ClientDriver(configuration, path: path, lookup: lookup, logger: logger)
    }

    // MARK: Lifecycle

    /// Keeps the client connected until it is shut down gracefully or cancelled, and then reports the last usage.
    ///
    /// Call it once, or add the client to a `ServiceGroup`, which does so.
    public func run() async throws {
        let canRun = life.withLock { life in
            defer { if life == .made { life = .running } }
            return life == .made
        }
        guard canRun else {
            throw MillraceClientError(.stopped, "the client has been run before: make a new one for each run")
        }
        firstWait.withLock { $0 = nil }
        try await driver.loop.submit { self.driver.start() }.get()
        // It throws only if the task is cancelled, which ends the client just as a graceful shutdown does.
        try? await gracefulShutdown()
        await shutDown()
    }

    private func shutDown() async {
        streams.stopAll()
        let driver = driver
        let left = driver.loop.flatSubmit { driver.leave() }
        let timeout = driver.loop.scheduleTask(in: .nanoseconds(configuration.shutdownTimeout.nanoseconds)) {
            driver.stop()
        }
        // Stopping the driver completes it, too.
        try? await left.get()
        timeout.cancel()
        life.withLock { $0 = .stopped }
        try? await driver.loop.submit { driver.stop() }.get()
    }

    /// Waits until the client knows the rules, so that the first request need not wait. Throws after `startTimeout`.
    public func waitUntilReady() async throws { try await waitForRules(within: configuration.startTimeout.nanoseconds) }

    /// The same for a call. All calls share one `startTimeout`, so an outage at the start stalls only the first ones.
    func waitForFirstRules() async throws {
        let now: ClockTime = SystemClock.now()
        let since: ClockTime = firstWait.withLock { first in
            first = first ?? now
            return first!
        }
        let patience: Int64 = min(configuration.startTimeout.nanoseconds, FailOpen.isSet ? FailOpen.patience : .max)
        try await waitForRules(within: max(0, patience - max(0, now - since)))
    }

    private func waitForRules(within time: Int64) async throws {
        guard lookup.directory == nil else { return }
        if life.withLock({ $0 == .stopped }) { throw MillraceClientError.stopped }
        try await driver.rules(within: .nanoseconds(time)).get()
        try Task.checkCancellation()
        guard lookup.directory == nil else { return }
        switch life.withLock({ $0 }) {
        case .made: throw MillraceClientError.notRunning
        case .running: throw MillraceClientError.notConnected("\(configuration.nodes)", last: driver.trouble)
        case .stopped: throw MillraceClientError.stopped
        }
    }

    // MARK: Asking

    /// Decides at once if this process can. Returns nil if only the cluster can decide.
    ///
    /// It can decide requests that an allowance covers, and refuse those that certainly cannot pass yet. For the others
    /// call ``tryAcquire(_:key:cost:priority:)``. A meter has no allowances. It does not suspend or allocate, and
    /// hardly ever waits for a lock.
    ///
    /// ```swift
    /// if let decision = try client.tryAcquireNow("api", key: "user:42") { return decision.isAllowed }
    /// ```
    ///
    /// Returns nil, too, if `cost` is 0 or the rules are not known yet. Throws if the rule does not exist, or if the
    /// key or the cost cannot be valid.
    @inline(__always)
    public func tryAcquireNow(
        _ rule: String, key: String, cost: Int = 1, priority: Priority = .normal
    ) throws(MillraceClientError) -> Decision? {
        try acquireNow(rule, key: key, plan: nil, cost: cost, priority: priority, within: nil)
    }

    /// `time` says how long the caller would wait; nil if it takes a refusal as the answer.
    @inline(__always)
    func acquireNow(
        _ rule: String, key: String, plan: String?, cost: Int, priority: Priority, within time: Int64?
    ) throws(MillraceClientError) -> Decision? {
        guard let (bucket, drift) = lookup.bucket(rule: rule, key: key, plan: plan) else {
            try validate(rule, key: key, plan: plan)
            return nil
        }
        let decision = try decide(bucket, drift, rule, key: key, cost: Int64(cost), priority: priority)
        // Otherwise the owner will decide.
        if bucket.isWatched, let decision, time == nil || decision.isAllowed {
            tell(decision, about: Int64(cost), of: bucket.with(priority.core), key: key, within: time)
        }
        return decision
    }

    /// Reports the decision to the bucket's watchers.
    @inline(never)
    func tell(
        _ decision: Decision, about cost: Int64, of bucket: RequestedBucket, key: String, within time: Int64? = nil
    ) {
        var watched = WatchedRequest(
            bucket, key: Array(key.utf8), cost: cost, decision: decision.core, arrived: path.clock())
        if let time { watched.maximumWait = time }
        path.tell(watched)
    }

    /// Decides from the allowances; nil if there is none.
    @inline(__always)
    func decide(
        _ bucket: RequestedBucket, _ drift: DriftBound, _ rule: String, key: String, cost: Int64, priority: Priority
    ) throws(MillraceClientError) -> Decision? {
        // Nearly all requests are normal, and need no copy of the bucket.
        if priority == .critical { return try decideCritical(bucket, drift, rule, key: key, cost: cost) }
        return try decide(bucket, drift, rule, key: key, cost: cost)
    }

    @inline(never)
    private func decideCritical(
        _ bucket: RequestedBucket, _ drift: DriftBound, _ rule: String, key: String, cost: Int64
    ) throws(MillraceClientError) -> Decision? {
        try decide(bucket.with(.critical), drift, rule, key: key, cost: cost)
    }

    @inline(__always)
    private func decide(
        _ bucket: RequestedBucket, _ drift: DriftBound, _ rule: String, key: String, cost: Int64
    ) throws(MillraceClientError) -> Decision? {
        guard cost > 0, cost <= bucket.burst, key.utf8.count &- 1 < Rule.maximumKeyBytes else {
            try validate(bucket, rule, key: key, cost: cost)
            return nil
        }
        if bucket.isAccount { return decide(account: bucket, drift, rule, cost: cost) }
        return path.decide(bucket, cost: cost, drift: drift, now: path.clock()).map { Decision(rule: rule, core: $0) }
    }

    @inline(never)
    private func decide(account: RequestedBucket, _ drift: DriftBound, _ rule: String, cost: Int64) -> Decision? {
        var account: RequestedBucket = account
        // A trial rule follows the plan that has decided.
        account.listsLimits = account.isWatched
        return path.decide(keepingAdmissionOf: account, cost: cost, drift: drift, now: path.clock())
            .map { Decision(rule: rule, core: $0.decision, admission: $0.admission) }
    }

    /// Asks for `cost` tokens. It waits for a turn only if the rule has a delay.
    ///
    /// This process decides while it has an allowance for the key; otherwise the cluster decides in one round trip.
    /// Right after the start of the client the call waits for the rules.
    ///
    /// ```swift
    /// let decision = try await client.tryAcquire("api", key: user.id, cost: 3)
    /// switch decision.outcome {
    /// case .allowed: break
    /// case .limited: response.headers[.retryAfter] = "\(decision.retryAfter ?? .seconds(1))"
    /// case .unavailable: break  // the cluster is away and the rule says deny; this caller goes on all the same
    /// }
    /// ```
    ///
    /// Under a meter, the call is billed once if it is allowed, and otherwise not at all.
    ///
    /// Throws a ``MillraceClientError`` that says what to do. Throws `CancellationError` if the task is cancelled; a
    /// guard's tokens may have been spent then.
    public func tryAcquire(
        _ rule: String, key: String, cost: Int = 1, priority: Priority = .normal
    ) async throws -> Decision {
        if let decision = try tryAcquireNow(rule, key: key, cost: cost, priority: priority) { return decision }
        return try await ask(rule, key: key, plan: nil, cost: Int64(cost), priority: priority, maximumWait: nil)
    }

    /// Asks for `cost` tokens and waits for its turn, for at most `time`.
    ///
    /// The owner of the key spends the tokens at once and says when they are due. So callers take turns in the order in
    /// which they asked, wait exactly as long as necessary, and do not poll. The call returns when its turn has come.
    /// If that would take longer than `time`, it returns at once with a decision that is not allowed.
    ///
    /// ```swift
    /// let decision = try await client.acquire("partner-api", key: "global", within: .seconds(2))
    /// ```
    ///
    /// Quotas and blocks have no turns. If the window or the block ends in time, the call sleeps and asks again.
    ///
    /// In a rule with `reserveForCritical` only critical requests can wait. A normal one gets its answer at once.
    ///
    /// Throws `CancellationError` if the task is cancelled, and ``MillraceClientError/Code/stopped`` if the client
    /// shuts down. If its turn has not come by then, it gives that up, and is not billed.
    public func acquire(
        _ rule: String, key: String, cost: Int = 1, priority: Priority = .normal, within time: Duration
    ) async throws -> Decision {
        try await acquire(rule, key: key, plan: nil, cost: cost, priority: priority, within: time)
    }

    /// Says how many tokens a key has now, and spends nothing.
    ///
    /// ```swift
    /// let left = try await client.peek("api", key: "user:42").remaining
    /// ```
    public func peek(_ rule: String, key: String) async throws -> Decision {
        try await peek(rule, key: key, plan: nil)
    }

    // MARK: Requests to the cluster

    /// Finds the bucket of a request. Throws if the request can never pass.
    func permit(
        _ rule: String, key: String, plan: String?, cost: Int64, priority: Priority
    ) async throws -> JointCall.Permit {
        if lookup.directory == nil { try await waitForFirstRules() }
        let generation: Int = lookup.generation
        guard let (found, _) = lookup.bucket(rule: rule, key: key, plan: plan) else {
            try validate(rule, key: key, plan: plan)
            // The rule has arrived between the two.
            if lookup.generation != generation {
                return try await permit(rule, key: key, plan: plan, cost: cost, priority: priority)
            }
            throw MillraceClientError.stopped
        }
        let bucket = found.with(priority.core)
        try validate(bucket, rule, key: key, cost: cost)
        return JointCall.Permit(bucket: bucket, key: Array(key.utf8), cost: cost)
    }

    /// Asks the cluster for a decision. `maximumWait` replaces that of the rule.
    func ask(
        _ rule: String, key: String, plan: String?, cost: Int64, priority: Priority = .normal, maximumWait: Int64?,
        id: CallIdentity? = nil
    ) async throws -> Decision {
        try Task.checkCancellation()
        let permit = try await permit(rule, key: key, plan: plan, cost: cost, priority: priority, id: id)
        // The caller has tried the table already.
        let call = Call(taking: cost, from: permit.bucket, key: permit.key, within: maximumWait)
        let request: PendingRequest = try call.invoked(under: id ?? automaticID(for: [permit])).request
        if id != nil { try validate(movesBy: request) }
        let decision = try await ask(request).decision
        try validate(repeat: decision, about: permit, of: rule, plan: plan)
        try validate(decision, about: permit, of: rule)
        let undo = Undo(of: request, told: decision, by: self)
        return Decision(
            rule: rule, core: maximumWait == nil ? try await waitForTurn(decision, or: undo) : decision, undo: undo)
    }

    /// Waits if a request is admitted but its turn has not come. Returns what it is told then.
    func waitForTurn(_ decision: MillraceLimiterCore.Decision, or undo: Undo? = nil) async throws
        -> MillraceLimiterCore.Decision
    {
        guard decision.isAllowed, decision.dueIn > 0 else { return decision }
        // A task of its own, so that the client's stop can end it.
        let sleeper = Task { try await Task.sleep(for: .nanoseconds(decision.dueIn)) }
        path.watch(decision.turn, number: decision.turnNumber) { sleeper.cancel() }
        if path.hasGivenUp(decision.turn) { sleeper.cancel() }
        let hasCome: Bool = await withTaskCancellationHandler {
            (try? await sleeper.value) != nil
        } onCancel: {
            sleeper.cancel()
        }
        path.watch(decision.turn, number: decision.turnNumber, wake: nil)
        if hasCome, !path.hasGivenUp(decision.turn) { return decision.atItsTurn }
        driver.abandon(turn: decision.turnNumber)
        // The turn may have come before the cluster hears of this.
        undo?.start()
        try Task.checkCancellation()
        throw MillraceClientError.stopped
    }

    /// Submits a call, and waits for its answer.
    func submit(_ call: Call) async throws -> Call.Answer {
        guard let drift = lookup.directory?.drift else { throw MillraceClientError.stopped }
        try validate(movesBy: call.request)
        switch path.submit(call, drift: drift, now: path.clock()) {
        case .answered(let answer): return answer
        case .pending(let request): return try await ask(request)
        }
    }

    /// Asks the cluster, within a tracing span.
    func ask(_ request: PendingRequest) async throws -> Call.Answer {
        let span = ClientSpan(request, rule: lookup.directory?.ruleName(of: request.bucket))
        let answer = try await span.endingIfThrown { try await submit(request) }
        span.end(answer.decision)
        if answer.decision.isConflict { throw MillraceClientError.reusedKey }
        return answer
    }

    /// Submits a request, with a number of its own, through the event loop, and waits for the answer.
    func submit(_ request: PendingRequest) async throws -> Call.Answer {
        try Task.checkCancellation()
        var request = request
        request.number = waiters.makeNumber()
        let answer = await waiters.wait(for: request.number, submit: { [request] in driver.submit(request) })
        // Discard any cancellation that arrived after the answer.
        waiters.forget(request.number)
        guard let answer else {
            try Task.checkCancellation()
            throw MillraceClientError.stopped
        }
        return answer
    }

    /// Throws if there is no such rule or plan, or if the key cannot be valid. Returns if the rules are not known.
    @inline(never)
    func validate(_ rule: String, key: String, plan: String? = nil) throws(MillraceClientError) {
        try validate(key)
        if life.withLock({ $0 == .stopped }) { throw .stopped }
        guard let directory = lookup.directory else { return }
        guard let place: Int = directory.rules.place(ofRule: rule) else {
            throw .unknownRule(rule, known: directory.rules.map(\.rule.name))
        }
        let found: Rule = directory.rules[place].rule
        if let plan, !found.plans.contains(where: { $0.name == plan }) { throw .unknownPlan(plan, of: found) }
    }

    /// Throws if the request can never pass.
    @inline(never)
    func validate(
        _ bucket: RequestedBucket, _ rule: String, key: String, cost: Int64
    ) throws(MillraceClientError) {
        try validate(key)
        if cost < 0 { throw .invalidCost(cost) }
        if bucket.rejects(cost) { throw .costAboveBurst(cost, bucket, rule: rule) }
    }

    /// Throws if a cost is above the quotas of all plans. Only the decision knows whether credits make up for that.
    func validate(_ decision: MillraceLimiterCore.Decision, about permit: JointCall.Permit, of rule: String)
        throws(MillraceClientError)
    {
        guard decision.outcome == .limited, decision.wait == .forever, permit.cost > permit.bucket.burst,
            lookup.directory?.rule(of: permit.bucket)?.quotas.contains(where: \.countsRefused) != true
        else { return }
        throw .costAboveBurst(permit.cost, permit.bucket, rule: rule)
    }

    /// Throws if a call would move a rule that must stay with its owners.
    private func validate(movesBy request: PendingRequest) throws(MillraceClientError) {
        do { try lookup.directory?.checkMoves(by: request) } catch {
            throw MillraceClientError(.countedByOwners, error.description)
        }
    }

    private func validate(_ key: String) throws(MillraceClientError) {
        let bytes = key.utf8.count
        if !(1...Rule.maximumKeyBytes).contains(bytes) { throw .invalidKey(bytes) }
    }
}
