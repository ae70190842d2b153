public import MillraceBasics
public import MillraceLimiterCore

/// Divides a bucket by demand among the data planes that are connected to this node. The share of other nodes' data
/// planes stays in the bucket.
///
/// It buys tokens from the bucket, and each data plane gets a part of them as an assignment. An assignment never
/// refills. So the data planes admit at most what was bought, however late their messages arrive
/// (docs/decisions/0017-quotas.md). It buys from a window in the same way, at the pace of a bucket with the window's
/// numbers.
///
///     division.report(usage, from: plane, at: now)      // a data plane reports how many requests it had
///     let step = division.next(at: now)                 // after each event, and every `pause`: the orders to send
///     if let cost = step.cost { … }                     // ask the bucket for this many tokens
///     orders = division.bought(leaving: level, at: now) // on success; otherwise call `refused`
public struct QuotaDivision: Sendable {
    public typealias Order = (plane: DataPlaneID, order: QuotaOrder)

    /// What to do next.
    public struct Step {
        public var orders: [Order] = []
        /// The number of tokens to buy; nil for none. Then wait for the bucket's answer.
        public var cost: Int64?
    }

    /// A data plane's share of the tokens being bought.
    private struct Portion {
        let plane: DataPlaneID
        var tokens: Int64
        /// The fraction of a token that it is still owed. The next division adds it.
        var rest: Double
    }

    private var planes: [Subscriber] = []
    private var share = NodeShare()
    /// Set while the bucket is being asked.
    private var portions: [Portion] = []
    /// The number of tokens in the full bucket.
    private let burst: Int64
    /// The most that one purchase may ask for.
    private let maximumCost: Double
    /// The refill rate, in tokens per second.
    private let rate: Double
    /// How long an assignment is valid, in seconds: the time in which the bucket refills, and at least ten.
    private let life: Int64
    /// The number of tokens that the bucket had when it last answered.
    private var known: (tokens: Double, time: ClockTime)?
    /// When the window ends that has last answered; nil if a token bucket has.
    private var windowEnd: ClockTime?
    /// Before this time, only new data planes get something.
    private var nextRound: ClockTime?
    /// The earliest time to retry after the bucket was unavailable.
    private var nextAttempt: ClockTime?

    /// How long to wait between two calls of ``next(at:)``, in nanoseconds.
    public private(set) var pause: Int64
    /// The ``pause``, except while the burst runs out.
    private let usualPause: Int64
    /// How long an assignment should last at most, in seconds; infinite unless the demand exceeds the rate.
    private var horizon = Double.infinity

    /// The maximum number of data planes that share a bucket at a node.
    public static let maximumPlanes = 1024
    /// The minimum lifetime of an assignment, in seconds. Envoy needs up to five to find another node.
    static let minimumLife: Int64 = 10
    /// The maximum lifetime, in seconds: a year.
    static let maximumLife: Int64 = 365 * 86_400
    /// After this time without a request, in seconds, a data plane is told to forget the bucket.
    static let idleTime: Int64 = 60
    /// Envoy's reporting interval, in seconds.
    private static let reportTime = 5.0
    /// The minimum burst assumed for any data plane, whatever it has reported.
    private static let minimumNeed = 32.0
    /// The minimum assumed while the bucket's burst is running out.
    private static let minimumPacedNeed = 4.0
    /// The shortest ``pause``, in nanoseconds.
    public static let minimumPause: Int64 = 250_000_000
    /// The longest ``pause``, in nanoseconds.
    public static let maximumPause: Int64 = 5_000_000_000

    /// An account's terms say nothing of its limits. So it needs a `pace`: a rate with the numbers of these.
    public init(of source: RequestedBucket, pace: Limit? = nil) {
        let bucket: RequestedBucket =
            pace.map { RequestedBucket(id: source.id, range: source.range, limit: $0) } ?? source
        maximumCost = Double(max(1, source.burst))
        burst = max(1, bucket.burst)
        rate = Double(bucket.terms.unit) * 1e9 / Double(max(1, bucket.terms.emissionInterval))
        let seconds = bucket.room / 1_000_000_000
        life = min(max(seconds, QuotaDivision.minimumLife), QuotaDivision.maximumLife)
        usualPause = min(max(bucket.room / 128, QuotaDivision.minimumPause), QuotaDivision.maximumPause)
        pause = usualPause
    }

    public var isEmpty: Bool { planes.isEmpty }

    // MARK: Data planes

    /// Records a data plane's usage. The first report subscribes it. Returns false if there are too many data planes.
    public mutating func report(_ usage: QuotaUsage, from id: DataPlaneID, at now: ClockTime) -> Bool {
        if let i = planes.firstIndex(where: { $0.id == id }) {
            planes[i].report(usage, at: now)
            return true
        }
        guard planes.count < QuotaDivision.maximumPlanes else { return false }
        planes.append(Subscriber(id, usage, burst: burst, at: now))
        return true
    }

    /// Removes a data plane that has left. It may still use its assignment until that expires.
    public mutating func leave(_ id: DataPlaneID) { planes.removeAll { $0.id == id } }

    /// The total request rate of this node's data planes, per second.
    public var demand: Double { weights.reduce(0, +) }

    /// Records another node's demand.
    public mutating func hear(_ demand: Double, from node: NodeID, at now: ClockTime) {
        share.hear(demand, from: node, at: now)
    }

    // MARK: Buying

    public mutating func next(at now: ClockTime) -> Step {
        var step = Step()
        guard portions.isEmpty else { return step }
        step.orders = abandonIdle(at: now)
        let level = level(at: now)
        let share = share.limit(demand: demand, rate: rate, burst: burst, level: level, at: now)
        pace(level: level)
        guard level >= 1, share >= 1, nextAttempt.map({ $0 <= now }) ?? true else {
            // Without any assignment, a data plane may let everything pass.
            step.orders += planes.indices.filter { !planes[$0].hasAssignment(at: now, life: life) }
                .map { assign(0, to: $0, at: now) }
            return step
        }
        // A short window ends before the demand can change, and what it has left then is lost.
        let isShortWindow: Bool = windowEnd != nil && Double(burst) <= rate * QuotaDivision.reportTime
        let maximumTokens = max(1, min(isShortWindow ? level : level / 2, share, maximumCost))
        let shares = shares(of: maximumTokens, fullness: level / Double(burst), at: now)
        guard !shares.isEmpty else { return step }
        let needed = shares.map { need(of: $0.weight, level: level) }.reduce(0, +)
        step.cost = divide(Int64(min(maximumTokens, needed)), by: shares)
        return step
    }

    /// Records a successful purchase. Returns the assignments.
    public mutating func bought(leaving level: QuotaLevel, at now: ClockTime) -> [Order] {
        note(level, at: now)
        share.spend(portions.map(\.tokens).reduce(0, +))
        nextRound = now + pause
        defer { portions = [] }
        return portions.compactMap { portion in
            // Tokens that were bought for a data plane are lost if it has left.
            guard let i = planes.firstIndex(where: { $0.id == portion.plane }) else { return nil }
            planes[i].rest = portion.rest
            let tokens = planes[i].pay(portion.tokens)
            return tokens > 0 || !planes[i].hasAssignment(at: now, life: life) ? assign(tokens, to: i, at: now) : nil
        }
    }

    /// Records a refused purchase. Without a level, the bucket was unavailable.
    public mutating func refused(by level: QuotaLevel?, at now: ClockTime) {
        let cost = portions.map(\.tokens).reduce(0, +)
        portions = []
        if let level {
            note(level, at: now)
            // Assume that the bucket has less than was requested, whatever it reports. So the next purchase is smaller.
            if let known, known.tokens >= Double(cost) { self.known = (Double(cost - 1), now) }
        } else {
            nextAttempt = now + 1_000_000_000
        }
    }

    // MARK: Dividing

    private mutating func note(_ level: QuotaLevel, at now: ClockTime) {
        switch level {
        case .bucket(let fullAfter):
            (known, windowEnd) = ((max(0, Double(burst) - rate * Double(max(0, fullAfter)) / 1e9), now), nil)
        case .window(let remaining, let endsAfter):
            (known, windowEnd) = ((Double(min(burst, remaining)), now), now + endsAfter)
        }
    }

    /// The number of tokens that the bucket probably has.
    private func level(at now: ClockTime) -> Double {
        guard let known else { return Double(burst) }
        let age: Double = known.time.seconds(until: now)
        guard let windowEnd else { return min(Double(burst), known.tokens + rate * age) }
        // A window that is used up is asked again from time to time, since its key may get a reset or a grant.
        return now >= windowEnd ? Double(burst) : max(known.tokens, age >= QuotaDivision.reportTime ? 1 : 0)
    }

    /// Makes assignments shorter as the burst runs out, so that all data planes run short together. Otherwise those
    /// with few requests would keep admitting from their last assignments long after the others.
    private mutating func pace(level: Double) {
        (pause, horizon) = (usualPause, .infinity)
        let excess = demand + share.othersDemand - rate
        guard excess > 0 else { return }
        // An assignment ends in time even if the demand of its data plane falls to an eighth.
        let seconds = level / excess / 8
        if level > QuotaDivision.minimumNeed + 4 * rate * Double(usualPause) / 1e9 {
            pause = max(QuotaDivision.minimumPause, Int64(min(Double(usualPause), seconds * 1e9 / 8)))
        }
        horizon = max(seconds, 2 * Double(pause) / 1e9)
    }

    /// The demand of each data plane, as far as it is known.
    private var weights: [Double] {
        let equal = rate / Double(planes.count)
        let demands = planes.compactMap(\.demand)
        // A new data plane is assumed to have the average demand.
        let average = demands.isEmpty ? equal : demands.reduce(0, +) / Double(demands.count)
        // Every data plane gets something, since the next requests may arrive at any of them.
        return planes.map { max($0.demand ?? average, equal / 32) }
    }

    /// The number of tokens that are worth buying for a data plane with this demand: enough until its next report, or a
    /// part of the bucket in case its demand grows. Buying more would starve others, since nothing can be taken back.
    private func need(of demand: Double, level: Double) -> Double {
        let untilReport = demand * (QuotaDivision.reportTime + Double(pause) / 1e9)
        return min(
            max(untilReport, level / 12, QuotaDivision.minimumNeed),
            max(QuotaDivision.minimumPacedNeed, demand * horizon))
    }

    /// The data planes that should get new tokens now, with their demand. There are at most `maximumTokens` tokens for
    /// them.
    ///
    /// An assignment replaces the remainder of the previous one. So the emptier the bucket, the more of its assignment
    /// a data plane must use before it gets a new one.
    private func shares(
        of maximumTokens: Double, fullness: Double, at now: ClockTime
    ) -> [(index: Int, weight: Double)] {
        let (weights, equal) = (weights, rate / Double(planes.count))
        let total = weights.reduce(0, +)
        let isEarly = nextRound.map { now < $0 } ?? false
        return zip(planes.indices, weights).filter { i, weight in
            guard let assignment = planes[i].assignment else { return true }
            if isEarly { return false }
            let age = assignment.time.seconds(until: now)
            // An idle data plane only keeps tokens that nobody else needs.
            if age >= 0.75 * Double(life) { return planes[i].demand != 0 || fullness >= 0.5 }
            // Its demand may have grown since its last report.
            let use = max(planes[i].demand ?? equal, equal * fullness / 2)
            let left = Double(assignment.tokens) - use * age
            // Short assignments are replaced often, so their unused remainders would add up.
            guard horizon >= QuotaDivision.reportTime else { return left <= 0 }
            let margin = need(of: weight, level: fullness * Double(burst)) / 8 + use * Double(pause) / 1e9
            return left <= min(maximumTokens * weight / total / 2, margin) * fullness
        }
    }

    /// Records what each data plane will get of `tokens`, and returns their sum.
    private mutating func divide(_ tokens: Int64, by shares: [(index: Int, weight: Double)]) -> Int64 {
        let total = shares.map(\.weight).reduce(0, +)
        portions = shares.map { i, weight in
            let share = Double(tokens) * (weight / total)
            return Portion(
                plane: planes[i].id, tokens: Int64(share), rest: share - share.rounded(.down) + planes[i].rest)
        }
        // Leftover tokens go to the data planes that have waited longest for one.
        let left = Int(clamping: tokens - portions.map(\.tokens).reduce(0, +))
        let order = portions.indices.sorted { (portions[$1].rest, $0) < (portions[$0].rest, $1) }
        for i in order.prefix(max(0, left)) {
            portions[i].tokens += 1
            portions[i].rest -= 1
        }
        return portions.map(\.tokens).reduce(0, +)
    }

    private mutating func assign(_ tokens: Int64, to i: Int, at now: ClockTime) -> Order {
        let assignment = QuotaAssignment(tokens: tokens, seconds: life, isFirst: planes[i].isNew)
        planes[i].assigned(tokens, at: now)
        return (planes[i].id, .assign(assignment))
    }

    /// Removes the data planes that have had no request for a long time.
    private mutating func abandonIdle(at now: ClockTime) -> [Order] {
        let idle = planes.filter { $0.isIdle(at: now, life: life) }.map(\.id)
        if !idle.isEmpty { planes.removeAll { idle.contains($0.id) } }
        return idle.map { ($0, .abandon) }
    }
}

extension ClockTime {
    func seconds(until later: ClockTime) -> Double { Double(max(0, later - self)) / 1e9 }
}
