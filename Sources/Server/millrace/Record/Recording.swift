import MillraceHolders
import MillraceLimiterCore

/// A recording of a cluster's traffic, put together from the batches of all processes.
///
/// Each process has its own clock. The batch with the shortest delay gives the best estimate of its offset.
struct Recording: Sendable {
    struct Key: Hashable, Sendable {
        var rule: String
        var name: [UInt8]
        /// Set only if callers supply the limit, which is then part of the bucket's identity.
        var terms: BucketTerms?
    }

    /// A key's state as one process reports it.
    struct Sighting: Sendable {
        var source: Int
        /// By the process's clock.
        var at: Int64
        /// The virtual time that the bucket had left, in nanoseconds.
        var left: Int64
        var terms: BucketTerms
        var account: RecordedAccount?
    }

    struct Request: Sendable {
        var key: Int
        var source: Int
        /// By the process's clock.
        var at: Int64
        var record: RecordedBatch.Request
        var plan: String?
    }

    struct Source: Sendable {
        var node: UInt32
        var isClient: Bool
        /// What to add to its clock to get the time since the start; the smallest that was seen.
        var offset: Int64
        var total: UInt64 = 0
        var received: UInt64 = 0
        /// The recording's own numbers of its keys. A key that was lost or left out has none.
        var keys: [UInt32: Int] = [:]
        /// The plans of those of its keys that have one.
        var plans: [UInt32: String] = [:]
    }

    /// The maximum number of keys. If there are more, the recording continues with half of them.
    static let maximumKeys = 100_000
    /// The maximum number of requests. The recording ends when it is reached.
    static let maximumRequests = 2_000_000
    /// The maximum number of processes: clients come and go. Further ones are left out.
    static let maximumSources = 65_536

    /// Only keys with at most this sample number are recorded.
    private(set) var sampled: UInt32
    /// The value of ``sampled`` at the start.
    private let requested: UInt32
    private(set) var sources: [Source] = []
    private var places: [UInt64: Int] = [:]
    private(set) var keys: [(key: Key, sample: UInt32, sightings: [Sighting])] = []
    private var numbers: [Key: Int] = [:]
    private(set) var requests: [Request] = []
    private var silences: [UInt32: Silence] = [:]

    /// A recording of the keys whose sample number is at most `sampled`.
    init(sampled: UInt32 = .max) { (self.sampled, requested) = (sampled, sampled) }

    /// Whether there is no room for more requests.
    var isFull: Bool { requests.count >= Recording.maximumRequests }

    /// The fraction of all keys that is recorded.
    var part: Double { (Double(sampled) + 1) / 4_294_967_296 }

    /// The nodes that have sent something.
    var nodes: Set<UInt32> { Set(silences.keys) }

    /// Nodes send ten batches a second, even empty ones. A pause of more nanoseconds than this is a gap.
    private static let maximumPause: Int64 = 700_000_000

    /// The longest gap in the batches of a node before `end`, in nanoseconds since the start; nil if there is none.
    func gap(of node: UInt32, until end: Int64) -> Range<Int64>? {
        let longest = silences[node, default: Silence()].longest(until: end)
        return longest.upperBound - longest.lowerBound > Recording.maximumPause ? longest : nil
    }

    /// The number of requests that did not arrive.
    var lost: UInt64 { sources.reduce(0) { $0 &+ ($1.total > $1.received ? $1.total - $1.received : 0) } }

    /// Takes a batch that came from `node`, or from one of its clients, `time` nanoseconds after the start.
    mutating func add(_ batch: RecordedBatch, of node: UInt32, at time: Int64) {
        guard !isLeftOver(batch, at: time), let source = place(of: batch, node, at: time) else { return }
        silences[sources[source].node, default: Silence()].hear(at: time)
        sources[source].offset = min(sources[source].offset, time - batch.madeAt.ns)
        sources[source].total = max(sources[source].total, batch.total)
        // The first request of each new key.
        var ages = [Int64](repeating: 0, count: batch.keys.count)
        for request in batch.requests where request.key >= batch.firstKey {
            let i = Int(request.key - batch.firstKey)
            if i < ages.count { ages[i] = max(ages[i], request.age) }
        }
        for (i, key) in batch.keys.enumerated() {
            note(key, number: batch.firstKey &+ UInt32(i), at: batch.madeAt.ns - ages[i], of: source)
        }
        if batch.sampled < sampled { shrink(to: batch.sampled) }
        while keys.count > Recording.maximumKeys, sampled > 0 { shrink(to: sampled / 2) }
        for request in batch.requests where !isFull {
            guard let key = sources[source].keys[request.key] else { continue }
            sources[source].received += 1
            guard key >= 0 else { continue }
            requests.append(
                Request(
                    key: key, source: source, at: batch.madeAt.ns - request.age, record: request,
                    plan: sources[source].plans[request.key]))
        }
    }

    /// Whether a batch was made for an earlier recording, by a process that had not heard of this one yet.
    private func isLeftOver(_ batch: RecordedBatch, at time: Int64) -> Bool {
        guard places[batch.process] == nil, time < Recording.maximumPause else { return false }
        // A new recorder counts its keys from 0, and shrinks its sample only when it is full.
        return batch.firstKey > 0 || batch.sampled < requested && batch.keys.count < Recorder.maximumKeys
    }

    private mutating func place(of batch: RecordedBatch, _ node: UInt32, at time: Int64) -> Int? {
        if let known = places[batch.process] { return known }
        guard sources.count < Recording.maximumSources else { return nil }
        places[batch.process] = sources.count
        sources.append(Source(node: node, isClient: batch.isClient, offset: time - batch.madeAt.ns))
        return sources.count - 1
    }

    private mutating func note(_ key: RecordedBatch.Key, number: UInt32, at time: Int64, of source: Int) {
        guard key.sample <= sampled else {
            sources[source].keys[number] = Recording.leftOut
            return
        }
        let name = Key(
            rule: key.rule, name: key.name, terms: key.rule == RuleDirectory.adHocName ? key.terms : nil)
        let place = numbers[name] ?? keys.count
        if place == keys.count {
            numbers[name] = place
            keys.append((name, key.sample, []))
        }
        keys[place].sightings.append(
            Sighting(source: source, at: time, left: key.left, terms: key.terms, account: key.account))
        sources[source].plans[number] = key.account?.plan
        sources[source].keys[number] = place
    }

    /// The number of keys that do not belong to the sample.
    private static let leftOut = -1

    /// Shrinks the sample of keys, and drops all requests for the other keys.
    private mutating func shrink(to sampled: UInt32) {
        self.sampled = sampled
        var places: [Int] = []
        var kept: [(key: Key, sample: UInt32, sightings: [Sighting])] = []
        for key in keys {
            places.append(key.sample <= sampled ? kept.count : Recording.leftOut)
            if key.sample <= sampled { kept.append(key) }
        }
        keys = kept
        numbers = numbers.compactMapValues { places[$0] == Recording.leftOut ? nil : places[$0] }
        for i in sources.indices {
            sources[i].keys = sources[i].keys.mapValues { $0 == Recording.leftOut ? $0 : places[$0] }
        }
        requests = requests.compactMap { request in
            var request = request
            request.key = places[request.key]
            return request.key == Recording.leftOut ? nil : request
        }
    }
}
