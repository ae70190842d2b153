import MillraceLimiterCore

/// Decides how long a stopping node goes on answering after it has begun to report that it is not ready.
///
/// Load balancers need that time to notice. Without health checks nobody would, so by default the node then stops at
/// once.
struct StopDelay: Sendable {
    /// Enough for a health check every second.
    static let standard: Duration = .seconds(2)
    /// How long a health check counts as a sign of a load balancer, in nanoseconds. Envoy checks an idle cluster once a
    /// minute.
    static let memory: Int64 = 90_000_000_000

    /// The value of `--stop-delay`.
    private let chosen: Duration?
    private var lastCheck: ClockTime?
    private(set) var hasBegun: Bool = false

    init(chosen: Duration?) { self.chosen = chosen }

    mutating func healthWasChecked(at now: ClockTime) { lastCheck = now }

    /// The node was asked to stop. Returns how long it goes on answering.
    mutating func begin(at now: ClockTime) -> Duration {
        hasBegun = true
        if let chosen { return chosen }
        guard let lastCheck, now - lastCheck <= Self.memory else { return .zero }
        return Self.standard
    }
}
