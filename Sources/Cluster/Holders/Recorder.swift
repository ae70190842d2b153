public import MillraceLimiterCore

/// Collects a process's requests during a recording of the cluster's traffic.
///
/// If there are too many keys, it halves the fraction that it records. So a key's requests are either all recorded or
/// all skipped. Requests that do not fit into the current batch are only counted.
public struct Recorder: Sendable {
    /// The maximum number of keys that a process records.
    public static let maximumKeys = 65_536
    /// The maximum number of requests of a node between two batches.
    public static let maximumRequests = 65_536
    /// The same for an embedded client. There may be many, and their node passes on what they have recorded.
    public static let maximumClientRequests = 8_192

    private struct Identity: Hashable {
        var bucket: BucketID
        var plan: String?
    }

    private let process: UInt64
    private let isClient: Bool
    private var sampled: UInt32
    private var total: UInt64 = 0
    private var numbers: [Identity: (number: UInt32, sample: UInt32)] = [:]
    private var nextKey: UInt32 = 0
    private var keys: [RecordedBatch.Key] = []
    /// The requests. The age field holds the arrival time.
    private var requests: [RecordedBatch.Request] = []

    /// `process` is a random number. Keys with a sample number above `sampled` are not recorded.
    public init(process: UInt64, isClient: Bool, sampled: UInt32) {
        self.process = process
        self.isClient = isClient
        self.sampled = sampled
    }

    /// Records a request. Skips read-only requests and returned tokens.
    public mutating func note(_ request: borrowing WatchedRequest, by directory: RuleDirectory) {
        guard request.cost > 0, request.purpose != .giveBack, let key = number(of: request, by: directory) else {
            return
        }
        total &+= 1
        guard requests.count < (isClient ? Recorder.maximumClientRequests : Recorder.maximumRequests) else { return }
        let decision = request.decision
        let outcome: RecordedBatch.Outcome =
            switch decision.outcome {
            case .allowed: decision.isShadowed ? .shadowed : .allowed
            case .limited: request.bucket.isShadow ? .shadowed : .limited
            case .unavailable: .unavailable
            }
        var recorded = RecordedBatch.Request(
            key: key, age: request.arrived.ns, cost: request.cost, outcome: outcome,
            priority: request.purpose == .charge ? .normal : request.bucket.priority,
            isCharge: request.purpose == .charge)
        recorded.waited = request.purpose == .take && decision.isAllowed ? max(0, decision.dueIn) : 0
        requests.append(recorded)
    }

    /// The number of the request's key; nil if that is not recorded.
    private mutating func number(of request: borrowing WatchedRequest, by directory: RuleDirectory) -> UInt32? {
        let identity = Identity(bucket: request.bucket.id, plan: request.decision.account?.plan)
        if let known = numbers[identity] { return known.number }
        let sample = directory.sample(of: request.bucket, key: request.key)
        guard sample <= sampled, let rule = directory.ruleName(of: request.bucket) else { return nil }
        if numbers.count == Recorder.maximumKeys {
            while numbers.count > Recorder.maximumKeys / 2, sampled > 0 {
                sampled /= 2
                numbers = numbers.filter { $0.value.sample <= sampled }
            }
            guard sample <= sampled, numbers.count < Recorder.maximumKeys else { return nil }
        }
        let number = nextKey
        // Old numbers are not used again. After four billion keys, there are no new ones.
        guard number < .max, keys.count < Recorder.maximumKeys else { return nil }
        nextKey += 1
        numbers[identity] = (number, sample)
        let plan: PlanID = identity.plan.map { PlanID(name: $0) } ?? .none
        let rate: RequestedBucket? =
            request.bucket.isAccount ? directory.rate(of: request.bucket, key: request.key, plan: plan) : request.bucket
        var terms: BucketTerms = rate?.terms ?? BucketTerms(Limit.unlimited)
        (terms.criticalReserve, terms.isExact) = (0, false)
        // No change of the rule would affect such a request, so a replay must take its limit for a caller's.
        let (shownRule, name): (String, [UInt8]) =
            request.bucket.replacesRule
            ? (RuleDirectory.adHocName, Array(((rule + "/").utf8 + request.key).prefix(Rule.maximumKeyBytes)))
            : (rule, request.key)
        keys.append(
            RecordedBatch.Key(
                rule: shownRule, name: name, sample: sample, terms: terms,
                left: Recorder.timeLeft(in: terms, before: request)))
        keys[keys.count - 1].account = RecordedAccount(before: request.decision)
        return number
    }

    /// The virtual time that the bucket had before the request.
    private static func timeLeft(in terms: BucketTerms, before request: borrowing WatchedRequest) -> Int64 {
        let decision: Decision = request.decision
        // An account's decision describes its nearest limit.
        let usage: Int64 =
            request.bucket.isAccount || decision.account != nil
            ? decision.account?.limits.first { $0.kind == .rate }?.usage ?? 0 : decision.usage
        // It is unknown if no owner was asked.
        guard decision.outcome != .unavailable, !decision.isIsolated else { return terms.tolerance }
        let isSpent = decision.isAllowed && !decision.isShadowed
        let spent = isSpent ? terms.time(ofCharge: request.cost) ?? 0 : 0
        let left = (Amount(terms.tolerance - min(usage, terms.tolerance + terms.maximumDebt)) + spent)
        return min(terms.tolerance, left.value)
    }

    /// What was noted since the last batch.
    public mutating func takeBatch(now: ClockTime) -> RecordedBatch {
        var batch = RecordedBatch(
            process: process, isClient: isClient, madeAt: now, sampled: sampled, total: total,
            firstKey: nextKey - UInt32(keys.count))
        batch.keys = keys
        batch.requests = requests.map { request in
            var request = request
            request.age = max(0, now.ns - request.age)
            return request
        }
        (keys, requests) = ([], [])
        return batch
    }
}
