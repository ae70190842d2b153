/// What a ``Call`` asks of one bucket. It says what the owner's decision means for the caller.
package enum Question: Equatable, Sendable {
    /// Takes tokens. If they are not due yet, the caller has to wait for its turn.
    case take
    /// Reads the state of the bucket. That takes no tokens, so nobody waits for a turn.
    case look
    /// Only reads the state of the bucket, because the request asks for more tokens than it can ever get.
    case neverPasses
    /// Gives tokens back.
    case giveBack

    /// The question of a request for `cost` tokens. A negative number gives tokens back.
    init(of cost: Int64, from bucket: borrowing RequestedBucket) {
        self = cost < 0 ? .giveBack : bucket.rejects(cost) ? .neverPasses : cost > 0 ? .take : .look
    }

    /// Makes the owner's decision the caller's.
    package func interpret(_ decision: inout Decision) {
        switch self {
        case .take: break
        case .look, .giveBack: decision.dueIn = 0
        case .neverPasses where decision.outcome != .unavailable:
            decision = decision.showing(.refused(by: CallResult.Limit(shownBy: decision.account)), wait: .forever)
            (decision.dueIn, decision.isShadowed) = (0, false)
        case .neverPasses: break
        }
    }
}
