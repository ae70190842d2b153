import LimiterCore

extension MillraceClient {
    /// How much a request matters. Only rules with `reserveForCritical` make a difference.
    public enum Priority: Sendable, Hashable, CaseIterable {
        /// May use a bucket down to the part that its rule reserves for critical requests.
        case normal
        /// May use the whole bucket: for payments, health checks, and other work that must continue under load.
        case critical

        var core: LimiterCore.Priority { self == .critical ? .critical : .normal }
    }
}
