import MillraceLimiterCore

/// A `DEL` in progress. It resets the token bucket of each of its keys.
///
/// A reset takes another way through the cluster than a request for tokens. So it starts when the connection's earlier
/// requests are decided, and later commands wait until it is complete. Meanwhile no other request of the connection is
/// at the runtime, which leaves the numbers after that of its reply free for its resets.
struct Deletion {
    /// The number of its reply.
    let place: UInt32
    /// The resets, until they start.
    private var unsent: [PendingRequest] = []
    /// How many have started, and are not decided.
    private var underWay: Int = 0
    /// For each reset, whether it has found something to forget; nil until it is decided.
    private var findings: [Bool?]
    /// Why a reset was not confirmed; nil if all were.
    private(set) var failure: Decision.Cause?

    /// How many resets start together. Each has a timeout, which must not run while it waits behind all others.
    private static let batchSize: Int = 128
    /// A reset does not look at the limit.
    private static let anyLimit = try! Limit(tokens: 1, per: 1_000_000_000, burst: 1)

    /// The keys must differ from each other. `connection` is the upper half of the requests' numbers.
    init(keys: [[UInt8]], in directory: RuleDirectory, connection: UInt32, place: UInt32) {
        self.place = place
        findings = Array(repeating: nil, count: keys.count)
        for key in keys {
            let bucket: RequestedBucket = directory.bucket(limit: Deletion.anyLimit, key: key.span.bytes)
            let number = UInt64(connection) << 32 | UInt64(place &+ UInt32(unsent.count))
            unsent.append(Call(resetting: bucket, key: key).numbered(number).request)
        }
    }

    /// The memory of the resets that have not started, in bytes.
    var heldBytes: Int { unsent.reduce(0) { $0 + ReplyQueue.replyBytes + $1.key.count } }

    var isComplete: Bool { underWay == 0 && (unsent.isEmpty || failure != nil) }

    func hasFound(_ key: Int) -> Bool { findings[key] == true }

    /// The next resets to submit; none while others are under way.
    mutating func start() -> [PendingRequest] {
        guard underWay == 0 else { return [] }
        underWay = min(unsent.count, Deletion.batchSize)
        defer { unsent.removeFirst(underWay) }
        return Array(unsent.prefix(underWay))
    }

    /// Handles a decision. False if none of its resets waits for it.
    mutating func take(_ decision: Decision, number: UInt32) -> Bool {
        let index = Int(number &- place)
        guard index < findings.count - unsent.count, findings[index] == nil else { return false }
        underWay -= 1
        findings[index] = decision.resetAfter > 0
        if !decision.isAllowed { failure = decision.cause ?? .isolated }
        return true
    }
}
