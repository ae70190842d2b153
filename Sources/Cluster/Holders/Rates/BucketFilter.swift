import MillraceLimiterCore

/// A fixed-size set of buckets, like a Bloom filter: it can give false positives, but no false negatives.
struct BucketFilter {
    private var words = InlineArray<16, UInt64>(repeating: 0)

    mutating func insert(_ id: BucketID) { words[word(id)] |= bit(id) }

    func mayContain(_ id: BucketID) -> Bool { words[word(id)] & bit(id) != 0 }

    // An identity is a hash already.
    private func word(_ id: BucketID) -> Int { Int(id.high >> 6 & 15) }
    private func bit(_ id: BucketID) -> UInt64 { 1 << (id.high & 63) }
}
