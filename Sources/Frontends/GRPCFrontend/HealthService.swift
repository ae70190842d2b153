import MillraceGRPCMessages
import MillraceLimiterCore

/// `Health`: whether the node can decide requests.
struct HealthService: Sendable {
    /// Whether the node is ready.
    let isReady: @Sendable () -> Bool
    /// The number of the cluster's members.
    let memberCount: @Sendable () async -> Int

    /// The empty name stands for the whole server. `ratelimit` is the name that envoyproxy/ratelimit has.
    private static let names: [String] = ["", "ratelimit"] + Method.services

    /// The status of a service. Nil if there is no such service.
    func status(of service: String) -> HealthCheckResponse.ServingStatus? {
        guard !service.hasTooManyMarks, HealthService.names.contains(service) else { return nil }
        return isReady() ? .serving : .notServing
    }
}
