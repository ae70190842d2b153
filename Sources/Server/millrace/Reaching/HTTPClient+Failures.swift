import Foundation
import MillraceBasics
import MillraceServer
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// Turns the errors of connections into words that name their cause.
extension HTTPClient {
    /// Whether a node that is starting would cause this error. Nothing was sent then.
    static func mayBeStarting(_ error: any Error) -> Bool {
        if case HTTPExchange.Failure.unreachable = error { true } else { false }
    }

    /// What went wrong at `node`, and what to do. `silence` is how long the command has waited for it.
    func explanation(of error: any Error, at node: NodeURL, silence: TimeAmount?) async -> String {
        switch error {
        case HTTPExchange.Failure.unreachable(let cause):
            return
                "no node answers HTTP at \(node) (\(HTTPClient.reason(cause))): is it running, and is \(source) right?"
        case HTTPExchange.Failure.silent:
            return "the node at \(node) has been silent for \((silence?.nanoseconds ?? 0) / 1_000_000_000) seconds"
        case HTTPExchange.Failure.invalidRequest:
            return "the address, an argument or MILLRACE_TOKEN has a character that HTTP does not allow"
        case HTTPExchange.Failure.tooLarge: return "the answer from \(node) is too large"
        default: break
        }
        let otherPort: String =
            "is it the node's port for Redis clients, gRPC or other nodes, and not the one for HTTP?"
        let certificate: ServerCertificate? = await ServerCertificate.fetch(from: node.address)
        if certificate != nil, !node.isSecure { return "the node at \(node) speaks TLS: write https://\(node)" }
        let isForAnotherName: Bool = error as? NIOSSLExtraError == .failedToValidateHostname
        if let certificate, isForAnotherName || "\(error)".contains("CERTIFICATE_VERIFY_FAILED") {
            return "the certificate of \(node) "
                + certificate.problem(
                    isForAnotherName: isForAnotherName, host: node.address.host, authority: authority, now: Date())
        }
        if certificate == nil, case NIOSSLError.handshakeFailed = error {
            return
                "the port at \(node.address) does not speak TLS: write http://\(node.address), or start the node with "
                + "--tls-cert"
        }
        if error is HTTPParserError { return "what answers at \(node) does not speak HTTP: \(otherPort)" }
        if case NIOSSLError.handshakeFailed = error {
            return "the port at \(node) refuses the TLS handshake: \(otherPort)"
        }
        return
            "the connection to \(node) ended before the answer (\(HTTPClient.reason(error))): has the node stopped, or "
            + otherPort
    }

    private static func reason(_ error: any Error) -> String {
        switch error {
        case let error as IOError: String(cString: strerror(error.errnoCode))
        case let error as NIOConnectionError:
            error.connectionErrors.first.map { reason($0.error) } ?? "unknown host name"
        case ChannelError.connectTimeout: "timeout"
        case HTTPExchange.Failure.closed: "closed"
        default: "\(error)"
        }
    }
}
