public import MillraceBasics
import MillraceLimiterCore

/// Encodes and decodes ``WatchMessage``.
///
///     format   UInt8    ``format``, which no other message between nodes begins with
///     kind     UInt8    0 for `watch`, 1 for `observation`, 2 for `trouble`, 3 for `summary`
///     body              the fields, fixed-width and little-endian
///
/// The decoder trusts nothing: it checks every count, and that figures are finite and non-negative.
extension WatchMessage {
    /// The first byte of these messages.
    public static let format: UInt8 = 0x57

    public var bytes: [UInt8] {
        var writer = ByteWriter(capacity: 4_096)
        writer.write(WatchMessage.format)
        switch self {
        case .watch(let keys):
            writer.write(UInt8(0))
            writer.write(each: keys) { writer, key in
                writer.write(key.rule)
                writer.write(key.key)
            }
        case .observation(let observation):
            writer.write(UInt8(1))
            writer.write(observation)
        case .trouble(let entry):
            writer.write(UInt8(2))
            writer.write(entry)
        case .summary(let summary):
            writer.write(UInt8(3))
            writer.write(summary)
        }
        return writer.bytes
    }

    /// Whether a message between nodes is one of these.
    public static func isOne(_ bytes: ArraySlice<UInt8>) -> Bool { bytes.first == format }

    public init(decoding bytes: ArraySlice<UInt8>) throws(DecodingFailure) {
        var reader = ByteReader(slice: bytes)
        guard try reader.read(UInt8.self) == WatchMessage.format else { throw DecodingFailure("not a watch message") }
        switch try reader.read(UInt8.self) {
        case 0:
            self = .watch(
                try reader.readEach(limit: Watch.maximumFollowed, bytesEach: 8) {
                    (reader: inout ByteReader) throws(DecodingFailure) -> FollowedKey in
                    guard
                        let key = FollowedKey(
                            rule: try reader.readString(limit: Rule.maximumNameLength),
                            key: try reader.readString(limit: NodeObservation.maximumKeyBytes))
                    else { throw DecodingFailure("a followed key is too long") }
                    return key
                })
        case 1: self = .observation(try reader.readObservation())
        case 2: self = .trouble(try reader.readTimelineEntry())
        case 3: self = .summary(try reader.readSummary())
        case let kind: throw DecodingFailure("watch messages of kind \(kind) are not known: upgrade this node")
        }
        try reader.finish()
    }
}

extension ByteWriter {
    fileprivate mutating func write(_ value: Double) { write(value.bitPattern) }

    fileprivate mutating func write(_ observation: NodeObservation) {
        write(observation.node.rawValue)
        write(each: observation.rules) { writer, rule in
            writer.write(rule.rule)
            for figure in rule.figures { writer.write(figure) }
        }
        // Most buckets are empty.
        let delays = observation.delays.counts.enumerated().filter { $0.element > 0 }
        write(each: delays) { writer, delay in
            writer.write(UInt8(delay.offset))
            writer.write(delay.element)
        }
        for keys in [observation.keys, observation.trialKeys, observation.followed] {
            write(each: keys) { $0.write($1) }
        }
        write(each: observation.timeline) { $0.write($1) }
    }

    fileprivate mutating func write(_ summary: NodeSummary) {
        for figure in [summary.traffic.allowed, summary.traffic.limited, summary.traffic.unavailable] { write(figure) }
        write(summary.keyBudgetUsed)
        write(summary.refusesNewKeys)
        write(summary.votes)
        write(summary.problem ?? "")
    }

    fileprivate mutating func write(_ entry: TimelineEntry) {
        write(entry.wallTimeMs)
        write(entry.kind.rawValue)
        write(entry.text)
    }

    private mutating func write(_ key: HotKey) {
        write(key.rule)
        write(key.key)
        write(key.tokens)
        write(key.limit)
        write(UInt32(clamping: key.holders))
        write(key.admittedPerSecond)
        write(key.refusedPerSecond)
        // The receiver knows the owner.
        write(UInt8(clamping: key.range))
    }
}

extension ByteReader {
    /// Reads a finite, non-negative figure. Other values would show up as nonsense or break JSON.
    private mutating func readFigure() throws(DecodingFailure) -> Double {
        let value = Double(bitPattern: try read())
        guard value.isFinite, value.sign == .plus else { throw DecodingFailure("\(value) is not a valid figure") }
        return value
    }

    fileprivate mutating func readObservation() throws(DecodingFailure) -> NodeObservation {
        var observation = NodeObservation(node: NodeID(try read()))
        observation.rules = try readEach(limit: NodeObservation.maximumRules, bytesEach: 52) {
            (reader: inout ByteReader) throws(DecodingFailure) -> RuleTraffic in
            var rule = RuleTraffic(rule: try reader.readString(limit: Rule.maximumNameLength))
            for i in rule.figures.indices { rule.figures[i] = try reader.readFigure() }
            return rule
        }
        observation.delays = try readDelays()
        observation.keys = try readKeys(limit: NodeObservation.maximumKeys)
        observation.trialKeys = try readKeys(limit: NodeObservation.maximumKeys)
        observation.followed = try readKeys(limit: Watch.maximumFollowed)
        observation.timeline = try readEach(limit: NodeObservation.maximumTimeline, bytesEach: 13) {
            (reader: inout ByteReader) throws(DecodingFailure) -> TimelineEntry in
            try reader.readTimelineEntry()
        }
        return observation
    }

    fileprivate mutating func readSummary() throws(DecodingFailure) -> NodeSummary {
        var traffic = TrafficTotals()
        (traffic.allowed, traffic.limited, traffic.unavailable) = (try readFigure(), try readFigure(), try readFigure())
        let (used, refuses, votes) = (try readFigure(), try readBool(), try readBool())
        let problem: String = try readString(limit: NodeSummary.maximumProblemBytes)
        var summary = NodeSummary(problem: problem.isEmpty ? nil : problem)
        (summary.traffic, summary.keyBudgetUsed, summary.refusesNewKeys, summary.votes) = (
            traffic, used, refuses, votes
        )
        return summary
    }

    fileprivate mutating func readTimelineEntry() throws(DecodingFailure) -> TimelineEntry {
        let time = try read(Int64.self)
        guard (0...TimelineEntry.maximumTimeMs).contains(time) else {
            throw DecodingFailure("an event at \(time) ms")
        }
        guard let kind = TimelineEntry.Kind(rawValue: try read()) else {
            throw DecodingFailure("an event is of an unknown kind: upgrade this node")
        }
        return TimelineEntry(
            wallTimeMs: time, kind: kind, text: try readString(limit: TimelineEntry.maximumTextBytes))
    }

    private mutating func readDelays() throws(DecodingFailure) -> DurationHistogram {
        var counts = [UInt64](repeating: 0, count: DurationHistogram.bucketCount)
        var next = 0
        let number = try readCount(limit: counts.count, bytesEach: 9)
        for _ in 0..<number {
            let bucket = Int(try read(UInt8.self))
            let count = try read(UInt64.self)
            guard bucket >= next, bucket < counts.count, count > 0 else {
                throw DecodingFailure("the buckets of a histogram are not in order")
            }
            counts[bucket] = count
            next = bucket + 1
        }
        return DurationHistogram(counts: counts)
    }

    private mutating func readKeys(limit: Int) throws(DecodingFailure) -> [HotKey] {
        try readEach(limit: limit, bytesEach: 45) { (reader: inout ByteReader) throws(DecodingFailure) -> HotKey in
            let rule = try reader.readString(limit: Rule.maximumNameLength)
            var key = HotKey(
                key: try reader.readString(limit: NodeObservation.maximumKeyBytes), rule: rule,
                tokens: try reader.read(), limit: try reader.read(), holders: Int(try reader.read(UInt32.self)),
                perSecond: (admitted: try reader.readFigure(), refused: try reader.readFigure()))
            key.range = try reader.readRange().index
            return key
        }
    }
}
