import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// An owner's record of one key. It takes 72 bytes, including the key's identity.
struct BucketRecord: BitwiseCopyable, Sendable {
    /// The bucket's virtual time is handed out up to here.
    var tat: AxisTime
    /// The key's bound in the log, once all proposals are applied.
    var proposed: AxisTime = .never
    /// How many of the tenure's bounds the log must apply before the last lowering of this key's bound is in force.
    /// Until then the owner must not use the log's bound, which may fall at any moment.
    var loweredAt: UInt64 = 0
    /// The virtual time up to which usage was carried over from earlier versions of the rule; `.never` if none was. The
    /// record must stay until the axis reaches this time, or the same tokens would be carried over again.
    var carriedOver: AxisTime = .never
    /// A span that this owner has spent directly on requests, so no holder has any of it.
    var spentStart: AxisTime = .never
    var spentEnd: AxisTime = .never
    /// The index of its limit among the tenure's tags.
    var tag: UInt32 = 0
    /// Whether tokens may come back, so that the ``tat`` falls.
    var mayFall = false
    /// How many more allowance requests to refuse, because a caller has given tokens back or changed the rate.
    var lendingPause: UInt8 = 0
    var loans: Lent = .nothing
    /// Whether the last seconds of the ``tat`` may be tokens that nobody has used: allowances that expire, or the
    /// cost of a crash.
    var isEstimate = false

    /// What the key has lent under its current rate.
    enum Lent: UInt8 {
        case nothing, something
        /// An allowance went to a holder that settles what it spends.
        case reported
    }

    var hasLent: Bool { loans != .nothing }
    var hearsOfSpending: Bool { loans == .reported }

    /// Whether the spent span covers all of the key's usage, so that no holder has any of it.
    func isAllSpent(at axis: AxisTime) -> Bool { tat <= axis || spentStart <= axis && spentEnd == tat }
}

/// A bucket as a holder asks for it.
struct NamedBucket: Sendable {
    /// The holder's identity for it, which depends on the limit.
    var id: BucketID
    var key: KeyIdentity?
    var terms: BucketTerms
    var predecessors: [RuleDirectory.Predecessor] = []

    var tag: LimitTag { LimitTag(rule: key?.rule ?? 0, plan: key?.plan ?? 0, terms: terms) }
}

extension NamedBucket {
    init(_ item: ReportItem) {
        self.init(id: item.id, key: item.key, terms: item.terms, predecessors: item.predecessors)
    }
}

/// A bucket while its owner serves it: the record, with the terms that the request names.
struct OwnedBucket: Sendable {
    /// The identity of the record.
    let id: BucketID
    let terms: BucketTerms
    var record: BucketRecord
    /// Its bound in this node's replica.
    var bound: AxisTime = .never
    /// Whether requests have just begun to wait for its bound.
    var isAwaited = false

    /// The bucket's virtual time is handed out up to here.
    var tat: AxisTime {
        get { record.tat }
        set { record.tat = newValue }
    }
}
