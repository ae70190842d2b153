/// Tells the client that the current task's caller passes without a verdict, so a long wait for one is pointless.
package enum FailOpen {
    @TaskLocal package static var isSet: Bool = false

    /// How long such a caller waits for the first rules, in nanoseconds: about as long as a failover takes.
    static let patience: Int64 = 2_000_000_000
}
