import Foundation
import MillraceClient
import MillraceLimiterCore
import MillracePeerSecurity
import MillraceServer
import MillraceTLS
import NIOCore
import NIOSSL
import TestSupport
import Testing

@Suite("Embedded clients over TLS", .inRealTime)
final class ClientTLSTests {
    private let folder = FileManager.default.temporaryDirectory.appendingPathComponent("millrace-client-tls-\(UUID())")
    private let authority: ThrowawayAuthority

    init() throws {
        authority = try ThrowawayAuthority()
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    }

    deinit { try? FileManager.default.removeItem(at: folder) }

    private func write(_ name: String, _ text: String) throws -> String {
        let file = folder.appendingPathComponent(name)
        try Data(text.utf8).write(to: file)
        return file.path
    }

    /// A node with this certificate, or without TLS.
    private func withNode(_ made: ThrowawayAuthority.Made?, _ body: (TestCluster) async throws -> Void) async throws {
        let files = try made.map {
            TLSFiles(certificate: try write("cert", $0.certificate), key: try write("key", $0.key))
        }
        try await TestCluster.with(nodes: 1, [try rule("api", 10, burst: 10)], options: { $0.tls = files }, body)
    }

    /// "served", or why a client is not. It names its node by `host`.
    private func outcome(
        at cluster: TestCluster, host: String = "127.0.0.1",
        _ change: (inout MillraceClient.Configuration) throws -> Void
    ) async throws -> String {
        var own = MillraceClient.Configuration(
            nodes: .list(cluster.addresses.map { $0.replacing("127.0.0.1", with: host) }))
        own.startTimeout = .milliseconds(100)
        try change(&own)
        return try await withClient(of: cluster, { $0 = own }) { client in
            var outcome = ""
            _ = try await eventually {
                do {
                    try await client.waitUntilReady()
                    outcome = try await client.tryAcquire("api", key: "a").isAllowed ? "served" : "refused"
                } catch { outcome = "\(error)" }
                return outcome == "served" || outcome.contains("(127.0.0.1:")
            }
            return outcome
        }
    }

    @Test func aClientIsServedIfItTrustsTheAuthorityAndHearsWhyOtherwise() async throws {
        let (trusted, other) = (try write("trusted", authority.pem), try write("other", ThrowawayAuthority().pem))
        try await withNode(authority.make()) { cluster throws in
            #expect(try await outcome(at: cluster) { try $0.useTLS(ca: trusted) } == "served")
            #expect(try await outcome(at: cluster) { _ in }.contains("the node speaks TLS: import MillraceTLS"))
            #expect(try await outcome(at: cluster) { try $0.useTLS(ca: other) }.contains("authority in '\(other)'"))
            #expect(try await outcome(at: cluster) { try $0.useTLS() }.contains("not from an authority of the system"))
        }
        try await withNode(nil) { cluster throws in
            let outcome = try await outcome(at: cluster) { try $0.useTLS(ca: trusted) }
            #expect(outcome.contains("start the node with --tls-cert"))
        }
    }

    @Test func theCertificateMustHaveTheNodesName() async throws {
        let ca = try write("trusted", authority.pem)
        try await withNode(authority.make(for: ["localhost", "millrace.internal"], addresses: [])) { cluster throws in
            #expect(try await outcome(at: cluster) { try $0.useTLS(ca: ca) }.contains("is not for '127.0.0.1'"))
            #expect(try await outcome(at: cluster, host: "localhost") { try $0.useTLS(ca: ca) } == "served")
            #expect(
                try await outcome(at: cluster) { try $0.useTLS(ca: ca, serverName: "millrace.internal") } == "served")
            #expect(
                try await outcome(at: cluster) { try $0.useTLS(ca: ca, serverName: "shop") }.contains("not for 'shop'"))
        }
    }

    @Test func aClientFollowsTheAuthoritysFile() async throws {
        try await withNode(authority.make()) { cluster throws in
            let (trusted, other) = try (authority.pem, ThrowawayAuthority().pem)
            for (before, after) in [(other, trusted), (trusted, "half a fi")] {
                let outcome = try await outcome(at: cluster) {
                    try $0.useTLS(ca: write("ca", before))
                    _ = try write("ca", after)
                }
                #expect(outcome == "served")
            }
        }
    }

    @Test func aHandlerOfTheApplicationStillWorks() async throws {
        var tls = TLSConfiguration.makeClientConfiguration()
        tls.trustRoots = .file(try write("trusted", authority.pem))
        let context = try NIOSSLContext(configuration: tls)
        try await withNode(authority.make()) { cluster throws in
            let outcome = try await outcome(at: cluster) {
                $0.prepareConnection = { channel in
                    try channel.pipeline.syncOperations.addHandler(
                        NIOSSLClientHandler(context: context, serverHostname: "localhost"))
                }
            }
            #expect(outcome == "served")
        }
    }

    @Test func settingsThatCannotWorkAreRefusedAtOnce() throws {
        var configuration = MillraceClient.Configuration(nodes: .list(["127.0.0.1:7201"]))
        for path in [folder.path + "/missing", folder.path, try write("empty", ""), try write("text", "no PEM"), ""] {
            let error = #expect(throws: MillraceClientError.self) { try configuration.useTLS(ca: path) }
            #expect(error?.code == .invalidConfiguration && error?.message.contains("'\(path)'") == true)
        }
        for name in ["", "10.0.0.1", "a\0b", String(repeating: "a", count: 256)] {
            #expect(throws: MillraceClientError.self) { try configuration.useTLS(serverName: name) }
        }
    }
}
