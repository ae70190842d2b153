/// The last refusals of a key, and how many it has had since its last long pause.
public struct RefusalHistory: Hashable, Sendable {
    /// The oldest come first. There is at least one.
    public private(set) var last: [PastRefusal]
    /// The refusals since ``since``. Those of ``last`` may be older.
    public private(set) var count: Int64
    public private(set) var since: ClockTime

    /// After so many nanoseconds without a refusal, the count begins again. Otherwise one refusal in January would
    /// date a flood in March.
    package static let pause: Int64 = 3_600_000_000_000

    public init(_ first: PastRefusal) { (last, count, since) = ([first], 1, first.at) }

    /// Nil without a refusal.
    public init?(last: [PastRefusal], count: Int64, since: ClockTime) {
        guard !last.isEmpty else { return nil }
        (self.last, self.count, self.since) = (last, count, since)
    }

    /// The history of a key that several nodes or rates have refused; nil without any.
    public init?(merging parts: [RefusalHistory]) {
        let newestFirst: [RefusalHistory] = parts.sorted { $0.latest > $1.latest }
        guard let newest = newestFirst.first else { return nil }
        self = newest
        for part in newestFirst.dropFirst() where part.latest + Self.pause > since {
            count = Int64(clamping: Int128(count) + Int128(part.count))
            since = min(since, part.since)
        }
        last = parts.flatMap(\.last).sorted { $0.at < $1.at }.suffix(PastRefusal.maximumCount)
    }

    /// The time of the newest refusal.
    public var latest: ClockTime { last[last.count - 1].at }

    mutating func add(_ refusal: PastRefusal) {
        if refusal.at - latest >= Self.pause { (count, since) = (0, refusal.at) }
        count += 1
        if last.count == PastRefusal.maximumCount { last.removeFirst() }
        last.append(refusal)
    }

    /// The same by a clock that is so many nanoseconds ahead.
    public func moved(by time: Int64) -> RefusalHistory {
        var moved: RefusalHistory = self
        moved.since = since + time
        for i in last.indices { moved.last[i].at = last[i].at + time }
        return moved
    }
}
