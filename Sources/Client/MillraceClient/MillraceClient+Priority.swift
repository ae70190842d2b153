import MillraceLimiterCore

extension MillraceClient {
    /// How important a request is. It matters only under rules with `reserveForCritical`.
    public enum Priority: Sendable, Hashable, CaseIterable {
        /// May use a bucket down to the part that its rule reserves for critical requests.
        case normal
        /// May use the whole bucket: for payments, health checks, and other work that must continue under load.
        case critical

        var core: MillraceLimiterCore.Priority { self == .critical ? .critical : .normal }
    }
}
