import LimiterCore

/// The accounts of a run. Each bucket that was asked for has a ledger.
struct Books {
    /// In the order of the first requests.
    var ledgers: [Ledger] = []
    private var places: [BucketID: Int] = [:]
    private var admissions = 0

    /// Numbers an admission, in the order of the decisions.
    mutating func nextAdmission() -> Int {
        admissions += 1
        return admissions
    }

    /// The index of a bucket's ledger; nil if nobody has asked for the bucket.
    func place(of id: BucketID) -> Int? { places[id] }

    /// The index of a bucket's ledger. Starts a ledger if there is none.
    mutating func openPlace(of bucket: RequestedBucket) -> Int {
        if let found = places[bucket.id] { return found }
        ledgers.append(Ledger(terms: bucket.terms, range: bucket.range))
        places[bucket.id] = ledgers.count - 1
        return ledgers.count - 1
    }

    /// The range of a bucket that was asked for.
    func range(of id: BucketID) -> RangeID? { places[id].flatMap { ledgers[$0].range } }

    /// All ledgers, by their bucket's identity.
    var sorted: [(id: BucketID, ledger: Ledger)] {
        places.sorted { $0.key < $1.key }.map { ($0.key, ledgers[$0.value]) }
    }
}
