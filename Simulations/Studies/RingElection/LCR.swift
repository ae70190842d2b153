/// LCR, the textbook's ring election: Le Lann (1977) in the form of Chang and Roberts ("An improved algorithm
/// for decentralized extrema-finding in circular configurations of processes", 1979); Lynch, "Distributed Algorithms"
/// (1996), chapters 3.3 and 15.1; with the announcement that stops it.
///
/// Every member sends its UID clockwise. A member forwards a UID that is greater than its own, and drops a smaller one.
/// A UID that returns to its member has passed all others, so it is the greatest. Its member leads and sends an
/// announcement round the ring.
///
/// Messages in a ring of `n`, when all start: at best `2n - 1` (UIDs ascend clockwise: all but one are swallowed at
/// once), at worst `n(n+1)/2` (they descend), on average over all orders `n * H_n` with `H_n = 1 + 1/2 + … + 1/n`; and
/// `n` more for the announcement. Links may reorder: only one UID is ever forwarded by every member.
public struct LCR: RingElector {
    public enum Message: Equatable, Sendable {
        /// "Can anyone beat this UID?"
        case token(UInt64)
        /// "This one leads": travels once round the ring.
        case stop(leader: UInt64)
    }

    public let uid: UInt64
    public private(set) var leader: UInt64?
    /// Whether this member has sent its own UID, or has seen a greater one and so does not need to.
    private var isTakingPart = false

    public init(uid: UInt64) { self.uid = uid }

    public mutating func start() -> [Sending<Message>] {
        guard !isTakingPart else { return [] }
        isTakingPart = true
        return [Sending(.token(uid))]
    }

    public mutating func receive(_ message: Message, travelling: Direction) -> [Sending<Message>] {
        switch message {
        case .token(let other):
            // The election is over, and a link has repeated a message.
            guard leader == nil else { return [] }
            if other > uid {
                isTakingPart = true
                return [Sending(message)]
            }
            // The smaller UID cannot win. If this member has not started yet, it starts now (Chang and Roberts).
            if other < uid { return start() }
            leader = uid
            return [Sending(.stop(leader: uid))]
        case .stop(let winner):
            // The UID has returned to its member, or a link has repeated it.
            guard leader == nil else { return [] }
            leader = winner
            return [Sending(message)]
        }
    }
}
