import MillraceEnvoyRateLimit
import MillraceGubernator

/// The methods that the server knows.
enum Method: CaseIterable {
    case shouldRateLimit
    case streamQuotas
    case reserve
    case commit
    case getRateLimits
    /// Gubernator's own health checks.
    case healthCheck, liveCheck
    case checkHealth
    case watchHealth
    case reflect
    /// The same messages as ``reflect``, under an older name that many tools still use.
    case reflectAlpha

    /// The path of its requests: the service and the method.
    var path: String {
        switch self {
        case .shouldRateLimit: "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"
        case .streamQuotas: "/envoy.service.rate_limit_quota.v3.RateLimitQuotaService/StreamRateLimitQuotas"
        case .reserve: "/millrace.v1.Reservations/Reserve"
        case .commit: "/millrace.v1.Reservations/Commit"
        case .getRateLimits: "/pb.gubernator.V1/GetRateLimits"
        case .healthCheck: "/pb.gubernator.V1/HealthCheck"
        case .liveCheck: "/pb.gubernator.V1/LiveCheck"
        case .checkHealth: "/grpc.health.v1.Health/Check"
        case .watchHealth: "/grpc.health.v1.Health/Watch"
        case .reflect: "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"
        case .reflectAlpha: "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"
        }
    }

    static let byPath = Dictionary(uniqueKeysWithValues: allCases.map { ($0.path, $0) })

    /// The names of the services, without their methods.
    static let services = Set(allCases.map { String($0.path.split(separator: "/")[0]) }).sorted()

    /// Whether a call may have any number of messages. It ends when the client has sent the last one.
    var takesManyMessages: Bool { self == .streamQuotas || self == .reflect || self == .reflectAlpha }

    /// A reader for the messages of one call.
    var reader: MessageReader {
        switch self {
        case .shouldRateLimit: MessageReader(maximumBytes: MessageReader.maximumReportBytes, overlong: .skips)
        case .streamQuotas: MessageReader(maximumBytes: MessageReader.maximumReportBytes, overlong: .splits)
        case .getRateLimits: MessageReader(maximumBytes: GubernatorService.maximumBytes)
        default: MessageReader()
        }
    }

    /// Whether callers need a token. Health and reflection reveal no secrets.
    var needsToken: Bool {
        switch self {
        case .shouldRateLimit, .streamQuotas, .reserve, .commit, .getRateLimits: true
        case .healthCheck, .liveCheck, .checkHealth, .watchHealth, .reflect, .reflectAlpha: false
        }
    }
}
