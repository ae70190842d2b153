public import MillraceBasics
public import MillraceLimiterCore

/// The recent decisions of a node or an embedded client, for a recording of the cluster's traffic.
public struct RecordedBatch: Hashable, Sendable {
    /// A key that occurs for the first time.
    public struct Key: Hashable, Sendable {
        /// The name of its rule; ``RuleDirectory/adHocName`` if callers supply the limit.
        public var rule: String
        public var name: [UInt8]
        /// A number that is the same in all processes. Only the keys with the lowest numbers are recorded.
        public var sample: UInt32
        public var terms: BucketTerms
        /// The virtual time that the bucket had left before the key's first request here, in nanoseconds. It is
        /// negative while the bucket is in debt.
        public var left: Int64
        /// Its plan, quotas and block; nil if it has none. A key occurs once for each of its plans.
        public var account: RecordedAccount?

        public init(rule: String, name: [UInt8], sample: UInt32, terms: BucketTerms, left: Int64) {
            self.rule = rule
            self.name = name
            self.sample = sample
            self.terms = terms
            self.left = left
        }
    }

    public enum Outcome: UInt8, Hashable, Sendable, CaseIterable {
        case allowed = 0
        case limited = 1
        case shadowed = 2
        case unavailable = 3
    }

    public struct Request: Hashable, Sendable {
        /// The number of its key. Each process numbers its keys from 0.
        public var key: UInt32
        /// How long before ``madeAt`` it arrived, in nanoseconds.
        public var age: Int64
        public var cost: Int64
        public var outcome: Outcome
        public var priority: Priority
        /// Whether the request was a charge for tokens that were already used.
        public var isCharge: Bool
        /// How long the caller had to wait for its turn, in nanoseconds.
        public var waited: Int64 = 0

        public init(
            key: UInt32, age: Int64, cost: Int64, outcome: Outcome, priority: Priority = .normal, isCharge: Bool = false
        ) {
            self.key = key
            self.age = age
            self.cost = cost
            self.outcome = outcome
            self.priority = priority
            self.isCharge = isCharge
        }
    }

    /// A random number for each recording of each process.
    public var process: UInt64
    /// Whether it comes from an embedded client.
    public var isClient: Bool
    /// The process's clock.
    public var madeAt: ClockTime
    /// Only keys with at most this ``Key/sample`` are still recorded.
    public var sampled: UInt32
    /// The number of requests so far, including those that were lost.
    public var total: UInt64
    /// The number of the first key in ``keys``. The rest are numbered consecutively.
    public var firstKey: UInt32
    public var keys: [Key] = []
    public var requests: [Request] = []

    public init(process: UInt64, isClient: Bool, madeAt: ClockTime, sampled: UInt32, total: UInt64, firstKey: UInt32) {
        self.process = process
        self.isClient = isClient
        self.madeAt = madeAt
        self.sampled = sampled
        self.total = total
        self.firstKey = firstKey
    }

    // MARK: Bytes

    /// The batch as bytes, in the order of the declarations.
    public var bytes: [UInt8] {
        var writer = ByteWriter(capacity: 64 + keys.count * 96 + requests.count * 29)
        writer.write(process)
        writer.write(isClient)
        writer.write(madeAt.ns)
        writer.write(sampled)
        writer.write(total)
        writer.write(firstKey)
        writer.write(each: keys + carriers) { writer, key in
            writer.write(key.rule)
            writer.write(counted: key.name)
            writer.write(key.sample)
            writer.write(key.terms.emissionInterval)
            writer.write(key.terms.tolerance)
            writer.write(key.terms.unit)
            writer.write(key.left)
        }
        writer.write(each: requests) { writer, request in
            writer.write(request.key)
            writer.write(request.age)
            writer.write(request.cost)
            writer.write(
                request.outcome.rawValue | (request.priority == .critical ? 4 : 0) | (request.isCharge ? 8 : 0))
            writer.write(request.waited)
        }
        return writer.bytes
    }

    /// Throws if no correct process could have produced these bytes.
    public init(decoding bytes: [UInt8]) throws(DecodingFailure) {
        var reader = ByteReader(bytes)
        process = try reader.read()
        isClient = try reader.readBool()
        madeAt = ClockTime(ns: try reader.readNotNegative())
        sampled = try reader.read()
        total = try reader.read()
        firstKey = try reader.read()
        keys = try reader.readEach(limit: Recorder.maximumKeys, bytesEach: 40) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Key in
            let rule = try reader.readString(limit: Rule.maximumNameLength)
            let name = Array(try reader.readCounted(limit: Rule.maximumKeyBytes))
            let sample = try reader.read(UInt32.self)
            let terms = BucketTerms(
                emissionInterval: try reader.read(), tolerance: try reader.read(), unit: try reader.read(),
                isExact: false)
            do { try terms.validate() } catch { throw DecodingFailure("a recorded key with \(error)") }
            let left = try reader.read(Int64.self)
            guard left <= terms.tolerance, left >= -terms.maximumDebt else {
                throw DecodingFailure("a recorded bucket with \(left) ns")
            }
            return Key(rule: rule, name: name, sample: sample, terms: terms, left: left)
        }
        let madeAt = madeAt.ns
        requests = try reader.readEach(limit: Recorder.maximumRequests, bytesEach: 29) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Request in
            let (key, age, cost) = (
                try reader.read(UInt32.self), try reader.readNotNegative(), try reader.readNotNegative()
            )
            let kind = try reader.read(UInt8.self)
            guard let outcome = Outcome(rawValue: kind & 3), kind < 16, age <= madeAt else {
                throw DecodingFailure("a recorded request of kind \(kind), \(age) ns old")
            }
            var recorded = Request(
                key: key, age: age, cost: cost, outcome: outcome, priority: kind & 4 != 0 ? .critical : .normal,
                isCharge: kind & 8 != 0)
            recorded.waited = try reader.readNotNegative()
            return recorded
        }
        try reader.finish()
        try unpackAccounts()
    }
}

extension ByteReader {
    /// Reads a number that is not negative.
    mutating func readNotNegative() throws(DecodingFailure) -> Int64 {
        let value = try read(Int64.self)
        guard value >= 0 else { throw DecodingFailure("\(value) at offset \(consumed - 8) must not be negative") }
        return value
    }
}
