import LimiterCore

/// Counts a connection's requests that are at the runtime, so that later ones do not overtake them.
///
/// The runtime decides the requests to one account in their order. So while one of them is there, the next must go
/// there too, and not be decided from an allowance. Accounts are counted in a few lanes, and not one by one: two
/// accounts that share a lane only take the slower way more often.
struct UndecidedRequests {
    private(set) var count: Int = 0
    private var lanes: InlineArray<32, UInt32> = InlineArray(repeating: 0)

    var isEmpty: Bool { count == 0 }

    /// Whether an earlier request to this account may be undecided.
    @inline(__always)
    func mayInclude(_ account: BucketID) -> Bool { count > 0 && lanes[lane(of: account)] > 0 }

    /// Counts a request. Pass the result to ``remove(_:)`` when it is decided.
    mutating func add(_ question: Question, to bucket: RequestedBucket) -> AwaitedDecision {
        var awaited: AwaitedDecision = AwaitedDecision(question)
        count += 1
        if bucket.isAccount {
            awaited.lane = UInt8(lane(of: bucket.id))
            lanes[lane(of: bucket.id)] += 1
        }
        return awaited
    }

    mutating func remove(_ awaited: AwaitedDecision) {
        count -= 1
        if let lane = awaited.lane { lanes[Int(lane)] -= 1 }
    }

    private func lane(of account: BucketID) -> Int { Int(account.high >> 40) % lanes.count }
}
