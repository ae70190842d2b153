import MillraceSimulator

/// What happened to one key, ready to be drawn. Its level is that of an ``IdealBucket``: below zero, more was admitted
/// than the rule allows.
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

    private let columns: Int
    private let columnNs: Double
    private let burst: Double
    /// The nanoseconds in which the curve rises by one token.
    private let interval: Double

    /// `lines` are the key's requests. `end` is the length of the run in nanoseconds. `columns` is the number of steps
    /// in the chart.
    init(_ key: Story.Key, lines: [TraceLine], rho: Double, nodes: Int, end: Int64, columns: Int) {
        (self.key, self.columns) = (key, columns)
        columnNs = Double(end) / Double(columns)
        burst = Double(max(1, key.burst))
        let ruleInterval: Double = Double(max(1, key.periodNs)) / Double(max(1, key.tokens))
        interval = ruleInterval / (1 + rho)
        lowest = Point(time: 0, level: burst)
        points = [lowest]
        admitted = Array(repeating: [], count: nodes)
        for line in lines { count(line) }

        let admissions: [TraceLine] = lines.filter { $0.event == "admit" }
        var bucket = IdealBucket(interval: ruleInterval, burst: .tokens(burst), rho: Int64((rho * 1e9).rounded()))
        for line in admissions {
            let time: Int64 = min(line.int("at") ?? line.time, end)
            bucket.admit(.tokens(Double(line.int("cost") ?? 1)), from: min(line.int("from") ?? time, time), to: time)
        }
        let corners: [Point] = bucket.levels().map { level in
            // The chart knows only the key's first limit, and an admission of the log may not name its version.
            let isOfLog: Bool = admissions[level.admission].int("from") != nil
            // Thousandths hide what the bucket allows for rounding.
            let left: Double = (-level.excess * 1_000).rounded(.down) / 1_000
            return Point(time: level.time, level: isOfLog ? max(0, left) : left)
        }
        draw(corners, until: end)
    }

    var isBroken: Bool { lowest.level < 0 }
    /// The peak use of the limit: 0 for nothing, 1 for everything. Above 1, the promise was broken.
    var strain: Double { 1 - lowest.level / burst }
    var requests: Int { admittedCount + refusedCount + unavailableCount }

    private func column(at time: Int64) -> Int { min(columns - 1, max(0, Int(Double(time) / columnNs))) }

    private mutating func count(_ line: TraceLine) {
        let at: Int = column(at: line.time)
        guard line.event == "admit" else {
            if line.event == "refuse" { refusedCount += 1 } else { unavailableCount += 1 }
            if refused.last != at { refused.append(at) }
            return
        }
        admittedCount += 1
        if let node = line.node, admitted.indices.contains(node - 1), admitted[node - 1].last != at {
            admitted[node - 1].append(at)
        }
    }

    /// Joins the levels after the admissions. Of each column, it keeps the deepest and the last.
    private mutating func draw(_ corners: [Point], until end: Int64) {
        var rest: ArraySlice<Point> = corners[...]
        while let first = rest.first {
            let at: Int = column(at: first.time)
            let own: ArraySlice<Point> = rest.prefix { column(at: $0.time) == at }
            let deepest: Int = own.indices.min { own[$0].level < own[$1].level } ?? own.startIndex
            rise(until: first.time)
            points.append(own[deepest])
            if deepest < own.endIndex - 1 { points.append(own[own.endIndex - 1]) }
            if own[deepest].level < lowest.level { lowest = own[deepest] }
            rest = rest.dropFirst(own.count)
        }
        rise(until: end)
    }

    /// Continues the curve through a time without admissions.
    private mutating func rise(until time: Int64) {
        let last: Point = points[points.count - 1]
        let level: Double = last.level + Double(time - last.time) / interval
        if level > burst, last.level < burst {
            points.append(Point(time: last.time + Int64((burst - last.level) * interval), level: burst))
        }
        points.append(Point(time: time, level: min(burst, level)))
    }

    /// The `maximumCount` most interesting keys: first those whose promise was broken, then those that used most of
    /// their limit, then those with the most requests.
    static func chosen(from story: Story, end: Int64, columns: Int, maximumCount: Int) -> [KeyStory] {
        var lines: [String: [TraceLine]] = [:]
        for line in story.ordered where ["admit", "refuse", "unavailable"].contains(line.event) {
            if case .text(let name) = line.value("key") { lines[name, default: []].append(line) }
        }
        let keys: [KeyStory] = story.keys.compactMap { key in
            lines.removeValue(forKey: key.key).map {
                KeyStory(key, lines: $0, rho: story.rho, nodes: story.nodes, end: end, columns: columns)
            }
        }
        let order = keys.indices.sorted { a, b in
            if keys[a].isBroken != keys[b].isBroken { return keys[a].isBroken }
            // Under load, many keys use their whole limit. Among those, the busiest come first.
            let (x, y) = keys[a].isBroken ? (keys[a].strain, keys[b].strain) : (near(keys[a]), near(keys[b]))
            if x != y { return x > y }
            return keys[a].requests != keys[b].requests ? keys[a].requests > keys[b].requests : a < b
        }
        return order.prefix(maximumCount).map { keys[$0] }
    }

    /// The strain in tenths, so that the number of requests decides between similar keys.
    private static func near(_ key: KeyStory) -> Double { (key.strain * 10).rounded() }
}
