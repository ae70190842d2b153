import MillraceGRPCMessages
package import MillraceLimiterCore
import SwiftProtobuf

/// A request of Envoy, from its descriptors to the answer. Either it is admitted and uses the tokens of all its limits,
/// or it is refused and uses none. Only a window counts the hits that it refuses, and those that a descriptor names.
///
/// Descriptors that do not depend on the others go first, each as a call with its index as the number. The rest are
/// one call.
struct RateLimitCheck: Exchange {
    /// What a request does with its hits.
    enum Use: Equatable {
        case take
        /// They were used without asking, so they count even if their buckets are empty.
        case charge
        /// They are held for `life` nanoseconds. `address` is the caller's. See ``Call/billingProgress(_:)``.
        case reserve(id: UInt64, life: Int64, address: String, billsProgress: Bool)
    }

    /// The calls that are submitted next.
    private enum Round { case separate, joint, none }

    private var descriptors: [DescriptorCheck]
    private let use: Use
    private let drift: DriftBound
    private var round: Round = .separate
    /// The descriptors that take their hits together or not at all.
    private var joined: [Int] = []
    private(set) var jointDecision: Decision?
    /// The descriptors whose charges are repeated with fewer hits.
    private var smallerCharges: [Int] = []
    /// Why a call got no decision.
    private var failure: Decision.Cause?
    private var isAbandoned: Bool = false
    private var pending: [PendingRequest] = []

    private static let jointNumber: Int = DescriptorCheck.maximumDescriptors

    init(_ request: RateLimitRequest, _ use: Use = .take, by caller: (any DomainCaller)?, in directory: RuleDirectory)
        throws(CallFailure)
    {
        descriptors = try DescriptorCheck.checks(for: request, by: caller, in: directory)
        (self.use, drift) = (use, directory.drift)
        do { try checkMoves(in: directory) } catch { throw CallFailure(.invalidArgument, error.description) }
    }

    /// Throws if the joint call would move a rule that must stay with its owners. Nothing is counted yet.
    private func checkMoves(in directory: RuleDirectory) throws(ForbiddenMove) {
        guard use != .charge, use != .take || descriptors.count > 1 else { return }
        func bucket(of check: DescriptorCheck) -> RequestedBucket? {
            guard case .bucket(let bucket, _) = check.target, check.hits > 0, !check.countsAlone || use != .take
            else { return nil }
            return bucket.time(of: check.hits) == nil ? nil : bucket
        }
        guard descriptors.contains(where: { bucket(of: $0).map(directory.staysWithOwners) == true }) else { return }
        let permits: [JointCall.Permit] = descriptors.compactMap(bucket).map { .init(bucket: $0, key: [], cost: 1) }
        let call: Call = use == .take ? Call(taking: permits) : Call(reserving: permits, id: 1, life: 1)
        try directory.checkMoves(by: call.request)
    }

    mutating func proceed(on path: SharedAllowances) -> [PendingRequest] {
        if round == .separate {
            round = .joint
            for index in descriptors.indices { start(index, on: path) }
        }
        for index in smallerCharges.takeAll() { submit(descriptors[index].asked, of: index, on: path) }
        if round == .joint, pending.isEmpty {
            round = .none
            if !isAbandoned, !joined.isEmpty { submitJoined(on: path) }
        }
        return pending.takeAll()
    }

    private mutating func start(_ index: Int, on path: SharedAllowances) {
        guard case .bucket(let bucket, _) = descriptors[index].target else { return }
        let hits: Int64 = descriptors[index].hits
        if use == .charge {
            let permit = JointCall.Permit(bucket: bucket, key: [], cost: hits)
            let isBilled: Bool =
                bucket.isAccount && !bucket.isShadow && path.directory?.rejectedCharge(among: [permit]) == nil
            if hits != 0 { submit(isBilled ? hits : min(hits, bucket.terms.largestCharge), of: index, on: path) }
        } else if hits <= 0 || descriptors[index].countsAlone && use == .take {
            submit(hits, of: index, on: path)
        } else if bucket.time(of: hits) == nil {
            submit(0, of: index, on: path)
        } else {
            joined.append(index)
        }
    }

    private mutating func submitJoined(on path: SharedAllowances) {
        guard failure == nil, !RateLimitCheck.isOver(descriptors) else {
            // A request that cannot pass only looks at its buckets.
            for index in joined { submit(0, of: index, on: path) }
            return
        }
        if use == .take, joined.count == 1 { return submit(descriptors[joined[0]].hits, of: joined[0], on: path) }
        let hasQuotaLeft: Bool = descriptors.enumerated().contains { index, check in
            check.isQuota && check.hits >= 0 && !check.isOver && (check.isShadow || !joined.contains(index))
        }
        var permits: [JointCall.Permit] = []
        for index in joined {
            guard case .bucket(let bucket, let key) = descriptors[index].target else { continue }
            descriptors[index].asked = descriptors[index].hits
            let need: JointCall.Need = !descriptors[index].isQuota ? .required : hasQuotaLeft ? .optional : .alternative
            permits.append(JointCall.Permit(bucket: bucket, key: key, cost: descriptors[index].hits, need: need))
        }
        guard case .reserve(let id, let life, let address, let billsProgress) = use else {
            return submit(Call(taking: permits, describesAll: true), as: RateLimitCheck.jointNumber, on: path)
        }
        let call: Call = Call(reserving: permits, id: id, life: life, from: address).billingProgress(billsProgress)
        submit(call, as: RateLimitCheck.jointNumber, on: path)
    }

    private mutating func submit(_ hits: Int64, of index: Int, on path: SharedAllowances) {
        guard case .bucket(let bucket, let key) = descriptors[index].target else { return }
        descriptors[index].asked = max(0, hits)
        let call: Call =
            use == .charge && hits > 0
            ? Call(charging: hits, to: bucket, key: key) : Call(taking: hits, from: bucket, key: key)
        submit(call, as: index, on: path)
    }

    private mutating func submit(_ call: Call, as number: Int, on path: SharedAllowances) {
        // The request is admitted at this instant, so the clock must be read after the request has arrived.
        switch path.submit(call.numbered(UInt64(number)), drift: drift, now: path.clock()) {
        case .answered(let answer): take(answer, to: UInt64(number))
        case .pending(let request): pending.append(request)
        }
    }

    mutating func take(_ answer: Call.Answer, to number: UInt64) {
        let (index, decision) = (Int(number), answer.decision)
        failure = failure ?? decision.cause
        if index == RateLimitCheck.jointNumber {
            jointDecision = decision
            for (index, own) in zip(joined, answer.joint?.decisions ?? []) where own.outcome != .unavailable {
                descriptors[index].decision = own
            }
        } else if use == .charge, descriptors[index].lowerCharge(after: decision) {
            smallerCharges.append(index)
        } else if decision.outcome != .unavailable {
            descriptors[index].decision = decision
        }
    }

    mutating func abandon() { isAbandoned = true }

    func reply() throws(CallFailure) -> [UInt8] { try response().encoded }

    /// The answer to Envoy. Throws if a limit could not be decided, and no other one refuses.
    func response() throws(CallFailure) -> RateLimitResponse {
        let isRefused: Bool = jointDecision.map { $0.outcome == .limited } ?? RateLimitCheck.isOver(descriptors)
        if let failure, !isRefused { throw CallFailure(failure) }
        var response = RateLimitResponse()
        response.overallCode = isRefused ? .overLimit : .ok
        response.statuses = descriptors.map(\.status)
        return response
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
            case .isolated: "this node cannot reach the owner of a key or a majority of the nodes: ask another node"
            case .paused: Shortage.pause.text
            case .timeout: "the cluster did not answer in time, and the tokens may have been spent: try again"
            case .overloaded: Shortage.time.text
            case .journalFull: Shortage.journal.text
            case .idsFull: Shortage.ids.text
            case .notUpgraded: "some nodes run an older version, which cannot do this: upgrade all nodes"
            case .starting: "this node does not know the rules yet: wait until it is ready, or ask another node"
            }
        self.init(.unavailable, reason, isCausedByVisitor: cause.isShortage)
    }
}
