import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceObservations
import MillracePeerTransport
import MillraceServer
import MillraceWire
import NIOCore
import NIOPosix
import TestSupport
import Testing

@testable import MillraceClient

extension SystemTests {
    @Test("While somebody records, a node also has what its embedded clients decide")
    func clientsAreRecorded() async throws {
        let rules = [try rule("api", 1, per: 24 * 3_600 * second, burst: 1_000)]
        try await TestCluster.with(nodes: 1, rules) { cluster in
            try await withClient(of: cluster) { client in
                _ = try await client.tryAcquire("api", key: "k")
                let node = cluster.nodes[0]
                var batches: [RecordedBatch] = []
                func collect() async throws {
                    for part in await node.record(.init(id: 1, sampled: .max)) {
                        let batch = try RecordedBatch(decoding: part.batch)
                        if batch.isClient { batches.append(batch) }
                    }
                }
                #expect(
                    try await eventually {
                        _ = try await client.tryAcquire("api", key: "k")
                        try await collect()
                        return batches.reduce(0) { $0 + $1.requests.count } >= 20
                    })
                #expect(batches.flatMap(\.keys).allSatisfy { $0.name == Array("k".utf8) && $0.rule == "api" })
                // Nobody asks any more, so the client stops after some seconds.
                #expect(try await eventually { client.path.directory.map { !$0.isRecorded } ?? false })
            }
        }
    }

    @Test("A client that sends a malformed batch is disconnected")
    func malformedBatch() async throws {
        try await TestCluster.with(nodes: 1, [try rule("api", 10, burst: 10)]) { cluster in
            let address = try Address(parsing: cluster.addresses[0])
            let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
                .connect(host: address.host, port: address.port).get()
            var frames = ByteBuffer()
            frames.append(.clientHello, body: ClientHello(name: "liar", token: "").encoded())
            frames.append(.message, body: ClientCodec.encode(.recorded([])))
            try await channel.writeAndFlush(frames)
            #expect(try await eventually { !channel.isActive })
        }
    }
}
