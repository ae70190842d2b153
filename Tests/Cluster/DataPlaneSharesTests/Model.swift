import MillraceBasics
import MillraceDataPlaneShares
import MillraceLimiterCore
import TestSupport

/// Data planes that behave like Envoy, nodes that divide a bucket among them, and the bucket.
struct Model {
    private struct DataPlane {
        let id: DataPlaneID
        let node: Int
        var tokens: Int64 = 0
        var end = ClockTime(ns: 0)
        var usage = QuotaUsage()
        /// Nil before its first request.
        var nextReport: ClockTime?
        var admitted = 0
        var requests = 0
    }

    private enum Message {
        case report(QuotaUsage, from: Int)
        case order(QuotaOrder, to: Int)
        /// A node tells another what its data planes have.
        case demand(Double, from: Int, to: Int)
    }

    private let bucket: RequestedBucket
    private var tat = Int64(0)
    /// The length of the windows that stand in for the bucket, and what each has given, by its number.
    private let window: Int64?
    private(set) var windows: [Int64: Int64] = [:]
    private var planes: [DataPlane]
    private var nodes: [(division: QuotaDivision, nextLook: ClockTime)]
    private var messages: [(time: ClockTime, message: Message)] = []
    private var random: SplitMix64
    private let delay: Int64
    private(set) var now = ClockTime(ns: 1_000_000_000_000)

    /// Everything that the bucket has given.
    private(set) var bought: Int64 = 0
    /// The longest life of an assignment, in seconds.
    private(set) var life: Int64 = 0
    /// The highest number of tokens by which any period was over the rate alone.
    private(set) var excess = 0.0
    private var lowest = 0.0

    private static let step: Int64 = 5_000_000

    /// Each message takes up to `delay` nanoseconds.
    init(_ limit: Limit, inWindows: Bool = false, planes: Int, nodes: Int = 1, delay: Int64 = 5_000_000, seed: UInt64) {
        window = inWindows ? limit.period : nil
        bucket = RequestedBucket(id: BucketID(high: 1, low: 1), range: RangeID(rawValue: 0), limit: limit)
        self.planes = (0..<planes).map { DataPlane(id: DataPlaneID(UInt64($0)), node: $0 % nodes) }
        let division = QuotaDivision(of: bucket)
        self.nodes = (0..<nodes).map { _ in (division, ClockTime(ns: 0)) }
        self.delay = delay
        random = SplitMix64(seed: seed)
    }

    /// The number of requests that each data plane has admitted, and of those that it had.
    var counts: [(admitted: Int, requests: Int)] { planes.map { ($0.admitted, $0.requests) } }

    var admitted: Int { planes.map(\.admitted).reduce(0, +) }

    /// Lets time pass. `demand` has the requests in a second for each data plane.
    mutating func run(seconds: Double, demand: [Double]) {
        let end = now + Int64(seconds * 1e9)
        while now < end {
            now = now + Model.step
            for i in planes.indices { serveRequests(of: i, chance: demand[i] * Double(Model.step) / 1e9) }
            let due = messages.filter { $0.time <= now }
            messages.removeAll { $0.time <= now }
            for (_, message) in due { receive(message) }
            for node in nodes.indices where nodes[node].nextLook <= now {
                // Nodes do not look at the same time.
                nodes[node].nextLook = now + nodes[node].division.pause * random.within(80...120) / 100
                proceed(node)
            }
            let balance = Double(admitted) - Double(now.ns) / Double(bucket.terms.emissionInterval)
            lowest = lowest == 0 ? balance : min(lowest, balance)
            excess = max(excess, balance - lowest)
        }
    }

    private mutating func serveRequests(of i: Int, chance: Double) {
        let count = Int(chance) + (Double(random.below(1 << 30)) < (chance - chance.rounded(.down)) * 0x1p30 ? 1 : 0)
        for _ in 0..<count {
            planes[i].requests += 1
            if planes[i].tokens > 0, now < planes[i].end {
                planes[i].tokens -= 1
                planes[i].admitted += 1
                planes[i].usage.allowed += 1
            } else {
                planes[i].usage.denied += 1
            }
        }
        // Envoy tells at once of a new bucket, and then reports every five seconds.
        guard let next = planes[i].nextReport else {
            guard count > 0 else { return }
            planes[i].usage.isFirst = true
            planes[i].nextReport = now + random.within(0...5_000_000_000)
            return sendReport(of: i)
        }
        guard next <= now else { return }
        planes[i].nextReport = next + 5_000_000_000
        sendReport(of: i)
    }

    private mutating func sendReport(of i: Int) {
        send(.report(planes[i].usage, from: i))
        planes[i].usage = QuotaUsage()
    }

    private mutating func send(_ message: Message) { messages.append((now + random.within(0...delay), message)) }

    private mutating func receive(_ message: Message) {
        switch message {
        case .report(let usage, let i):
            _ = nodes[planes[i].node].division.report(usage, from: planes[i].id, at: now)
            proceed(planes[i].node)
            tellDemand(of: planes[i].node)
        case .demand(let demand, let other, let node):
            nodes[node].division.hear(demand, from: NodeID(UInt32(other + 1)), at: now)
        case .order(.assign(let assignment), let i):
            life = max(life, assignment.seconds)
            (planes[i].tokens, planes[i].end) = (assignment.tokens, now + assignment.seconds * 1_000_000_000)
        case .order(.abandon, let i): (planes[i].tokens, planes[i].nextReport, planes[i].usage) = (0, nil, QuotaUsage())
        case .order(.allowAll, _): break
        }
    }

    private mutating func tellDemand(of node: Int) {
        let demand = nodes[node].division.demand
        for other in nodes.indices where other != node { send(.demand(demand, from: node, to: other)) }
    }

    private mutating func proceed(_ node: Int) {
        while true {
            let step = nodes[node].division.next(at: now)
            nodes[node].nextLook = min(nodes[node].nextLook, now + nodes[node].division.pause * 6 / 5)
            send(step.orders)
            guard let cost = step.cost else { return }
            if let window {
                buy(cost, inWindow: window, at: node)
                continue
            }
            tat = max(tat, now.ns)
            let room = now.ns + bucket.room - tat
            if let time = bucket.time(of: cost), time <= room {
                tat += time
                bought += cost
                send(nodes[node].division.bought(leaving: .bucket(fullAfter: tat - now.ns), at: now))
                return
            }
            nodes[node].division.refused(by: .bucket(fullAfter: tat - now.ns), at: now)
        }
    }

    private mutating func buy(_ cost: Int64, inWindow length: Int64, at node: Int) {
        let (left, end) = (bucket.burst - windows[now.ns / length, default: 0], length - now.ns % length)
        guard cost <= left else {
            return nodes[node].division.refused(by: .window(remaining: left, endsAfter: end), at: now)
        }
        windows[now.ns / length, default: 0] += cost
        bought += cost
        send(nodes[node].division.bought(leaving: .window(remaining: left - cost, endsAfter: end), at: now))
    }

    private mutating func send(_ orders: [QuotaDivision.Order]) {
        for (plane, order) in orders { send(.order(order, to: Int(plane.rawValue))) }
    }
}
