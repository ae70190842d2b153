import MillraceClient
import NIOCore
import NIOSSL
import Synchronization

/// The authorities that a client trusts. It follows their file, so replacing an authority needs no restart.
final class Authorities: Sendable {
    private let file: String?
    /// The last valid contents of the file; none for the authorities of the system.
    private let current: Mutex<(certificates: [NIOSSLCertificate]?, context: NIOSSLContext)>

    init(file: String?) throws(MillraceClientError) {
        let certificates: [NIOSSLCertificate]? = file.flatMap(Authorities.read)
        if let file, certificates == nil {
            throw MillraceClientError(
                .invalidConfiguration, "the authority's file '\(file)' cannot be read, or has no certificate in PEM")
        }
        let context: NIOSSLContext
        do { context = try Authorities.context(trusting: certificates) } catch {
            throw MillraceClientError(.invalidConfiguration, "TLS cannot be set up: \(error)")
        }
        self.file = file
        current = Mutex((certificates, context))
    }

    /// The context for a new connection. It reads a small file on the caller's thread, which a client needs rarely.
    func context() -> NIOSSLContext {
        let known: (certificates: [NIOSSLCertificate]?, context: NIOSSLContext) = current.withLock { $0 }
        guard let certificates = file.flatMap(Authorities.read), certificates != known.certificates,
            let context = try? Authorities.context(trusting: certificates)
        else { return known.context }
        current.withLock { $0 = (certificates, context) }
        return context
    }

    private static func read(_ file: String) -> [NIOSSLCertificate]? {
        (try? NIOSSLCertificate.fromPEMFile(file)).flatMap { $0.isEmpty ? nil : $0 }
    }

    private static func context(trusting certificates: [NIOSSLCertificate]?) throws -> NIOSSLContext {
        var configuration: TLSConfiguration = .makeClientConfiguration()
        configuration.minimumTLSVersion = .tlsv12
        if let certificates { configuration.trustRoots = .certificates(certificates) }
        // A stalled node does not answer the end of the session either.
        configuration.shutdownTimeout = .milliseconds(200)
        return try NIOSSLContext(configuration: configuration)
    }
}
