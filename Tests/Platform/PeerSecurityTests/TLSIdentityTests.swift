import Foundation
import NIOCore
import NIOEmbedded
import NIOSSL
import Testing

@testable import MillracePeerSecurity

@Suite("A node's certificate")
final class TLSIdentityTests {
    private let folder = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-tls-\(UUID())")
    private let authority: ThrowawayAuthority

    init() throws {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        authority = try ThrowawayAuthority()
    }

    deinit { try? FileManager.default.removeItem(at: folder) }

    private func write(_ name: String, _ text: String) throws -> String {
        let file = folder.appendingPathComponent(name)
        try Data(text.utf8).write(to: file)
        return file.path
    }

    private func files(_ made: ThrowawayAuthority.Made) throws -> TLSFiles {
        TLSFiles(
            certificate: try write("cert", made.certificate), key: try write("key", made.key),
            authority: try write("ca", authority.pem))
    }

    @Test("The application ports need TLS 1.2 or later", arguments: [TLSVersion.tlsv1, .tlsv11, .tlsv12, .tlsv13])
    func versions(version: TLSVersion) throws {
        let identity = try TLSIdentity(files(authority.make()))
        var trust = TLSConfiguration.makeClientConfiguration()
        trust.certificateVerification = .none
        (trust.minimumTLSVersion, trust.maximumTLSVersion) = (version, version)
        for prepare in [identity.prepare, identity.prepareHTTP2] {
            let handler = try NIOSSLClientHandler(context: NIOSSLContext(configuration: trust), serverHostname: nil)
            let (client, server) = (EmbeddedChannel(handler: handler), EmbeddedChannel())
            try prepare(server)
            let address = try SocketAddress(ipAddress: "127.0.0.1", port: 1)
            for channel in [server, client] { channel.connect(to: address, promise: nil) }
            client.writeAndFlush(ByteBuffer(string: "PING"), promise: nil)
            for (from, to) in repeatElement([(client, server), (server, client)], count: 4).joined() {
                while let bytes = try from.readOutbound(as: ByteBuffer.self) { _ = try? to.writeInbound(bytes) }
            }
            let received = try server.readInbound(as: ByteBuffer.self).map { String(buffer: $0) }
            #expect(received == ([.tlsv12, .tlsv13].contains(version) ? "PING" : nil))
        }
    }

    @Test("What cannot be used is refused, and the message names the file")
    func refusals() throws {
        let good = try files(authority.make())
        #expect(try TLSIdentity(good).expires > Date())
        func refusal(_ change: (inout TLSFiles) throws -> Void) throws -> String {
            var files = good
            try change(&files)
            return #expect(throws: InvalidCertificate.self) { try TLSIdentity(files) }?.description ?? ""
        }
        #expect(try refusal { $0.certificate = "/none" }.contains("'/none'"))
        #expect(try refusal { $0.certificate = $0.key }.contains("has no certificate"))
        #expect(try refusal { $0.key = $0.certificate }.contains("has no private key"))
        #expect(try refusal { $0.authority = $0.key }.contains("has no certificate"))
        #expect(try refusal { $0.key = try write("other", authority.make().key) }.contains("does not fit"))
        let expired = try authority.make(lasting: -60)
        #expect(
            try refusal {
                $0.certificate = try write("old", expired.certificate)
                $0.key = try write("old-key", expired.key)
            }.contains("expired on"))
    }

    @Test("A new certificate is taken over; while only half of it is there, the old one stays, and that is told once")
    func renewal() async throws {
        let files = try files(authority.make(lasting: 86_400))
        let identity = try TLSIdentity(files)
        let old = identity.expires
        #expect(await identity.reload(host: "localhost") == .none)
        let new = try authority.make(lasting: 2 * 86_400)
        _ = try write("cert", new.certificate)
        guard case .unusable = await identity.reload(host: "localhost") else {
            return #expect(Bool(false), "the key is still the old one")
        }
        #expect(await identity.reload(host: "localhost") == .none)
        #expect(identity.expires == old)
        _ = try write("key", new.key)
        guard case .replaced(let expires) = await identity.reload(host: "localhost") else {
            return #expect(Bool(false), "both are there")
        }
        #expect(expires > old && identity.expires == expires)
        #expect(await identity.reload(host: "localhost") == .none)
    }

    @Test("A certificate that the other nodes would refuse does not replace one that works")
    func wrongRenewal() async throws {
        let identity = try TLSIdentity(try files(authority.make()))
        let wrong = [
            (try ThrowawayAuthority().make(), "authority"),
            (try authority.make(for: ["elsewhere"], addresses: []), "elsewhere"),
        ]
        for (made, reason) in wrong {
            _ = try files(made)
            guard case .unusable(let error) = await identity.reload(host: "localhost") else {
                return #expect(Bool(false), "the old certificate must stay")
            }
            #expect(error.description.contains(reason))
        }
    }

    @Test("Files that were refused are tried again, since time passes")
    func laterRenewal() async throws {
        let identity = try TLSIdentity(try files(authority.make()))
        _ = try files(authority.make(lasting: 3_600))
        let wrongTime = Date() + 7_200
        guard case .unusable = await identity.reload(host: "localhost", now: wrongTime) else {
            return #expect(Bool(false), "the certificate is not valid at that time")
        }
        #expect(await identity.reload(host: "localhost", now: wrongTime) == .none)
        #expect(await identity.reload(host: "localhost") == .replaced(expires: identity.expires))
    }

    @Test("A certificate covers its names, with a star for one label, and its addresses")
    func names() {
        let star = CertificateName.host("*.example.org")
        #expect(star.covers("a.example.org") && star.covers("A.Example.org"))
        #expect(!star.covers("example.org") && !star.covers("a.b.example.org") && !star.covers("org"))
        #expect(!CertificateName.host("*.0.0.1").covers("127.0.0.1") && !CertificateName.host("*.one").covers("one"))
        #expect(CertificateName.host("one").covers("ONE") && !CertificateName.host("one").covers("two"))
        let address = CertificateName.address([10, 0, 0, 1])
        #expect(address.covers("10.0.0.1") && !address.covers("10.0.0.2") && !address.covers("host"))
        #expect(CertificateName.address([UInt8](repeating: 0, count: 15) + [1]).covers("::1"))
    }
}
