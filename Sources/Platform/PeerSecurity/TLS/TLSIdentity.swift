public import Foundation
public import NIOCore
import Crypto
import NIOSSL
import Synchronization

/// A node's current certificate. It can be replaced while the node runs.
public final class TLSIdentity: Sendable {
    /// The result of reading the files again.
    public enum Change: Equatable, Sendable {
        case none
        /// New connections use the new certificate.
        case replaced(expires: Date)
        /// The files have changed and cannot be used. The old certificate stays in use.
        case unusable(InvalidCertificate)
    }

    private struct State {
        /// What the files contained.
        var source: Source
        var contexts: Contexts
        /// The last contents that could not be used, so that their problem is reported only once.
        var rejected: Source?
    }

    private struct Source: Equatable {
        var certificate: Data
        var key: Data
        var authority: Data?
    }

    struct Contexts {
        /// For applications and operators, who authenticate with tokens.
        var applications: NIOSSLContext
        /// The same for gRPC clients, which also negotiate HTTP/2.
        var http2: NIOSSLContext
        /// For other nodes, in both directions. Nil without an authority.
        var accepting: NIOSSLContext?
        var dialling: NIOSSLContext?
        /// For messages that go through third nodes.
        var relays: RelayAuthority?
        var expires: Date
    }

    public let files: TLSFiles
    /// The key that this process uses to sign relayed messages.
    let relayKey = Curve25519.Signing.PrivateKey()
    private let state: Mutex<State>

    /// How long a closing connection waits for the other side to confirm.
    private static let shutdownTimeout = TimeAmount.milliseconds(500)

    /// Reads the files.
    public init(_ files: TLSFiles, now: Date = Date()) throws(InvalidCertificate) {
        self.files = files
        let source = try Self.read(files)
        state = Mutex(State(source: source, contexts: try Self.contexts(source, files, relayKey, now)))
    }

    var contexts: Contexts { state.withLock { $0.contexts } }

    /// For nodes, which have an authority.
    var relayAuthority: RelayAuthority {
        guard let relays = contexts.relays else { preconditionFailure("only nodes with an authority sign messages") }
        return relays
    }

    /// When the certificate expires.
    public var expires: Date { contexts.expires }

    /// Reads the files again, and uses them if they have changed. Do not call it twice at the same time.
    ///
    /// - Parameter host: where the other nodes reach this one.
    public func reload(host: String, now: Date = Date()) async -> Change {
        // Outside the lock: event loops take it for each new connection, and a disk may hang.
        let source: Source
        do { source = try Self.read(files) } catch { return .unusable(error) }
        guard source != state.withLock({ $0.source }) else { return .none }
        do throws(InvalidCertificate) {
            let new = try Self.contexts(source, files, relayKey, now)
            // Only a working certificate is worth keeping.
            if let fault = await new.relays?.ownFault(at: host), await contexts.relays?.ownFault(at: host) == nil {
                throw InvalidCertificate("other nodes would refuse a node with '\(files.certificate)': \(fault)")
            }
            state.withLock { $0 = State(source: source, contexts: new) }
            return .replaced(expires: new.expires)
        } catch {
            // The same files are tried again next time, because a certificate may not be valid yet.
            return state.withLock { state in
                defer { state.rejected = source }
                return state.rejected == source ? .none : .unusable(error)
            }
        }
    }

    /// Encrypts a new application connection. Call it before adding any other handler.
    @Sendable public func prepare(_ channel: any Channel) throws {
        try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: contexts.applications))
    }

    /// Like ``prepare(_:)``, for connections that speak HTTP/2.
    @Sendable public func prepareHTTP2(_ channel: any Channel) throws {
        try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: contexts.http2))
    }

    // MARK: Reading

    private static func read(_ files: TLSFiles) throws(InvalidCertificate) -> Source {
        func read(_ path: String, _ setting: String) throws(InvalidCertificate) -> Data {
            guard let data = FileManager.default.contents(atPath: path) else {
                throw InvalidCertificate(
                    "cannot read '\(path)': check the path given with \(setting), and who may read it")
            }
            return data
        }
        return Source(
            certificate: try read(files.certificate, "--tls-cert"), key: try read(files.key, "--tls-key"),
            authority: try files.authority.map { path throws(InvalidCertificate) in try read(path, "--tls-ca") })
    }

    private static func certificates(_ data: Data, _ file: String) throws(InvalidCertificate) -> [NIOSSLCertificate] {
        guard let certificates = try? NIOSSLCertificate.fromPEMBytes(Array(data)), !certificates.isEmpty else {
            throw InvalidCertificate("'\(file)' has no certificate in PEM format (-----BEGIN CERTIFICATE-----)")
        }
        return certificates
    }

    private static func contexts(
        _ source: Source, _ files: TLSFiles, _ relayKey: Curve25519.Signing.PrivateKey, _ now: Date
    ) throws(InvalidCertificate) -> Contexts {
        let chain = try certificates(source.certificate, files.certificate)
        guard let key = try? NIOSSLPrivateKey(bytes: Array(source.key), format: .pem) else {
            throw InvalidCertificate("'\(files.key)' has no private key in PEM format without a passphrase")
        }
        let expires = Date(timeIntervalSince1970: TimeInterval(chain[0].notValidAfter))
        guard expires > now else {
            throw InvalidCertificate("the certificate in '\(files.certificate)' expired on \(expires): renew it")
        }
        let sources = chain.map { NIOSSLCertificateSource.certificate($0) }
        var accepting = TLSConfiguration.makeServerConfiguration(
            certificateChain: sources, privateKey: .privateKey(key))
        accepting.minimumTLSVersion = .tlsv12
        accepting.shutdownTimeout = shutdownTimeout
        do {
            var http2 = accepting
            http2.applicationProtocols = ["h2"]
            var contexts = Contexts(
                applications: try NIOSSLContext(configuration: accepting),
                http2: try NIOSSLContext(configuration: http2), expires: expires)
            guard let data = source.authority, let file = files.authority else { return contexts }
            accepting.minimumTLSVersion = .tlsv13
            let authorities = try certificates(data, file)
            accepting.trustRoots = .certificates(authorities)
            // The names are compared once the other side has said which node it is (``CertificateName``).
            accepting.certificateVerification = .noHostnameVerification
            var dialling = TLSConfiguration.makeClientConfiguration()
            dialling.minimumTLSVersion = accepting.minimumTLSVersion
            dialling.trustRoots = accepting.trustRoots
            dialling.certificateVerification = accepting.certificateVerification
            dialling.certificateChain = sources
            dialling.privateKey = .privateKey(key)
            dialling.shutdownTimeout = shutdownTimeout
            contexts.accepting = try NIOSSLContext(configuration: accepting)
            contexts.dialling = try NIOSSLContext(configuration: dialling)
            contexts.relays = try relays(source, files, relayKey, chain, authorities)
            return contexts
        } catch let error as InvalidCertificate {
            throw error
        } catch {
            throw InvalidCertificate("the key in '\(files.key)' does not fit the certificate in '\(files.certificate)'")
        }
    }

    private static func relays(
        _ source: Source, _ files: TLSFiles, _ relayKey: Curve25519.Signing.PrivateKey, _ chain: [NIOSSLCertificate],
        _ authorities: [NIOSSLCertificate]
    ) throws(InvalidCertificate) -> RelayAuthority {
        guard
            let relays = try? RelayAuthority(
                key: relayKey.publicKey, certificates: chain, pem: String(decoding: source.key, as: UTF8.self),
                authorities: authorities)
        else {
            throw InvalidCertificate(
                "the key in '\(files.key)' cannot sign messages between nodes: use one for P-256, P-384 or P-521, or for RSA"
                    + " with 2,048 bits or more")
        }
        guard relays.isWithinLimits else {
            throw InvalidCertificate(
                "'\(files.certificate)' has too many certificates for nodes: at most \(RelayCredential.maximumCertificates)"
                    + " with \(RelayCredential.maximumBytes / 1_024) KiB together are allowed; leave out the authority's own"
            )
        }
        return relays
    }
}
