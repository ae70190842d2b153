/// The part of a call that goes beyond one request to one key: several permits, a reservation, or its end.
///
/// It travels to the runtime as one ``PendingRequest``, and gets one ``JointAnswer`` beside its ``Decision``.
public final class JointCall: Sendable {
    /// So many tokens of one key.
    public struct Permit: Sendable {
        public var bucket: RequestedBucket
        /// The key's own bytes.
        public var key: [UInt8]
        /// 0 only looks at the key.
        public var cost: Int64
        public var need: Need

        public init(bucket: RequestedBucket, key: [UInt8], cost: Int64, need: Need = .required) {
            (self.bucket, self.key, self.cost, self.need) = (bucket, bucket.name(of: key), cost, need)
        }
    }

    /// What a permit's refusal means for its call. That of a shadow rule means nothing.
    public enum Need: UInt8, Sendable, BitwiseCopyable {
        case required
        /// The call is refused if all of its alternatives are.
        case alternative
        /// The call passes without these tokens.
        case optional
    }

    public enum Kind: Hashable, Sendable {
        /// Spends the tokens of all permits, or none.
        case acquire
        /// Counts the tokens of all permits, or of none if the debt of one would be too large.
        case charge
        /// Holds them for `life` nanoseconds. `id` is random and not 0. `caller` is a hash of the caller's address, by
        /// which the greediest callers are refused first.
        case reserve(id: UInt64, life: Int64, caller: UInt64)
        /// Ends a reservation of which `actual` tokens were used. It has no permits.
        case end(id: UInt64, actual: ActualCosts)
        /// Tells an open reservation how many tokens were used so far. It has no permits.
        case progress(id: UInt64, used: ActualCosts)
        /// Puts off the expiry of an open reservation. It has no permits.
        case renew(id: UInt64)
        /// Takes back the acquire or the reservation with these permits, and with its request's id and attempt.
        case undo
    }

    public let kind: Kind
    public let permits: [Permit]
    /// For an end at an embedded client: the buckets that get tokens back. Its later calls for those wait for the end.
    package let refilled: [RequestedBucket]

    /// The maximum number of permits.
    public static let maximumPermits: Int = 256
    /// The longest life of a reservation that a front end makes, in nanoseconds: an hour.
    public static let maximumLife: Int64 = 3_600_000_000_000
    /// The longest one of an embedded client: over seventy years. It keeps sums of times from overflowing.
    package static let maximumClientLife: Int64 = 1 << 61

    /// The permits that keep a call from passing, among those with these needs and outcomes.
    package static func refusing(_ permits: [(need: Need, passes: Bool)]) -> [Int] {
        let hasAlternative: Bool = permits.contains { $0.need == .alternative && $0.passes }
        return permits.indices.filter { i in
            !permits[i].passes && (permits[i].need == .required || permits[i].need == .alternative && !hasAlternative)
        }
    }

    public init(_ kind: Kind, permits: [Permit] = [], refilled: [RequestedBucket] = []) {
        let hasPermits: Bool =
            switch kind {
            case .acquire, .charge, .reserve, .undo: true
            case .end, .progress, .renew: false
            }
        precondition(
            permits.isEmpty != hasPermits && permits.count <= JointCall.maximumPermits,
            "\(kind) of \(permits.count) permits"
        )
        (self.kind, self.permits, self.refilled) = (kind, permits, refilled)
    }
}

/// What the answer to a ``JointCall`` says beside its ``Decision``.
public struct JointAnswer: Equatable, Sendable {
    /// How a reservation has ended.
    public enum End: Hashable, Sendable {
        /// So many tokens were not used, and go back. Of several permits, it is the largest number.
        case returned(Int64)
        /// More was used than these reserved tokens, which all count as used. Of several permits, it is the first that
        /// has used too many. The others get their rest back all the same.
        case exceeded(reserved: Int64)
        /// It has ended or expired before, or was never made.
        case notOpen
        /// It has so many permits, and the list of actual costs has another length. The reservation stays open.
        case wrongLength(permits: Int)
        /// With the labels of its commit, it would have too many. It stays open, too.
        case tooManyLabels
    }

    /// The decision about each permit. If the call is refused, those that are allowed have taken nothing, and say so.
    public var decisions: [Decision]
    /// The permit whose decision is that of the call.
    public var deciding: Int
    /// For the end of a reservation, unless the call's decision is unavailable. Progress or a renewal can get one.
    public var end: End?
    /// If the actual costs were a list, the tokens that each permit gets back. A permit that has used 5 more than it
    /// had reserved has -5.
    public var returned: [Int64] = []
    /// How a reservation that is not open has ended; nil if that was long ago, or if it was never made.
    public var earlierEnd: ReservationEnd?
    /// Whether a quota of the reservation's plan keeps its unused tokens, because its bill is final. Then ``end``
    /// counts only what the plan's other quotas or the key's credits get back.
    public var isAfterFinalBill: Bool = false
    /// For a replayed reservation, the id that it got at first. That replaces the id of this call.
    public var reservation: UInt64?
    /// How that reservation has ended; nil if it is open, or if an earlier release has made it.
    public var fate: ReservationFate?
    /// If a reservation that bills its progress has expired: what that has billed, for each permit.
    public var billed: [Int64] = []
    /// For the progress of an open reservation.
    public var progress: ProgressOutcome?
    /// For the renewal of an open reservation: the nanoseconds until it expires.
    public var lifeLeft: Int64?
    /// For an undo, unless the call's decision is unavailable or a conflict.
    public var undo: UndoOutcome?

    public init(decisions: [Decision] = [], deciding: Int = 0, end: End? = nil) {
        (self.decisions, self.deciding, self.end) = (decisions, deciding, end)
    }
}

extension PendingRequest {
    /// The request that carries a joint call.
    public init(_ joint: JointCall, number: UInt64) {
        let nothing = BucketTerms(emissionInterval: 1, tolerance: 1, unit: 1, isExact: false)
        self.init(
            bucket: joint.permits.first?.bucket ?? joint.refilled.first
                ?? RequestedBucket(id: .none, range: RangeID(0), terms: nothing),
            key: [], cost: 0, number: number)
        self.joint = joint
    }
}
