/// A request that the runtime has not decided yet, and how its decision becomes a reply.
package struct AwaitedDecision {
    /// The kinds of replies.
    enum Form: UInt8 {
        /// The five integers of `CL.THROTTLE`.
        case throttle
        /// The two of `INCREX`.
        case increment
    }

    var form: Form = .throttle
    /// A decision that admits all of it does not say how much that was.
    var cost: Int64 = 0
    /// Where ``UndecidedRequests`` counts it; nil unless it asks an account.
    var lane: UInt8?
    /// What ``UndecidedRequests`` knows it by; nil unless it asks for tokens.
    var keyHash: UInt32?

    /// A request to a token bucket.
    package init() {}
}
