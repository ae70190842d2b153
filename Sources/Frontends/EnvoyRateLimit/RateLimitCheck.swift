import GRPCMessages
package import LimiterCore
import SwiftProtobuf

/// A request of Envoy, from its descriptors to the answer. Either it is admitted and uses the tokens of all its limits,
/// or it is refused and uses none. Only a window counts the hits that it refuses, and those that a descriptor names.
///
///     var check = try RateLimitCheck(request, in: directory)
///     let missing = check.start(on: path, now: now)        // what only the runtime can decide
///     …                                                    // as the answers come:
///     check.answer(index, decision, span)
///     …                                                    // once there are as many answers as were missing:
///     let looks = check.returnIfRefused(on: path, now: now)  // answer these, too
///     let response = try check.finish(on: path, now: now)
package struct RateLimitCheck: Sendable {
    private var descriptors: [DescriptorCheck]
    /// The indices of the descriptors with a bucket, except those that give tokens back or count alone.
    private var counted: [Int]
    private let drift: DriftBound
    /// The request, if there is only one bucket.
    private var question: Question?
    /// Only if there are several buckets, or for a reservation.
    private var gathering: Gathering?
    /// The charges that were sent to owners, by their numbers, and whether each was refused before.
    private var charges: [Int: (request: PendingRequest, wasRefused: Bool)] = [:]
    /// The permits whose owners have granted tokens that can go back.
    private var granted: [Int] = []
    /// For a reservation: where its tokens are kept, its caller's IP address, and for how many nanoseconds.
    var reserving: (service: ReservationService, address: String, time: Int64)?

    /// The request number that marks an answer as irrelevant.
    private static let ignoredNumber = 2 * DescriptorCheck.maximumDescriptors

    init(_ request: RateLimitRequest, in directory: RuleDirectory) throws(CallFailure) {
        descriptors = try DescriptorCheck.checks(for: request, in: directory)
        counted = descriptors.indices.filter { [descriptors] i in
            if case .bucket = descriptors[i].target { descriptors[i].hits >= 0 } else { false }
        }
        drift = directory.drift
    }

    /// Decides what it can at once. Returns the requests for the rest: the number of each is its index.
    mutating func start(on path: DecisionPath, now: ClockTime) -> [PendingRequest] {
        // A reservation holds tokens of all its limits, or of none.
        if reserving != nil { for i in counted { descriptors[i].countsAlone = false } }
        let alone: [Int] = counted.filter { descriptors[$0].countsAlone }
        counted.removeAll { [descriptors] in descriptors[$0].countsAlone }
        let requests: [PendingRequest] = alone.compactMap { count(alone: $0, on: path, now: now) }
        return take(mayBeRefusedLater: !requests.isEmpty, on: path, now: now) + requests + returns
    }

    /// Counts a descriptor's hits, or returns the request for that. It is numbered like ``returns``.
    private mutating func count(alone index: Int, on path: DecisionPath, now: ClockTime) -> PendingRequest? {
        guard case .bucket(let bucket, let key) = descriptors[index].target else { return nil }
        let hits: Int64 = descriptors[index].hits
        descriptors[index].asked = hits
        guard let decision = path.decide(bucket, cost: hits, drift: drift, now: now) else {
            return PendingRequest(bucket: bucket, key: key, cost: hits, number: UInt64(counted.count + index))
        }
        descriptors[index].decision = decision
        path.tell(decision, about: bucket, key: key, cost: hits, at: now)
        return nil
    }

    /// The requests that return tokens, regardless of the outcome of the others. They are numbered after the others.
    private var returns: [PendingRequest] {
        descriptors.indices.compactMap { i in
            guard descriptors[i].hits < 0, case .bucket(let bucket, let key) = descriptors[i].target else { return nil }
            return Question.giveBack.request(
                for: descriptors[i].hits, from: bucket, key: key, maximumWait: 0, number: UInt64(counted.count + i))
        }
    }

    private mutating func take(mayBeRefusedLater: Bool, on path: DecisionPath, now: ClockTime) -> [PendingRequest] {
        let permits = counted.compactMap { index -> Gathering.Permit? in
            guard case .bucket(let bucket, let key) = descriptors[index].target else { return nil }
            let hits = descriptors[index].hits
            descriptors[index].asked = Question(of: hits, from: bucket) == .take ? hits : 0
            let permit = Gathering.Permit(bucket: bucket, key: key, cost: descriptors[index].asked)
            return reserving == nil ? permit : permit.forReservation
        }
        guard !permits.isEmpty else { return [] }
        guard permits.count > 1 || reserving != nil || mayBeRefusedLater else {
            return decide(permits[0], on: path, now: now)
        }
        let gathering = Gathering(permits, from: path, drift: drift, now: now) { [descriptors, counted] refusals in
            var checks = descriptors
            for (index, refusal) in zip(counted, refusals) where refusal != nil { checks[index].decision = refusal }
            return RateLimitCheck.isOver(checks)
        }
        self.gathering = gathering
        for (i, index) in counted.enumerated() {
            let refusal = gathering.refusal(of: i)
            descriptors[index].decision = refusal ?? gathering.decisions[i]
            if refusal == nil { descriptors[index].asked = gathering.permits[i].cost }
        }
        return gathering.missing.map { gathering.request(for: $0, number: UInt64($0)) }
    }

    /// Charges all buckets for what was used without asking, even if they are empty. Returns the requests for those
    /// that only their owners can charge.
    mutating func charge(on path: DecisionPath, now: ClockTime) -> [PendingRequest] {
        var requests: [PendingRequest] = []
        for (number, index) in counted.enumerated() {
            guard case .bucket(let bucket, let key) = descriptors[index].target, descriptors[index].hits > 0 else {
                continue
            }
            // This is the most that a bucket can hold and owe combined.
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

    /// The largest charge that still fits, after one was refused because the debt would be too large. Envoy ignores the
    /// answer to a charge, so the largest responses would be free otherwise.
    package mutating func smallerCharge(_ index: Int, after decision: Decision) -> PendingRequest? {
        guard decision.outcome == .limited, !decision.hasNoRoom, var (request, wasRefused) = charges[index] else {
            return nil
        }
        let terms = request.bucket.terms
        // An account's terms say nothing of the rate that has refused.
        let room: Int64 = terms.tolerance + terms.maximumDebt - decision.resetAfter
        let fitting: Int64 = request.bucket.isAccount ? request.cost / 2 : terms.tokens(in: room)
        // Other calls may use the room first. Halving ends that race.
        request.cost = min(fitting, wasRefused ? request.cost / 2 : request.cost)
        wasRefused = true
        charges[index] = (request, wasRefused)
        return request.cost > 0 ? request : nil
    }

    /// Decides about the only bucket. If it is known to be empty, the owner need not be asked.
    private mutating func decide(_ permit: Gathering.Permit, on path: DecisionPath, now: ClockTime) -> [PendingRequest]
    {
        var permit = permit
        // A request that cannot pass only looks at its bucket.
        if isRefused { (permit.cost, descriptors[counted[0]].asked) = (0, 0) }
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
    package mutating func answer(_ index: Int, _ decision: Decision, _ span: HeldSpan?) {
        guard index != RateLimitCheck.ignoredNumber else { return }
        guard index < counted.count else {
            descriptors[index - counted.count].decision = decision
            return
        }
        let refusal = decision.outcome == .unavailable ? nil : gathering?.refusal(of: index)
        descriptors[counted[index]].decision = refusal ?? question?.answer(decision) ?? decision
        gathering?.answer(index, decision, span)
        if span != nil { granted.append(index) }
    }

    /// Puts back what owners have granted to a request that is refused. Returns requests that look at those buckets.
    /// Once these are answered, the owners have the tokens again, and the caller's next request finds them at any node.
    package mutating func returnIfRefused(on path: DecisionPath, now: ClockTime) -> [PendingRequest] {
        guard let gathering, !granted.isEmpty, isRefused else { return [] }
        self.gathering = nil
        gathering.giveUp(on: path, now: now)
        return granted.map { gathering.permits[$0] }.map {
            PendingRequest(bucket: $0.bucket, key: $0.key, cost: 0, number: UInt64(RateLimitCheck.ignoredNumber))
        }
    }

    /// Finishes the check, and returns the message that answers its call.
    package mutating func reply(on path: DecisionPath, now: ClockTime) throws(CallFailure) -> [UInt8] {
        let response = try finish(on: path, now: now)
        guard let (service, address, time) = reserving else { return response.encoded }
        return try service.answer(response, keeping: gathering, from: address, until: now + time).encoded
    }

    /// The answer to Envoy. Throws if a limit could not be decided, and no other one refuses: then nothing is used.
    mutating func finish(on path: DecisionPath, now: ClockTime) throws(CallFailure) -> RateLimitResponse {
        let undecided = descriptors.first { $0.decision?.outcome == .unavailable }?.decision
        let isAdmitted = undecided == nil && !isRefused
        if !isAdmitted || reserving == nil { gathering?.finish(isAdmitted: isAdmitted, on: path, now: now) }
        if let undecided, !isRefusedByDecided { throw CallFailure(undecided.cause) }
        var response = RateLimitResponse()
        response.overallCode = isAdmitted ? .ok : .overLimit
        response.statuses = descriptors.map { $0.status(isCharged: isAdmitted) }
        return response
    }

    /// Returns the tokens taken so far, because the caller is no longer waiting.
    package func giveUp(on path: DecisionPath, now: ClockTime) { gathering?.giveUp(on: path, now: now) }

    private var isRefused: Bool { gathering?.isRefusedAtOnce == true || RateLimitCheck.isOver(descriptors) }

    /// Whether the request is refused whatever the limits say that could not be decided.
    private var isRefusedByDecided: Bool {
        RateLimitCheck.isOver(
            descriptors.map { check in
                var check = check
                if check.decision?.outcome == .unavailable { check.decision = nil }
                return check
            })
    }

    /// Whether a request as a whole is over the limit. Quotas refuse it only if all of them are exhausted.
    private static func isOver(_ descriptors: [DescriptorCheck]) -> Bool {
        let quotas = descriptors.filter { $0.isQuota && $0.hits >= 0 }
        return descriptors.contains { !$0.isQuota && $0.isOver } || !quotas.isEmpty && quotas.allSatisfy(\.isOver)
    }
}

extension CallFailure {
    /// The failure of a request that nobody could decide. Envoy then does what its `failure_mode_deny` says.
    package init(_ cause: Decision.Cause) {
        let reason =
            switch cause {
            case .isolated, .none: "this node cannot reach the owner of a key: ask another node"
            case .timeout: "the owner of a key did not answer in time, and the tokens may have been spent: try again"
            case .overloaded: "too many requests are waiting at this node: try again later, or at another node"
            case .notUpgraded: "some nodes run an older version, which cannot do this: upgrade all nodes"
            case .starting: "this node does not know the rules yet: wait until it is ready, or ask another node"
            }
        // A flood of new keys fills the queue.
        self.init(.unavailable, reason, isCausedByVisitor: cause == .overloaded)
    }
}
