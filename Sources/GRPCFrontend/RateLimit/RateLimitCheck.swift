import GRPCMessages
import LimiterCore

/// A request of Envoy, from its descriptors to the answer. Either it is admitted and uses the tokens of all its limits,
/// or it is refused and uses none.
///
///     var check = try RateLimitCheck(request, in: directory)
///     let missing = check.start(on: path, now: now)        // what only the runtime can decide
///     …                                                    // as the answers come:
///     check.answer(index, decision, span)
///     …                                                    // once there are as many answers as were missing:
///     let response = try check.finish(on: path, now: now)
struct RateLimitCheck {
    private var descriptors: [DescriptorCheck]
    /// The indices of those with a bucket, except those that give tokens back.
    private let counted: [Int]
    private let drift: DriftBound
    /// What the only bucket was asked.
    private var question: Question?
    /// Only if there are several buckets.
    private var gathering: Gathering?
    /// The charges that were sent to owners, by their numbers, and whether each was refused before.
    private var charges: [Int: (request: PendingRequest, wasRefused: Bool)] = [:]

    init(_ request: RateLimitRequest, in directory: RuleDirectory) throws(CallFailure) {
        descriptors = try DescriptorCheck.checks(for: request, in: directory)
        counted = descriptors.indices.filter { [descriptors] i in
            if case .bucket = descriptors[i].target { descriptors[i].hits >= 0 } else { false }
        }
        drift = directory.drift
    }

    /// Decides what it can at once. Returns the requests for the rest: the number of each is its index.
    mutating func start(on path: DecisionPath, now: ClockTime) -> [PendingRequest] {
        take(on: path, now: now) + returns
    }

    /// The requests that give tokens back, whatever becomes of the others. Their numbers come after those.
    private var returns: [PendingRequest] {
        descriptors.indices.compactMap { i in
            guard descriptors[i].hits < 0, case .bucket(let bucket, let key) = descriptors[i].target else { return nil }
            return Question.giveBack.request(
                for: descriptors[i].hits, from: bucket, key: key, maximumWait: 0, number: UInt64(counted.count + i))
        }
    }

    private mutating func take(on path: DecisionPath, now: ClockTime) -> [PendingRequest] {
        if counted.count > 1 {
            for index in counted {
                guard case .bucket(let bucket, _) = descriptors[index].target else { continue }
                descriptors[index].asked = descriptors[index].hits
                descriptors[index].decision = path.refusal(
                    of: descriptors[index].hits, by: bucket, drift: drift, now: now)
            }
        }
        // A request that cannot pass only looks at its buckets.
        let takes = !isRefused
        let permits = counted.compactMap { index -> Gathering.Permit? in
            guard case .bucket(let bucket, let key) = descriptors[index].target else { return nil }
            let hits = descriptors[index].hits
            descriptors[index].asked = takes && Question(of: hits, from: bucket) == .take ? hits : 0
            return Gathering.Permit(bucket: bucket, key: key, cost: descriptors[index].asked)
        }
        guard permits.count > 1 else { return permits.isEmpty ? [] : decide(permits[0], on: path, now: now) }
        let gathering = Gathering(permits, from: path, drift: drift, now: now, needsAll: false)
        self.gathering = gathering
        return gathering.missing.map { gathering.request(for: $0, number: UInt64($0)) }
    }

    /// Charges all buckets for what was used without asking, whatever they have. Returns the requests for those that
    /// only their owners can charge.
    mutating func charge(on path: DecisionPath, now: ClockTime) -> [PendingRequest] {
        var requests: [PendingRequest] = []
        for (number, index) in counted.enumerated() {
            guard case .bucket(let bucket, let key) = descriptors[index].target, descriptors[index].hits > 0 else {
                continue
            }
            // No bucket can have and owe more.
            let maximumHits = bucket.terms.tokens(in: bucket.terms.tolerance + bucket.terms.maximumDebt)
            let hits = min(descriptors[index].hits, maximumHits)
            descriptors[index].asked = hits
            switch path.charge(hits, to: bucket, key: key, drift: drift, now: now) {
            case .paid(let decision): descriptors[index].decision = decision
            case .owed(var request):
                request.number = UInt64(number)
                requests.append(request)
                charges[number] = (request, false)
            }
        }
        return requests + returns
    }

    /// What to ask instead of a charge that was refused because the debt would be too large: as much as still fits.
    /// Envoy ignores the answer to a charge, so the largest responses would be free otherwise.
    mutating func smallerCharge(_ index: Int, after decision: Decision) -> PendingRequest? {
        guard decision.outcome == .limited, var (request, wasRefused) = charges[index] else { return nil }
        let terms = request.bucket.terms
        let fitting = terms.tokens(in: terms.tolerance + terms.maximumDebt - decision.resetAfter)
        // Other calls may use the room first. Halving ends that race.
        request.cost = min(fitting, wasRefused ? request.cost / 2 : request.cost)
        wasRefused = true
        charges[index] = (request, wasRefused)
        return request.cost > 0 ? request : nil
    }

    /// Decides about the only bucket. If it is known to be empty, the owner need not be asked.
    private mutating func decide(_ permit: Gathering.Permit, on path: DecisionPath, now: ClockTime) -> [PendingRequest]
    {
        if let decision = path.decide(permit.bucket, cost: permit.cost, drift: drift, now: now) {
            descriptors[counted[0]].decision = decision
            path.tell(decision, about: permit.bucket, key: permit.key, cost: permit.cost, at: now)
            return []
        }
        let question = Question(of: permit.cost, from: permit.bucket)
        self.question = question
        return [question.request(for: permit.cost, from: permit.bucket, key: permit.key, maximumWait: 0, number: 0)]
    }

    /// Takes the decision about a request that ``start(on:now:)`` returned.
    mutating func answer(_ index: Int, _ decision: Decision, _ span: HeldSpan?) {
        guard index < counted.count else {
            descriptors[index - counted.count].decision = decision
            return
        }
        descriptors[counted[index]].decision = question?.answer(decision) ?? decision
        gathering?.answer(index, decision, span)
    }

    /// The answer to Envoy. Throws if a limit could not be decided: then nothing is used.
    mutating func finish(on path: DecisionPath, now: ClockTime) throws(CallFailure) -> RateLimitResponse {
        if let gathering {
            for (index, decision) in zip(counted, gathering.decisions) { descriptors[index].decision = decision }
        }
        let undecided = descriptors.first { $0.decision?.outcome == .unavailable }?.decision
        let isAdmitted = undecided == nil && !isRefused
        gathering?.finish(isAdmitted: isAdmitted, on: path, now: now)
        if let undecided { throw CallFailure(undecided.cause) }
        var response = RateLimitResponse()
        response.overallCode = isAdmitted ? .ok : .overLimit
        response.statuses = descriptors.map { $0.status(isCharged: isAdmitted) }
        return response
    }

    /// Puts back what was taken, because nobody waits for the answer any more.
    func giveUp(on path: DecisionPath, now: ClockTime) { gathering?.giveUp(on: path, now: now) }

    /// Whether the request as a whole is over the limit. Quotas only count together: one that is left is enough.
    private var isRefused: Bool {
        let quotas = descriptors.filter { $0.isQuota && $0.hits >= 0 }
        return descriptors.contains { !$0.isQuota && $0.isOver } || !quotas.isEmpty && quotas.allSatisfy(\.isOver)
    }
}

extension CallFailure {
    /// The failure of a request that nobody could decide. Envoy then does what its `failure_mode_deny` says.
    init(_ cause: Decision.Cause) {
        let reason =
            switch cause {
            case .isolated, .none: "this node cannot reach the owner of a key: ask another node"
            case .timeout: "the owner of a key did not answer in time, and the tokens may have been spent: try again"
            case .overloaded: "too many requests are waiting at this node: try again later, or at another node"
            case .notUpgraded: "some nodes run an older version, which cannot do this: upgrade all nodes"
            case .starting: "this node does not know the rules yet: wait until it is ready, or ask another node"
            }
        self.init(.unavailable, reason)
    }
}
