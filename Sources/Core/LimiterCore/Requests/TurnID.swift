/// Names the turn of an admitted request at its node.
package struct TurnID: Hashable, Sendable {
    /// The bucket that the request has asked for.
    let bucket: BucketID
    package let due: ClockTime

    /// A node knows at least so many of its latest turns.
    package static let maximumCount: Int = 32_768

    /// Nil if the decision has no ``Decision/turn``.
    package init?(of decision: Decision, about bucket: BucketID) {
        guard decision.turn > .distantPast else { return nil }
        (self.bucket, due) = (bucket, decision.turn)
    }
}
