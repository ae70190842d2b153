import Foundation
public import MillracePeerTransport
public import NIOCore
import NIOSSL

/// Protects the connections between nodes with TLS 1.3. Both sides present a certificate from the same authority,
/// issued for their host in `--cluster`. They sign messages that a third node relays.
public struct MutualTLS: PeerProtection {
    private let identity: TLSIdentity
    /// The wall clock; tests replace it.
    var clock: @Sendable () -> Date = { Date() }

    /// - Parameter identity: must include an authority.
    public init(_ identity: TLSIdentity) {
        precondition(identity.files.authority != nil, "nodes need an authority to verify peer certificates")
        self.identity = identity
    }

    public func makeHandlers(isDialler: Bool) throws -> [any ChannelHandler] {
        let contexts = identity.contexts
        guard let accepting = contexts.accepting, let dialling = contexts.dialling else {
            preconditionFailure("an identity with an authority has contexts for nodes")
        }
        let tls: NIOSSLHandler =
            if isDialler {
                try NIOSSLClientHandler(context: dialling, serverHostname: nil)
            } else {
                NIOSSLServerHandler(context: accepting)
            }
        return [tls, CertificateFailureHandler(tls, clock: clock)]
    }

    public func objection(toNodeAt host: String, on channel: any Channel) -> String? {
        guard let certificate = try? channel.pipeline.syncOperations.nioSSL_peerCertificate() else {
            return "the other side has no certificate"
        }
        return CertificateName.objection(to: certificate, for: host)
    }

    public func makeRelaySession(_ ends: RelayEnds, loop: any EventLoop) -> (any RelaySession)? {
        SignedRelaySession(ends, identity: identity, loop: loop, clock: clock)
    }

    public var maximumSignatureBytes: Int { SignedMessage.maximumOverheadBytes }
}
