@testable import MillraceClient
import MillraceHolders
import MillraceLimiterCore
import MillracePeerTransport
import MillraceWire
import NIOCore
import NIOPosix
import Raft
import Synchronization
import TestSupport
import Testing

/// Clients find nodes, leave them and return.
@Suite(.serialized, .inRealTime, .timeLimit(.minutes(5)))
struct ReconnectingTests {
    /// A pod that is not ready has no DNS name. Clients use the other nodes.
    @Test func aNameThatNobodyKnowsKeepsNobodyOut() async throws {
        try await TestCluster.with([try rule("api", 10, burst: 10)]) { cluster in
            for nodes in [["gone.invalid:7201"] + cluster.addresses, cluster.addresses + ["gone.invalid:7201"]] {
                try await withClient(of: cluster, { $0.nodes = .list(nodes) }) { client in
                    let decision = try await client.tryAcquire("api", key: "k")
                    #expect(decision.isAllowed)
                }
            }
        }
    }

    @Test func theErrorSaysWhichNameIsUnknown() async throws {
        var configuration = MillraceClient.Configuration(nodes: .list(["gone.invalid:7201"]))
        configuration.startTimeout = .milliseconds(100)
        let client = try MillraceClient(configuration, logger: quiet)
        let running = Task { try await client.run() }
        let isTold = try await eventually {
            do { try await client.waitUntilReady() } catch {
                return "\(error)".contains("the name 'gone.invalid' cannot be looked up")
            }
            return false
        }
        #expect(isTold)
        running.cancel()
        _ = await running.result
    }

    /// If a node accepts connections but never serves, clients try it less and less often.
    @Test func aWelcomeIsNoReasonToComeBackSooner() async throws {
        let group = MultiThreadedEventLoopGroup.singleton
        let node = try await ServerBootstrap(group: group)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(Doorman()) }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        let address = "127.0.0.1:\(node.localAddress!.port!)"
        let client = try MillraceClient(.init(nodes: .list([address])), logger: quiet)
        let running = Task { try await client.run() }
        let driver = client.driver
        let isPatient = try await eventually { try await driver.loop.submit { driver.plan.failures }.get() >= 6 }
        #expect(isPatient)
        running.cancel()
        _ = await running.result
        try await node.close()
    }

    /// To spread the load evenly, a client changes to another node. None of its requests fails.
    @Test func aClientMovesWithoutARefusal() async throws {
        try await TestCluster.with([try rule("slow", 1, per: 3_600 * second, burst: 2_000)]) { cluster in
            try await withClient(of: cluster) { client in
                let driver = client.driver
                var nodes: Set<NodeID> = []
                for i in 0..<2_000 where nodes.count < 3 {
                    #expect(try await client.tryAcquire("slow", key: "\(i)").isAllowed)
                    if let node = try await driver.withRuntime({ $0.currentNode }) { nodes.insert(node.node) }
                    if i % 20 == 0 { try await driver.loop.submit { driver.move() }.get() }
                }
                #expect(nodes.count == 3)
            }
        }
    }

    @Test func aMoveCountsNoRequestTwice() async throws {
        let rules: [Rule] = [try rule("slow", 1, per: 3_600 * second, burst: 10), try rule("sold", quota: 10)]
        try await TestCluster.with(rules) { cluster in
            try await withClient(of: cluster) { client in
                let driver: ClientDriver = client.driver
                for round in 0..<12 {
                    try await withThrowingTaskGroup(of: Void.self) { group in
                        for lane in 0..<4 {
                            group.addTask {
                                for i in 0..<3 {
                                    if lane == 0, i == 1 { driver.loop.execute { driver.move() } }
                                    let (rule, key) = (rules[lane % 2].name, "\(round)-\(lane)-\(i)")
                                    let left: Int = try await client.tryAcquire(rule, key: key).remaining
                                    #expect(left == 9, "\(rule)")
                                }
                            }
                        }
                        try await group.waitForAll()
                    }
                }
            }
        }
    }
}

/// Accepts each client and then closes the connection.
private final class Doorman: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var frame = ByteBuffer()
        frame.append(.clientWelcome, body: ClientWelcome(node: NodeID(1), incarnation: 1).encoded())
        context.writeAndFlush(wrapOutboundOut(frame), promise: nil)
        context.close(promise: nil)
    }
}
