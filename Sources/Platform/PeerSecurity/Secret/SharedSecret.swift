public import MillracePeerTransport
public import NIOCore

/// Protects the connections between nodes with a secret that all of them have.
public struct SharedSecret: PeerProtection {
    private let secrets: [ClusterSecret]

    /// - Parameter secrets: at least one. We dial with the first one and accept all of them.
    public init(_ secrets: [ClusterSecret]) {
        precondition(!secrets.isEmpty, "nodes without a secret have nothing to protect them with")
        self.secrets = secrets
    }

    public func makeHandlers(isDialler: Bool) -> [any ChannelHandler] {
        [SecretHandler(secrets: secrets, isDialler: isDialler)]
    }
}
