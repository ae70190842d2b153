import LimiterCore

/// An owner's record of one bucket. It takes 72 bytes, including the bucket's identity.
struct BucketRecord: BitwiseCopyable, Sendable {
    /// The bucket's virtual time is handed out up to here.
    var tat: AxisTime
    /// The highest bound that was proposed to the log for it.
    var proposed: AxisTime = .never
    /// The virtual time up to which usage was carried over from earlier versions of the rule; `.never` if none was. The
    /// record must stay until the axis reaches this time, or the same tokens would be carried over again.
    var carriedOver: AxisTime = .never
    /// The virtual time of one of the larger recent requests, in nanoseconds: a smaller allowance would be of no use.
    var request: Int64 = 0
    /// A span that this owner has spent directly on requests, so no holder has any of it.
    var spentStart: AxisTime = .never
    var spentEnd: AxisTime = .never
    /// Its place among the tenure's contended buckets, 1-based; 0 for none.
    var contention: Int32 = 0
    /// Whether tokens may come back, so that the ``tat`` falls.
    var mayFall = false
    /// How many more allowance requests to refuse, because a caller has given tokens back.
    var lendingPause: UInt8 = 0
    /// Whether it has lent to a holder that settles what it spends.
    var hearsOfSpending = false
}

/// A bucket while its owner serves it: the record, with the identity and the terms that the request names.
struct OwnedBucket: Sendable {
    let id: BucketID
    let terms: BucketTerms
    var record: BucketRecord

    /// The bucket's virtual time is handed out up to here.
    var tat: AxisTime {
        get { record.tat }
        set { record.tat = newValue }
    }
}
