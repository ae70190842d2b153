public import NIOCore

/// Authenticates the nodes to each other and encrypts their connections.
public protocol PeerProtection: Sendable {
    /// Makes the handlers of one connection. They sit between the socket and the frames.
    ///
    /// They pass nothing on before the other side has proved that it belongs to the cluster. If it cannot, they fire a
    /// ``ProtectionFailure`` and pass on the refusal that is written next.
    func makeHandlers(isDialler: Bool) throws -> [any ChannelHandler]

    /// Why the other side cannot be the node that it claims to be; nil if it can. `host` is that node's host in the
    /// configuration.
    func objection(toNodeAt host: String, on channel: any Channel) -> String?

    /// Signs the messages to and from another node that go through third nodes; nil if any node can speak for another
    /// one.
    func makeRelaySession(_ ends: RelayEnds, loop: any EventLoop) -> (any RelaySession)?

    /// The maximum number of bytes that a signature adds to a relayed message.
    var maximumSignatureBytes: Int { get }
}

extension PeerProtection {
    public func objection(toNodeAt host: String, on channel: any Channel) -> String? { nil }

    public func makeRelaySession(_ ends: RelayEnds, loop: any EventLoop) -> (any RelaySession)? { nil }

    public var maximumSignatureBytes: Int { 0 }
}
