import Foundation
import MillraceClient
import MillraceLimiterCore
import MillracePeerSecurity
import MillraceServer
import NIOCore
import NIOSSL
import TestSupport
import Testing

@Suite("Embedded clients over TLS", .inRealTime)
struct ClientTLSTests {
    /// As the DocC page Settings.md shows it.
    @Test("A client that trusts the nodes' authority is served, one that does not speak TLS is not")
    func tls() async throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-client-tls-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        func write(_ name: String, _ text: String) throws -> String {
            let file = folder.appendingPathComponent(name)
            try Data(text.utf8).write(to: file)
            return file.path
        }
        let authority = try ThrowawayAuthority()
        let made = try authority.make()
        let files = TLSFiles(certificate: try write("cert", made.certificate), key: try write("key", made.key))
        let trusted = try write("authority", authority.pem)

        try await TestCluster.with(nodes: 1, [try rule("api", 10, burst: 10)], options: { $0.tls = files }) { cluster in
            var tls = TLSConfiguration.makeClientConfiguration()
            tls.trustRoots = .file(trusted)
            let context = try NIOSSLContext(configuration: tls)
            let addTLS: @Sendable (any Channel) throws -> Void = { channel in
                try channel.pipeline.syncOperations.addHandler(
                    NIOSSLClientHandler(context: context, serverHostname: "localhost"))
            }
            try await withClient(of: cluster, { $0.prepareConnection = addTLS }) { client in
                let decision = try await client.tryAcquire("api", key: "a")
                #expect(decision.isAllowed)
            }
            try await withClient(of: cluster, { $0.startTimeout = .seconds(1) }) { client in
                _ = await #expect(throws: MillraceClientError.self) { try await client.tryAcquire("api", key: "a") }
            }
        }
    }
}
