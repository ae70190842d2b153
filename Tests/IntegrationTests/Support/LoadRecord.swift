import MillraceSimulator

/// The results of a load. It calculates violations of the promise, the use of the limits, and pauses.
struct LoadRecord {
    let streams: [Stream]
    /// The results in the order of their arrival.
    let outcomes: [Outcome]
    /// The error replies, with the number of each.
    let errors: [String: Int]

    /// The median and the 99th percentile of the latencies of a stream's requests in an interval.
    func latency(of stream: Int, in phase: Range<Int64>) -> (median: Int64, p99: Int64) {
        let times = outcomes.filter { $0.stream == stream && phase.contains($0.sent) && $0.kind != .lost }
            .map { $0.answered - $0.sent }.sorted()
        return times.isEmpty ? (0, 0) : (times[times.count / 2], times[times.count * 99 / 100])
    }

    func count(_ kind: Outcome.Kind) -> Int { outcomes.count { $0.kind == kind } }

    // MARK: The promise, as clients see it

    /// The buckets that admitted too much according to the clients' answers alone, as text for people.
    var violations: [String] {
        var found: [String] = []
        for (i, stream) in streams.enumerated() {
            let admitted = outcomes.filter { $0.stream == i && $0.kind == .admitted }
            for (key, group) in Dictionary(grouping: admitted, by: \.key).sorted(by: { $0.key < $1.key }) {
                var bucket = PromiseChecker.bucket(
                    emissionInterval: stream.emissionInterval, tolerance: stream.tolerance)
                for outcome in group {
                    bucket.admit(.span(stream.cost * stream.emissionInterval), from: outcome.sent, to: outcome.answered)
                }
                if let excess = bucket.worstLevel()?.excess, excess > 0 {
                    found.append("\(stream.name) \(key): clients saw \(excess) tokens too many")
                }
            }
        }
        return found
    }

    /// The virtual time that clients were admitted, by interval and tolerance. The nodes' decision logs must have at
    /// least as much.
    func admittedTime() -> [Terms: Int64] {
        var sums: [Terms: Int64] = [:]
        for outcome in outcomes where outcome.kind == .admitted {
            let stream = streams[outcome.stream]
            let terms = Terms(emissionInterval: stream.emissionInterval, tolerance: stream.tolerance)
            sums[terms, default: 0] += stream.cost * stream.emissionInterval
        }
        return sums
    }

    struct Terms: Hashable {
        var emissionInterval: Int64
        var tolerance: Int64
    }

    // MARK: Use

    /// The tokens that clients were granted, and those that one ideal bucket would have granted for the same requests.
    struct Use {
        var granted: Int64
        /// The ideal bucket's tokens if it decided each request when it was sent.
        var idealAtSending: Int64
        /// The ideal bucket's tokens if it decided each request when the answer arrived.
        var idealAtAnswer: Int64
        /// The two differ because this machine delays requests differently.
        var ideal: Int64 { min(idealAtSending, idealAtAnswer) }
        var ratio: Double { idealAtSending == 0 ? 1 : Double(granted) / Double(idealAtSending) }
    }

    /// The use of a stream's only bucket in an interval. The ideal bucket starts full or empty.
    func use(of stream: Int, from: Int64, to: Int64, startsFull: Bool) -> Use {
        let terms = streams[stream]
        let requests = outcomes.filter { $0.stream == stream && $0.sent >= from && $0.sent < to && $0.kind != .lost }
        func ideal(_ times: [Int64]) -> Int64 {
            var tat = startsFull ? Int64.min : from + terms.tolerance
            var granted: Int64 = 0
            let span = terms.cost * terms.emissionInterval
            for time in times.sorted() {
                let begin = max(tat, time)
                guard begin + span <= time + terms.tolerance else { continue }
                tat = begin + span
                granted += terms.cost
            }
            return granted
        }
        return Use(
            granted: Int64(requests.count { $0.kind == .admitted }) * terms.cost,
            idealAtSending: ideal(requests.map(\.sent)), idealAtAnswer: ideal(requests.map(\.answered)))
    }

    // MARK: Pauses

    /// The time from `instant` to the first admission of a request that was made after it.
    func firstAdmission(of stream: Int, after instant: Int64) -> Int64? {
        outcomes.first { $0.stream == stream && $0.kind == .admitted && $0.sent > instant }
            .map { $0.answered - instant }
    }

    /// The longest time without an admission of a stream, at all nodes or at some.
    func longestPause(of stream: Int, at nodes: Set<Int>? = nil, from: Int64, to: Int64) -> Int64 {
        var last = from
        var longest: Int64 = 0
        for outcome in outcomes
        where outcome.stream == stream && outcome.kind == .admitted && outcome.answered > from && outcome.answered < to
            && (nodes == nil || nodes!.contains(outcome.node))
        {
            longest = max(longest, outcome.answered - last)
            last = outcome.answered
        }
        return max(longest, to - last)
    }
}
