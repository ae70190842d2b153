/// How many requests for a key may be in progress at a time: its slots (design, section 9).
public struct Concurrency: Hashable, Sendable {
    /// The weight of one client. Unlisted clients have a weight of 1.
    public struct Weight: Hashable, Sendable {
        public var client: String
        public var weight: Int

        public init(client: String, weight: Int) {
            self.client = client
            self.weight = weight
        }
    }

    /// The number of slots of each key.
    public let slots: Int
    /// How long a caller may keep a slot without renewing it, in nanoseconds.
    public let lease: Int64
    /// Sorted by client.
    public let weights: [Weight]

    /// The maximum number of slots of a key.
    public static let maximumSlots = 65_536
    /// How long a lease may be, in nanoseconds: from a second to an hour.
    public static let leases: ClosedRange<Int64> = 1_000_000_000...3_600_000_000_000
    /// The default lease, in nanoseconds.
    public static let defaultLease: Int64 = 30_000_000_000
    /// The maximum number of clients of a rule with a weight of their own.
    public static let maximumWeights = 1024
    /// The highest weight.
    public static let maximumWeight = 100
    /// The longest name of a client, in bytes.
    public static let maximumClientBytes = 256

    public init(slots: Int, lease: Int64 = defaultLease, weights: [Weight] = []) throws(RuleError) {
        guard (1...Concurrency.maximumSlots).contains(slots) else {
            throw RuleError("a key can have 1 to \(Concurrency.maximumSlots) slots, not \(slots)")
        }
        guard Concurrency.leases.contains(lease) else {
            throw RuleError("a lease must last from a second to an hour, not \(lease) ns")
        }
        guard weights.count <= Concurrency.maximumWeights else {
            throw RuleError("\(weights.count) clients have weights, and the maximum is \(Concurrency.maximumWeights)")
        }
        // Sorted and compared by their bytes: two strings may be equal and yet be different names.
        let sorted = weights.sorted { $0.client.utf8.lexicographicallyPrecedes($1.client.utf8) }
        for (i, weight) in sorted.enumerated() {
            guard (1...Concurrency.maximumClientBytes).contains(weight.client.utf8.count) else {
                throw RuleError("a client's name must have 1 to \(Concurrency.maximumClientBytes) bytes")
            }
            guard (1...Concurrency.maximumWeight).contains(weight.weight) else {
                throw RuleError(
                    "the client '\(weight.client)' can have a weight of 1 to \(Concurrency.maximumWeight), not \(weight.weight)"
                )
            }
            if i > 0, sorted[i - 1].client.utf8.elementsEqual(weight.client.utf8) {
                throw RuleError("the client '\(weight.client)' has two weights: keep one")
            }
        }
        self.slots = slots
        self.lease = lease
        self.weights = sorted
    }

    /// The weight of a client by its name.
    public func weight(of client: String) -> Int {
        weights.first { $0.client.utf8.elementsEqual(client.utf8) }?.weight ?? 1
    }
}

extension Limit {
    /// The effectively unlimited rate of a rule that has only slots or quotas.
    public static let unlimited = try! Limit(tokens: 1_000_000_000, per: 1_000_000_000, burst: 1_000_000_000)
}
