import Foundation
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillracePeerSecurity
import MillraceServer
import NIOCore
import NIOPosix
import NIOSSL

/// `millrace bench resp --tls`: the same load with and without TLS, in turn.
///
/// The second node of the cluster has a certificate, and the first one has none. The third one owns the key, so neither
/// of them is closer to it. The load runs on the same machine and encrypts, too.
struct BenchTLS {
    let load: Bench.Load

    func run() async throws {
        let folder: URL = try Leftovers.folder()
        defer { try? FileManager.default.removeItem(at: folder) }
        var files = try ThrowawayFiles(in: folder).files
        var trust = TLSConfiguration.makeClientConfiguration()
        trust.trustRoots = .file(files.authority!)
        let context = try NIOSSLContext(configuration: trust)
        // Without an authority, only the ports for applications use the certificate.
        files.authority = nil
        let cluster = try await BenchCluster.start { options in if options.node == 2 { options.tls = files } }
        let clients = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let key = try await keyOfThirdNode(cluster)
        say("  \(load.connections) connections, \(load.seconds) s, \(load.rounds) rounds\n")
        for pipeline in [1, 16] {
            var (plain, encrypted, errors): ([Double], [Double], Int) = ([], [], 0)
            for round in 0..<load.rounds {
                Bench.tell("\(pipeline) deep", round: round, of: load.rounds)
                var generator = LoadGenerator(
                    port: cluster.respPorts[0], connections: load.connections, pipeline: pipeline, framing: .lines(6)
                ) { _ in respCommand(["CL.THROTTLE", key, "999999", "1000000", "1", "1"]) }
                let first = try await generator.run(seconds: load.seconds, group: clients)
                (generator.port, generator.tls) = (cluster.respPorts[1], context)
                let second = try await generator.run(seconds: load.seconds, group: clients)
                plain.append(first.perSecond)
                encrypted.append(second.perSecond)
                errors += first.errors + second.errors
            }
            Bench.row(
                "CL.THROTTLE with TLS, \(pipeline) deep", Bench.perSecond(median(encrypted)),
                "without \(Bench.perSecond(median(plain)))", ratio: median(encrypted) / median(plain), target: "none")
            if errors > 0 { say("    \(errors) error answers") }
        }
        await cluster.stop()
        try? await clients.shutdownGracefully()
    }

    private func keyOfThirdNode(_ cluster: BenchCluster) async throws -> String {
        let limit = try Limit(tokens: 1_000_000, per: 1_000_000_000, burst: 1_000_000)
        for n in 0..<10_000 {
            let key = "t\(n)"
            if await cluster.nodes[0].owner(ofKey: key, limit: limit) == 3 { return key }
        }
        return "t"
    }
}
