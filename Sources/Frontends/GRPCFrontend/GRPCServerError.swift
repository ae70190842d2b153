import MillraceConnections

/// Why the server is not running. The description says what to do.
public struct GRPCServerError: Error, CustomStringConvertible {
    public var description: String

    init(_ description: String) { self.description = description }

    init(binding address: String, _ error: any Error) {
        self.init("cannot listen for gRPC on \(address): \(listeningRemedy(for: error, option: "--grpc"))")
    }
}
