import MillraceBasics
import MillraceDataPlaneShares
import MillraceEnvoyRateLimit
import MillraceLimiterCore

/// The buckets to which data planes have subscribed at this node, and what has to be sent and bought for them.
///
/// It does no I/O. ``QuotaService`` tells it what has happened, and then does what ``takeSteps()`` returns.
struct SubscriptionTable {
    /// A data plane's own name for a bucket.
    typealias Name = [String: String]

    /// What a data plane is told about one of its buckets.
    struct Message {
        var stream: QuotaStreamID
        var name: Name
        var order: QuotaOrder
    }

    private struct Subscription {
        let stream: QuotaStreamID
        let name: Name
        let bucket: BucketID
        let bytes: Int
    }

    private struct Bucket {
        let requested: RequestedBucket
        let key: [UInt8]
        var division: QuotaDivision
        /// The purchase whose answer it waits for.
        var purchase: UInt64?
        /// The tick at which it is next checked.
        var nextTick = 0
        /// Whether its demand is queued for the other nodes.
        var isReported = false
    }

    private var streams: [QuotaStreamID: [Name: DataPlaneID]] = [:]
    private var subscriptions: [DataPlaneID: Subscription] = [:]
    private var buckets: [BucketID: Bucket] = [:]
    private var purchases: [UInt64: BucketID] = [:]
    /// The memory used by subscriptions, per stream and in total.
    private var streamBytes: [QuotaStreamID: Int] = [:]
    private var totalBytes = 0
    private let maximumBytes: Int
    private var lastPlane: UInt64 = 0
    private var lastPurchase: UInt64 = 0
    private var messages: [Message] = []
    private var calls: [Call] = []
    /// The buckets whose demand must be sent to the other nodes.
    private var reported: [BucketID] = []
    /// All statistics except the number of streams.
    private(set) var figures = QuotaFigures()

    private var tick = 0
    /// The buckets to look at in each of the coming ticks, in a fixed order. Some have been removed since.
    private var agenda = [[BucketID]](repeating: [], count: Int(QuotaDivision.maximumPause / tickTime) + 1)

    /// The maximum number of subscriptions at a node.
    static let maximumSubscriptions = 65_536
    /// The time between two calls of ``proceed(at:)``, in nanoseconds.
    static let tickTime = QuotaDivision.minimumPause

    /// The approximate memory overhead of a subscription with its bucket, and of each entry in a name.
    static let subscriptionBytes = 1 << 10
    private static let entryBytes = 96

    init(maximumBytes: Int = .max) { self.maximumBytes = maximumBytes }

    var isEmpty: Bool { subscriptions.isEmpty }

    /// The memory that the subscriptions of a stream take.
    func bytes(of stream: QuotaStreamID) -> Int { streamBytes[stream] ?? 0 }

    /// What has to be sent and bought since the last call.
    mutating func takeSteps() -> (messages: [Message], calls: [Call]) {
        defer { (messages, calls) = ([], []) }
        return (messages, calls)
    }

    // MARK: Other nodes

    /// Returns the notice for the other nodes, with the demand reported since the last call.
    mutating func takeNotice() -> DemandNotice? {
        guard !reported.isEmpty else { return nil }
        let next = reported.prefix(DemandNotice.maximumItems)
        reported.removeFirst(next.count)
        return DemandNotice(
            next.map { id in
                buckets[id]?.isReported = false
                return DemandNotice.Item(bucket: id, demand: buckets[id]?.division.demand ?? 0)
            })
    }

    mutating func hear(_ notice: DemandNotice, from node: NodeID, at now: ClockTime) {
        // A node without data planes for a bucket need not know who wants it.
        for item in notice.items { buckets[item.bucket]?.division.hear(item.demand, from: node, at: now) }
    }

    private mutating func noteDemand(of id: BucketID) {
        // What does not fit is sent after the next report.
        guard buckets[id]?.isReported == false, reported.count < SubscriptionTable.maximumSubscriptions else { return }
        buckets[id]?.isReported = true
        reported.append(id)
    }

    // MARK: Events

    /// Handles a data plane's report on a bucket. The first report subscribes the data plane.
    mutating func report(_ report: QuotaReport, from stream: QuotaStreamID, at now: ClockTime) {
        figures.note(report.usage)
        switch report.target {
        case .bucket(let bucket, let key) where !bucket.isShadow:
            guard !subscribe(report, from: stream, to: bucket, key: key, at: now) else { return }
            // There is no room. With its next request, the data plane asks again.
            leave(stream, report.name)
            messages.append(Message(stream: stream, name: report.name, order: .abandon))
        case _ where report.isSurplus:
            // The node does not remember buckets without tokens, so nothing else would ever end them.
            leave(stream, report.name)
            messages.append(Message(stream: stream, name: report.name, order: .abandon))
        case .free, .unlimited, .bucket:
            leave(stream, report.name)
            messages.append(Message(stream: stream, name: report.name, order: .allowAll))
        case .banned:
            leave(stream, report.name)
            let nothing = QuotaAssignment(tokens: 0, seconds: SubscriptionTable.blanketSeconds)
            messages.append(Message(stream: stream, name: report.name, order: .assign(nothing)))
        }
    }

    /// How long a rule that allows everything or nothing is valid, in seconds. Each report renews it.
    static let blanketSeconds: Int64 = 60

    /// A data plane's stream has ended.
    mutating func end(_ stream: QuotaStreamID) {
        for plane in streams.removeValue(forKey: stream).map({ Array($0.values) }) ?? [] { remove(plane) }
        streamBytes[stream] = nil
    }

    /// The bucket's answer to a purchase.
    mutating func decided(_ purchase: UInt64, _ decision: Decision, at now: ClockTime) {
        // The bucket may have been removed and subscribed to again in the meantime.
        guard let id = purchases.removeValue(forKey: purchase), buckets[id]?.purchase == purchase else { return }
        buckets[id]?.purchase = nil
        switch decision.outcome {
        case .allowed: tell(buckets[id]?.division.bought(leaving: decision.level, at: now) ?? [])
        case .limited where !decision.hasNoRoom: buckets[id]?.division.refused(by: decision.level, at: now)
        // A smaller purchase would not help, so the next one waits.
        case .limited, .unavailable: buckets[id]?.division.refused(by: nil, at: now)
        }
        proceed(with: id, at: now)
    }

    /// Time has passed. Call it every ``tickTime``.
    mutating func proceed(at now: ClockTime) {
        tick += 1
        let due = agenda[tick % agenda.count]
        agenda[tick % agenda.count] = []
        for id in due where buckets[id]?.nextTick == tick { proceed(with: id, at: now) }
    }

    // MARK: Buckets

    /// Returns false if there are too many subscriptions, or if they take too much memory.
    private mutating func subscribe(
        _ report: QuotaReport, from stream: QuotaStreamID, to bucket: RequestedBucket, key: [UInt8], at now: ClockTime
    ) -> Bool {
        // An account keeps its identity when its rule changes, but needs a new division.
        let bucketID = BucketID(
            high: bucket.id.high, low: bucket.id.low ^ (bucket.asksAccount ? bucket.ruleVersion : 0))
        var plane = streams[stream]?[report.name]
        if let known = plane, subscriptions[known]?.bucket != bucketID {
            // The rule has changed.
            leave(stream, report.name)
            plane = nil
        }
        var bytes = SubscriptionTable.subscriptionBytes + key.count
        if plane == nil {
            for entry in report.name {
                bytes += SubscriptionTable.entryBytes + entry.key.utf8.count + entry.value.utf8.count
            }
            guard subscriptions.count < SubscriptionTable.maximumSubscriptions, bytes <= maximumBytes - totalBytes
            else {
                return false
            }
            lastPlane += 1
        }
        let id = plane ?? DataPlaneID(lastPlane)
        if buckets[bucketID] == nil {
            var requested: RequestedBucket = bucket
            requested.listsLimits = true
            buckets[bucketID] = Bucket(
                requested: requested, key: key, division: QuotaDivision(of: bucket, pace: report.pace))
        }
        guard buckets[bucketID]?.division.report(report.usage, from: id, at: now) == true else { return false }
        if plane == nil {
            streams[stream, default: [:]][report.name] = id
            subscriptions[id] = Subscription(stream: stream, name: report.name, bucket: bucketID, bytes: bytes)
            streamBytes[stream, default: 0] += bytes
            totalBytes += bytes
            figures.subscriptions = subscriptions.count
        }
        noteDemand(of: bucketID)
        proceed(with: bucketID, at: now)
        return true
    }

    private mutating func leave(_ stream: QuotaStreamID, _ name: Name) {
        if let plane = streams[stream]?.removeValue(forKey: name) { remove(plane) }
    }

    private mutating func remove(_ plane: DataPlaneID) {
        guard let subscription = subscriptions.removeValue(forKey: plane) else { return }
        let id = subscription.bucket
        streamBytes[subscription.stream]? -= subscription.bytes
        totalBytes -= subscription.bytes
        figures.subscriptions = subscriptions.count
        buckets[id]?.division.leave(plane)
        noteDemand(of: id)
        if buckets[id]?.division.isEmpty == true { buckets[id] = nil }
    }

    /// Schedules the next check of a bucket, unless one is already due soon enough.
    private mutating func schedule(_ id: BucketID) {
        guard let pause = buckets[id]?.division.pause else { return }
        let next = tick + Int(pause / SubscriptionTable.tickTime)
        if let planned = buckets[id]?.nextTick, planned > tick, planned <= next { return }
        buckets[id]?.nextTick = next
        agenda[next % agenda.count].append(id)
    }

    /// Sends a bucket's data planes the orders that are due, and buys tokens for them.
    private mutating func proceed(with id: BucketID, at now: ClockTime) {
        guard let step = buckets[id]?.division.next(at: now) else { return }
        schedule(id)
        tell(step.orders)
        if let cost = step.cost, let bucket = buckets[id] {
            lastPurchase += 1
            purchases[lastPurchase] = id
            buckets[id]?.purchase = lastPurchase
            calls.append(Call(buying: cost, from: bucket.requested, key: bucket.key).numbered(lastPurchase))
        }
    }

    private mutating func tell(_ orders: [QuotaDivision.Order]) {
        for (plane, order) in orders {
            guard let subscription = subscriptions[plane] else { continue }
            messages.append(Message(stream: subscription.stream, name: subscription.name, order: order))
            if case .assign(let assignment) = order { figures.note(assignment) }
            if order == .abandon { leave(subscription.stream, subscription.name) }
        }
    }
}

extension Decision {
    /// What the limit that has decided has left. A block is like a window without tokens.
    fileprivate var level: QuotaLevel {
        let isWindow: Bool = nearestLimit?.kind == .quota || account?.blockedUntil != nil
        return isWindow ? .window(remaining: remaining, endsAfter: resetAfter) : .bucket(fullAfter: usage)
    }
}
