/// An ideal bucket from which every admission takes tokens. If it falls below zero, more was admitted than the rule
/// allows.
///
/// It refills in true time, and faster than the rule says by `rho`, because the promise allows for the drift of clocks.
/// It uses floating-point numbers, since it is only drawn. The simulator's own check decides.
struct ShadowBucket {
    let burst: Double
    /// Tokens per nanosecond.
    let rate: Double
    private(set) var level: Double
    private(set) var time: Int64 = 0

    init(_ key: Story.Key, rho: Double) {
        burst = Double(max(1, key.burst))
        rate = Double(max(0, key.tokens)) / Double(max(1, key.periodNs)) * (1 + rho)
        level = burst
    }

    /// Advances the time. If the bucket becomes full before `now`, returns that time.
    mutating func advance(to now: Int64) -> Int64? {
        guard now > time else { return nil }
        let missing = burst - level
        let refilled = rate * Double(now - time)
        defer { time = now }
        if refilled < missing {
            level += refilled
            return nil
        }
        let full = missing > 0 ? time + Int64(missing / rate) : nil
        level = burst
        return full
    }

    /// An admission without an exact time cannot show a broken promise, since it may have come at a better one.
    mutating func admit(_ cost: Int64, isExact: Bool = true) {
        level = isExact ? level - Double(cost) : max(min(0, level), level - Double(cost))
    }
}

/// What happened to one key, ready to be drawn.
struct KeyStory {
    struct Point {
        var time: Int64
        var level: Double
    }

    let key: Story.Key
    /// The corners of the level's curve. Only visible ones are kept, and always the lowest of each column.
    private(set) var points: [Point]
    /// The columns of the chart with an admission, by node; from 1.
    private(set) var admitted: [[Int]]
    /// The columns with a request that was refused or got no answer.
    private(set) var refused: [Int] = []
    private(set) var admittedCount = 0
    private(set) var refusedCount = 0
    private(set) var unavailableCount = 0
    /// The lowest level and its time.
    private(set) var lowest: Point

    /// The smallest difference that is not a rounding error.
    static let zero = -1e-6

    private let columns: Int
    private let columnNs: Double
    private var bucket: ShadowBucket
    private var column = -1
    /// The deepest and the last point of the column being filled.
    private var deepest: Point?
    private var last: Point?

    /// `end` is the length of the run in nanoseconds. `columns` is the number of steps in the chart.
    init(_ key: Story.Key, rho: Double, nodes: Int, end: Int64, columns: Int) {
        self.key = key
        self.columns = columns
        columnNs = Double(end) / Double(columns)
        bucket = ShadowBucket(key, rho: rho)
        points = [Point(time: 0, level: bucket.burst)]
        admitted = Array(repeating: [], count: nodes)
        lowest = Point(time: 0, level: bucket.burst)
    }

    var isBroken: Bool { lowest.level < KeyStory.zero }
    /// The peak use of the limit: 0 for nothing, 1 for everything. Above 1, the promise was broken.
    var strain: Double { 1 - lowest.level / bucket.burst }
    var requests: Int { admittedCount + refusedCount + unavailableCount }

    mutating func add(_ line: TraceLine) {
        let at = min(columns - 1, max(0, Int(Double(line.time) / columnNs)))
        switch line.event {
        case "admit":
            admittedCount += 1
            if let node = line.node, admitted.indices.contains(node - 1), admitted[node - 1].last != at {
                admitted[node - 1].append(at)
            }
            admit(line.int("cost") ?? 1, time: line.time, isExact: line.int("from") == nil, column: at)
        case "refuse":
            refusedCount += 1
            if refused.last != at { refused.append(at) }
        default:
            unavailableCount += 1
            if refused.last != at { refused.append(at) }
        }
    }

    private mutating func admit(_ cost: Int64, time: Int64, isExact: Bool, column at: Int) {
        let isNew = at != column
        if isNew { closeColumn() }
        let full = bucket.advance(to: time)
        let before = Point(time: time, level: bucket.level)
        bucket.admit(cost, isExact: isExact)
        let after = Point(time: time, level: bucket.level)
        if isNew {
            if let full { points.append(Point(time: full, level: bucket.burst)) }
            points.append(before)
            column = at
        }
        if after.level < deepest?.level ?? .infinity { deepest = after }
        last = after
        if after.level < lowest.level { lowest = after }
    }

    private mutating func closeColumn() {
        if let deepest { points.append(deepest) }
        if let last, last.time != deepest?.time || last.level != deepest?.level { points.append(last) }
        deepest = nil
        last = nil
    }

    /// Continues the curve to the end of the run.
    mutating func finish(at end: Int64) {
        closeColumn()
        if let full = bucket.advance(to: end) { points.append(Point(time: full, level: bucket.burst)) }
        points.append(Point(time: end, level: bucket.level))
    }

    /// The `maximumCount` most interesting keys: first those whose promise was broken, then those that used most of
    /// their limit, then those with the most requests.
    static func chosen(from story: Story, end: Int64, columns: Int, maximumCount: Int) -> [KeyStory] {
        var keys: [KeyStory] = []
        var numbers: [String: Int] = [:]
        for key in story.keys where numbers[key.key] == nil {
            numbers[key.key] = keys.count
            keys.append(KeyStory(key, rho: story.rho, nodes: story.nodes, end: end, columns: columns))
        }
        for line in story.ordered {
            switch line.event {
            case "admit", "refuse", "unavailable":
                if case .text(let name) = line.value("key"), let number = numbers[name] { keys[number].add(line) }
            default: break
            }
        }
        let order = keys.indices.sorted { a, b in
            if keys[a].isBroken != keys[b].isBroken { return keys[a].isBroken }
            // Under load, many keys use their whole limit. Among those, the busiest come first.
            let (x, y) = keys[a].isBroken ? (keys[a].strain, keys[b].strain) : (near(keys[a]), near(keys[b]))
            if x != y { return x > y }
            return keys[a].requests != keys[b].requests ? keys[a].requests > keys[b].requests : a < b
        }
        return order.prefix(maximumCount).filter { keys[$0].requests > 0 }.map {
            var key = keys[$0]
            key.finish(at: end)
            return key
        }
    }

    /// The strain in tenths, so that the number of requests decides between similar keys.
    private static func near(_ key: KeyStory) -> Double { (key.strain * 10).rounded() }
}
