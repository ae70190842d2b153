import Foundation
import MillracePeerTransport
import NIOCore
import NIOSSL

/// Explains to operators why a TLS connection between nodes failed. It follows the TLS handler in the pipeline.
///
/// It also checks the dates of the other side's certificate, because TLS skips that when it resumes a session.
final class CertificateFailureHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let tls: NIOSSLHandler
    private let clock: @Sendable () -> Date
    private var hasCheckedDates = false

    init(_ tls: NIOSSLHandler, clock: @escaping @Sendable () -> Date) {
        self.tls = tls
        self.clock = clock
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if !hasCheckedDates, let fault = tls.peerCertificate?.faultOfDates(at: clock()) {
            return context.fireErrorCaught(ProtectionFailure(certificate: fault))
        }
        hasCheckedDates = true
        context.fireChannelRead(data)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        guard let cause = cause(of: error) else { return context.fireErrorCaught(error) }
        context.fireErrorCaught(ProtectionFailure(certificate: cause))
    }

    private func cause(of error: any Error) -> CertificateFault? {
        let text = "\(error)"
        // The other side has refused this node's certificate.
        if text.contains("ALERT_CERTIFICATE_EXPIRED") {
            return CertificateFault(
                .oursOutdated,
                "the other side says that our certificate has expired or is not valid yet: check its dates")
        }
        if text.contains("ALERT_UNKNOWN_CA") {
            return CertificateFault(
                .oursUntrusted,
                "the other side does not trust the issuer of our certificate: check --tls-cert here and --tls-ca there")
        }
        if text.contains("_ALERT_") {
            return CertificateFault(.oursRefused, "the other side does not accept our certificate (\(text))")
        }
        // This node has refused the other side's certificate.
        if text.contains("CERTIFICATE_VERIFY_FAILED") {
            return tls.peerCertificate?.fault(at: clock())
                ?? CertificateFault(.unverified, "its certificate could not be verified")
        }
        if text.contains("PEER_DID_NOT_RETURN_A_CERTIFICATE") {
            return CertificateFault(.missing, "the other side has no certificate")
        }
        if text.contains("WRONG_VERSION_NUMBER") || text.contains("HTTP_REQUEST") || text.contains("UNKNOWN_PROTOCOL") {
            return CertificateFault(.noTLS, "the other side does not speak TLS: start all nodes with --tls-ca")
        }
        return nil
    }
}

extension NIOSSLCertificate {
    /// Why this certificate of another node was not accepted.
    func fault(at now: Date) -> CertificateFault {
        faultOfDates(at: now)
            ?? CertificateFault(
                .untrusted,
                "its certificate was not issued by the authority of --tls-ca, or not for both servers and clients")
    }

    fileprivate func faultOfDates(at now: Date) -> CertificateFault? {
        let start = Date(timeIntervalSince1970: TimeInterval(notValidBefore))
        let end = Date(timeIntervalSince1970: TimeInterval(notValidAfter))
        if end < now { return CertificateFault(.expired, "its certificate expired on \(end): renew it") }
        if start > now {
            return CertificateFault(.notYetValid, "its certificate is valid only from \(start) on: check the clocks")
        }
        return nil
    }
}
