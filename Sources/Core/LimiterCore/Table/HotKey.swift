/// A busy key, with the state of its bucket as this node knows it.
public struct HotKey: Decodable, Equatable, Sendable {
    public var key: String
    public var rule: String
    /// The number of tokens left.
    public var tokens: Int64
    /// The number of tokens in a full bucket.
    public var limit: Int64
    /// The number of nodes and clients that hold an allowance for this key.
    public var holders: Int
    public var admittedPerSecond: Double
    public var refusedPerSecond: Double
    /// The number of the key's range.
    public var range = 0
    /// The node that owns the range; nil if none does.
    public var owner: Int?

    public init(
        key: String, rule: String, tokens: Int64, limit: Int64, holders: Int,
        perSecond: (admitted: Double, refused: Double)
    ) {
        self.key = key
        self.rule = rule
        self.tokens = tokens
        self.limit = limit
        self.holders = holders
        admittedPerSecond = perSecond.admitted
        refusedPerSecond = perSecond.refused
    }
}

extension Array {
    /// The first `count` of keys that are sorted by their traffic. Up to `refused` places go to the keys with the most
    /// refusals, since those often have little traffic.
    package func busiest(_ count: Int, keeping refused: Int, by refusals: (Element) -> Double) -> [Element] {
        let ranked: [Int] = indices.filter { refusals(self[$0]) > 0 }.sorted {
            (refusals(self[$1]), $0) < (refusals(self[$0]), $1)
        }
        let kept: Set<Int> = Set(ranked.prefix(Swift.min(refused, count)))
        let others: [Int] = .init(indices.lazy.filter { !kept.contains($0) }.prefix(count - kept.count))
        return (others + kept).sorted().map { self[$0] }
    }
}
