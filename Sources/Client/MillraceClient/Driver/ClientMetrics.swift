import Metrics
import MillraceLimiterCore

/// The client's counters, for the metrics system that the process has chosen.
///
/// Decisions from allowances are not counted, because that would take longer than the decisions.
struct ClientMetrics: Sendable {
    private let admitted: Counter
    private let limited: Counter
    private let unavailable: Counter
    private let isolated: Counter
    private let sent: Counter
    private let connections: Counter

    init(name: String) {
        let dimensions = [("client", name)]
        func decided(_ outcome: String) -> Counter {
            Counter(label: "millrace_client_forwarded_total", dimensions: dimensions + [("outcome", outcome)])
        }
        admitted = decided("allowed")
        limited = decided("limited")
        unavailable = decided("unavailable")
        isolated = Counter(label: "millrace_client_isolated_total", dimensions: dimensions)
        sent = Counter(label: "millrace_client_reports_total", dimensions: dimensions)
        connections = Counter(label: "millrace_client_connections_total", dimensions: dimensions)
    }

    /// Counts a request that had to ask the cluster.
    func count(_ decision: Decision) {
        switch decision.outcome {
        case .allowed: admitted.increment()
        case .limited: limited.increment()
        case .unavailable: unavailable.increment()
        }
        if decision.isIsolated || decision.result == .undecided(.isolated) { isolated.increment() }
    }

    func messages(_ count: Int) { if count > 0 { sent.increment(by: count) } }
    func connected() { connections.increment() }
}
