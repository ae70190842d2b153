import ArgumentParser

/// A way in which `millrace bench overload` sends its calls.
enum FloodWay: String, CaseIterable, ExpressibleByArgument, Sendable {
    case http, batches, resp, grpc
    /// The same pipelines as ``resp``, to Redis.
    case redis

    var title: String {
        switch self {
        case .http: "single HTTP calls"
        case .batches: "batches"
        case .resp: "pipelines"
        case .grpc: "gRPC"
        case .redis: "pipelines to Redis"
        }
    }

    /// The connections that just keep the servers busy.
    var connections: Int { self == .http ? 48 : 3 }

    /// The calls that a connection of the flood sends together.
    var depth: Int {
        switch self {
        case .http: 1
        case .batches, .resp, .redis: 342
        case .grpc: 32
        }
    }

    /// The same for a probe. A batch needs two to differ from a single call.
    var probeDepth: Int { self == .batches ? 2 : 1 }

    /// The multiples of ``connections`` that are measured.
    var factors: [Int] { self == .batches ? [1, 2, 10, 100, 500] : [1, 2, 10, 100] }
}
