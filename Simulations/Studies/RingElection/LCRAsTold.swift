/// LCR *exactly as it is sometimes told*, for comparison with ``LCR``:
///
/// > if it is smaller it ignores and forwards its UID; if it is equal it forwards the UID; once a node sees
/// > back its UID it declares itself leader and sends a message to stop
///
/// The sentence does not say what happens to a greater UID, or whose UID "it" is. Each ``Reading`` is one
/// interpretation. All of them forward an equal UID, although that is unnecessary.
/// `docs/internals/studies/elections.md` says what each costs.
public struct LCRAsTold: RingElector {
    public enum Reading: Sendable, CaseIterable {
        /// Word for word: if a *smaller* UID arrives, the member drops it and sends its own again. The sentence does
        /// not mention greater UIDs, so nothing happens. No UID gets further than one hop, and a ring of two or more
        /// elects nobody.
        case toTheLetter
        /// The same, but a greater UID is forwarded, as it must be. Another UID replaces each dropped one. So `n` UIDs
        /// travel until the ring is told to stop, which takes `n^2` messages for any order.
        case greaterPasses
        /// "It" is the member's own UID. If that one is smaller, the member forwards the arriving UID. This is the
        /// textbook's rule, except that the winner's UID travels round a second time.
        case ownIsSmaller
    }

    public typealias Message = LCR.Message

    public let uid: UInt64
    public let reading: Reading
    public private(set) var leader: UInt64?
    /// How many times this member has declared itself leader. It does so each time its UID returns, until its own
    /// announcement stops it.
    public private(set) var declarations = 0
    private var hasStarted = false
    /// Whether the stop message has arrived. After that, the member does nothing.
    private var hasStopped = false

    public init(uid: UInt64, reading: Reading) {
        self.uid = uid
        self.reading = reading
    }

    public mutating func start() -> [Sending<Message>] {
        guard !hasStarted else { return [] }
        hasStarted = true
        return [Sending(.token(uid))]
    }

    public mutating func receive(_ message: Message, travelling: Direction) -> [Sending<Message>] {
        guard !hasStopped else { return [] }
        switch message {
        case .token(let other) where other == uid:
            leader = uid
            declarations += 1
            return [Sending(message), Sending(.stop(leader: uid))]
        case .token(let other):
            let isSmaller = other < uid
            hasStarted = true
            switch reading {
            case .toTheLetter: return isSmaller ? [Sending(.token(uid))] : []
            case .greaterPasses: return [isSmaller ? Sending(.token(uid)) : Sending(message)]
            case .ownIsSmaller: return isSmaller ? [] : [Sending(message)]
            }
        case .stop(let winner):
            hasStopped = true
            // The member's own announcement ends here. It forwards others.
            guard winner != uid else { return [] }
            leader = winner
            return [Sending(message)]
        }
    }
}
