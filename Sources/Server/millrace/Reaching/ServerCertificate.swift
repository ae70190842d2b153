import Foundation
import MillraceBasics
import MillraceTerminalOutput
import NIOCore
import NIOPosix
import NIOSSL
import SwiftASN1
import X509

/// The certificate that a port shows. It serves only to explain a failure: nothing is sent to an unverified port.
struct ServerCertificate {
    var issuer: String
    var names: [String]
    var notBefore: Date
    var notAfter: Date

    private static let timeout: TimeAmount = .seconds(3)

    /// Begins a handshake, and ends it once the certificate has come. Nil if the port does not speak TLS.
    static func fetch(from address: Address) async -> ServerCertificate? {
        let loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.any()
        guard let context = try? NIOSSLContext(configuration: .makeClientConfiguration()) else { return nil }
        let shown: EventLoopPromise<[UInt8]?> = loop.makePromise()
        let name: String? = (try? SocketAddress(ipAddress: address.host, port: 0)) == nil ? address.host : nil
        let bootstrap = ClientBootstrap(group: loop).connectTimeout(timeout).channelInitializer { channel in
            channel.eventLoop.makeCompletedFuture {
                let handler = try NIOSSLClientHandler(context: context, serverHostname: name) { chain, verdict in
                    shown.succeed(try? chain.first?.toDERBytes())
                    verdict.succeed(NIOSSLVerificationResult.failed)
                }
                try channel.pipeline.syncOperations.addHandler(handler)
            }
        }
        let channel: (any Channel)? = try? await bootstrap.connect(host: address.host, port: address.port).get()
        // Only the first result of a promise counts.
        (channel?.closeFuture ?? loop.makeSucceededVoidFuture()).whenComplete { _ in shown.succeed(nil) }
        let alarm: Scheduled<Void> = loop.scheduleTask(in: timeout) { shown.succeed(nil) }
        let bytes: [UInt8]? = try? await shown.futureResult.get()
        alarm.cancel()
        channel?.close(promise: nil)
        guard let bytes, let certificate = try? Certificate(derEncoded: bytes) else { return nil }
        return ServerCertificate(
            issuer: certificate.issuer.description,
            names: (try? certificate.extensions.subjectAlternativeNames)?.compactMap(text) ?? [],
            notBefore: certificate.notValidBefore, notAfter: certificate.notValidAfter)
    }

    private static func text(_ name: GeneralName) -> String? {
        switch name {
        case .dnsName(let name): name
        case .ipAddress(let octets):
            (try? SocketAddress(packedIPAddress: ByteBuffer(bytes: octets.bytes), port: 0))?.ipAddress
        default: nil
        }
    }

    /// Why a client refuses the certificate of `host`. `authority` is the file of `MILLRACE_TLS_CA`.
    func problem(isForAnotherName: Bool, host: String, authority: String?, now: Date) -> String {
        if isForAnotherName {
            let valid: String = names.isEmpty ? "has no names" : "is for \(names.prefix(8).joined(separator: ", "))"
            return "\(valid.visible), and not for \(host): use one of its names, or add this one to it"
        }
        if notAfter < now { return "expired on \(notAfter.ISO8601Format()): renew it" }
        if notBefore > now { return "is not valid before \(notBefore.ISO8601Format()): check the clocks" }
        let origin: String = "was issued by '\(issuer.visible)'"
        guard let authority else {
            return "\(origin), which this machine does not trust: set MILLRACE_TLS_CA to a file with that authority"
        }
        return "\(origin), and '\(authority)' has no valid certificate of that authority: check MILLRACE_TLS_CA"
    }
}
