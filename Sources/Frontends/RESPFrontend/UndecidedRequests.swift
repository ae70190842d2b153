import MillraceBasics
import MillraceLimiterCore

/// Counts a connection's requests that are at the runtime, so that later ones do not overtake them.
///
/// The runtime decides the requests to one account in their order. So while one of them is there, the next must go
/// there too, and not be decided from an allowance. Accounts are counted in a few lanes, and not one by one: two
/// accounts that share a lane only take the slower way more often.
///
/// An owner may decide the requests to one bucket in any order, because some wait for the log. That shows only if they
/// differ. So the session postpones a request while a different one for its key is undecided.
struct UndecidedRequests {
    /// Hashes of a request for tokens. A caller that makes them collide only delays its own connection.
    private struct Fingerprint {
        let key: UInt32
        /// Of its limit, cost and priority.
        let kind: UInt64

        init(_ bucket: RequestedBucket, key: UnsafeRawBufferPointer, cost: Int64) {
            var hash = FNV1a()
            hash.combine(UInt64(truncatingIfNeeded: bucket.ruleIndex))
            var at: Int = 0
            while at + 4 <= key.count {
                hash.combine(UInt64(key.loadUnaligned(fromByteOffset: at, as: UInt32.self)))
                at += 4
            }
            for byte in key[at...] { hash.combine(UInt64(byte)) }
            self.key = UInt32(truncatingIfNeeded: hash.value ^ hash.value >> 32)
            kind = bucket.id.high ^ (UInt64(truncatingIfNeeded: cost) << 1 | (bucket.priority == .critical ? 1 : 0))
        }
    }

    /// Thousands of idle connections must not keep larger arrays.
    private static let keptFingerprints: Int = 64

    /// One for each undecided request for tokens, so no more than replies may wait.
    private var fingerprints: [Fingerprint] = []
    private(set) var count: Int = 0
    private var lanes: InlineArray<32, UInt32> = InlineArray(repeating: 0)

    var isEmpty: Bool { count == 0 }
    /// How many of them are about the keys of `INCREX`.
    var windowCount: Int { count - fingerprints.count }

    /// Whether an earlier request to this account may be undecided.
    @inline(__always)
    func mayInclude(_ account: BucketID) -> Bool { count > 0 && lanes[lane(of: account)] > 0 }

    /// Whether an undecided request for this key has another limit, cost or priority.
    @inline(__always)
    func conflict(with bucket: RequestedBucket, key: UnsafeRawBufferPointer, cost: Int64) -> Bool {
        guard count > 0 else { return false }
        let new = Fingerprint(bucket, key: key, cost: cost)
        return fingerprints.first { $0.key == new.key }.map { $0.kind != new.kind } ?? false
    }

    /// Counts a request. Pass the result to ``remove(_:)`` when it is decided.
    mutating func add(
        _ bucket: RequestedBucket, key: UnsafeRawBufferPointer, cost: Int64,
        form: AwaitedDecision.Form
    ) -> AwaitedDecision {
        var awaited = AwaitedDecision()
        (awaited.form, awaited.cost) = (form, cost)
        count += 1
        if form == .throttle {
            let fingerprint = Fingerprint(bucket, key: key, cost: cost)
            fingerprints.append(fingerprint)
            awaited.keyHash = fingerprint.key
        }
        if bucket.isAccount {
            awaited.lane = UInt8(lane(of: bucket.id))
            lanes[lane(of: bucket.id)] += 1
        }
        return awaited
    }

    mutating func remove(_ awaited: AwaitedDecision) {
        count -= 1
        if let at = fingerprints.firstIndex(where: { $0.key == awaited.keyHash }) { fingerprints.remove(at: at) }
        if count == 0, fingerprints.capacity > UndecidedRequests.keptFingerprints { fingerprints = [] }
        if let lane = awaited.lane { lanes[Int(lane)] -= 1 }
    }

    private func lane(of account: BucketID) -> Int { Int(account.high >> 40) % lanes.count }
}
