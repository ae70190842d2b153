import LimiterCore
import GRPCMessages

/// `Health`: whether the node can decide requests.
struct HealthService: Sendable {
    /// Whether the node is ready.
    let isReady: @Sendable () -> Bool

    /// The status of a service, or of the whole server if the name is empty. Nil if there is no such service.
    func status(of service: String) -> HealthCheckResponse.ServingStatus? {
        guard service.isEmpty || !service.hasTooManyMarks && Method.services.contains(service) else { return nil }
        return isReady() ? .serving : .notServing
    }
}
