/// Who holds the slots of a key, and who waits for one.
public struct SlotUse: Hashable, Sendable {
    /// The callers that have given the same name.
    public struct Party: Hashable, Sendable {
        /// The hash of that name, as in ``SlotClaim/client``.
        public let id: UInt64
        /// Nil if it is not known. The log has only the hash.
        public var name: String?
        public let held: Int
        public let waiting: Int

        public init(id: UInt64, name: String? = nil, held: Int, waiting: Int) {
            (self.id, self.name, self.held, self.waiting) = (id, name, held, waiting)
        }
    }

    public let held: Int
    public let waiting: Int
    /// Those with the most slots come first. There are at most ``maximumParties``.
    public var parties: [Party]

    public static let maximumParties: Int = 20

    public init(of all: [Party]) {
        (held, waiting) = (all.reduce(0) { $0 + $1.held }, all.reduce(0) { $0 + $1.waiting })
        let sorted: [Party] = all.sorted { ($1.held, $1.waiting, $0.id) < ($0.held, $0.waiting, $1.id) }
        parties = Array(sorted.prefix(Self.maximumParties))
    }
}
