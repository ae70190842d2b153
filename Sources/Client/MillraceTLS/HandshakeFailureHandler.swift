import NIOCore
import NIOSSL

/// Says why a TLS handshake has failed, and what to do. It follows the TLS handler in the pipeline.
final class HandshakeFailureHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    private let host: String
    /// The path of their file; nil for those of the system.
    private let authorities: String?

    init(host: String, authorities: String?) {
        self.host = host
        self.authorities = authorities
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.fireErrorCaught(cause(of: error).map { Failure(description: $0) } ?? error)
    }

    private func cause(of error: any Error) -> String? {
        if error as? NIOSSLExtraError == .failedToValidateHostname {
            return "the node's certificate is not for '\(host)': give useTLS a serverName that the certificate has"
        }
        guard case NIOSSLError.handshakeFailed(let reason) = error else { return nil }
        guard "\(reason)".contains("CERTIFICATE_VERIFY_FAILED") else {
            return "the port does not answer with TLS: start the node with --tls-cert, or omit useTLS (\(reason))"
        }
        return "the node's certificate has expired, or is not from an authority "
            + (authorities.map { "in '\($0)'" } ?? "of the system: give useTLS the authority's file as ca")
    }
}
