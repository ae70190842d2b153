import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import MillraceObservations
import MillracePeerTransport
import MillraceServer
import MillraceWire
import NIOCore
import NIOPosix
import Synchronization
import TestSupport
import Testing

@testable import MillraceClient

/// Clients and nodes of earlier versions of their protocol. Version 2 knew no accounts, and version 1 knew neither
/// rules that are tried nor recordings.
@Suite(.inRealTime, .timeLimit(.minutes(5))) struct OlderVersionTests {
    @Test("An older client stays connected when a rule is tried and somebody records")
    func olderClient() async throws {
        let api = try rule("api", 10, burst: 10)
        try await TestCluster.with(nodes: 1, [api]) { cluster in
            let old = try await OldClient.connect(to: cluster.addresses[0])
            #expect(try await eventually { try old.rules() == ["api"] })
            try await withClient(of: cluster) { client in
                let next = try Rule(name: "next", limit: api.limit).trying(beside: "api")
                try await cluster.put([api, next])
                let isTold = try await eventually {
                    _ = await cluster.nodes[0].record(.init(id: 1, sampled: .max))
                    guard let directory = client.path.directory else { return false }
                    return directory.isRecorded && directory.rules.contains { $0.rule.tries == "api" }
                }
                #expect(isTold)
                // Messages arrive in order. So the old client has understood all of them if it knows this rule.
                try await cluster.put([api, next, try rule("last", 1, burst: 1)])
                #expect(try await eventually { try old.rules() == ["api", "last"] })
            }
            #expect(old.isConnected)
            try await old.close()
        }
    }

    @Test(
        "An older client stays connected when a rule has a quota and a key is blocked", arguments: [1, 2] as [UInt16])
    func olderClientAndAccounts(version: UInt16) async throws {
        try await TestCluster.with(nodes: 1, [try rule("api", quota: 10, plans: plans(pro: 20))]) { cluster in
            let old: OldClient = try await OldClient.connect(to: cluster.addresses[0], version: version)
            #expect(try await eventually { try old.rules() == ["api"] })
            try await cluster.put([try rule("plain", 1, burst: 1)])
            try await withClient(of: cluster) { client in
                for name in ["api", "plain"] { try await client.block(name, key: "k", for: .seconds(60)) }
            }
            try await cluster.put([try rule("z", 1, burst: 1)])
            #expect(try await eventually { try old.rules() == ["api", "plain", "z"] })
            #expect(old.isConnected)
            try await old.close()
        }
    }

    @Test("A client speaks an older version to a node that knows no other one", arguments: [1, 2, 3, 4, 5] as [UInt16])
    func olderNode(version: UInt16) async throws {
        let group = MultiThreadedEventLoopGroup.singleton
        let node = try await ServerBootstrap(group: group)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(OldNode(version))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        let address = "127.0.0.1:\(node.localAddress!.port!)"
        let client = try MillraceClient(.init(nodes: .list([address])), logger: quiet)
        let running = Task { try await client.run() }
        let isServed = try await eventually { client.path.directory?.rules.map(\.rule.name) == ["api"] }
        #expect(isServed, "\(client.driver.trouble ?? "")")
        if version < ClientHello.versionWithAccounts {
            let error = await #expect(throws: MillraceClientError.self) { try await client.reset("api", key: "k") }
            #expect(error?.code == .notAvailable && error?.message.contains("upgrade all nodes") == true)
        }
        if version < ClientHello.versionWithCalls {
            #expect(await code { try await client.grant("api", key: "k", tokens: 1, lasting: true) } == .notAvailable)
        }
        if version < ClientHello.versionWithHomes {
            #expect(await code { try await client.refund("api", key: "k") } == .notAvailable)
            let charge: MillraceClient.ChargeResult = try await client.chargeAll([
                .init("api", key: "a"), .init("api", key: "b"),
            ])
            #expect(charge.refusal?.outcome == .unavailable(.isolated))
        }
        running.cancel()
        _ = await running.result
        try await node.close()
    }
}

/// The part of an old client that reads what its node sends.
private final class OldClient: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer

    private struct State {
        var decoder = FrameDecoder(maximumFrameBytes: 16 << 20)
        var frames: [Frame] = []
        var channel: (any Channel)?
        var version: UInt16 = 1
    }

    private let state = Mutex(State())

    static func connect(to address: String, version: UInt16 = 1) async throws -> OldClient {
        let (client, port) = (OldClient(), Int(address.split(separator: ":").last ?? "") ?? 0)
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelInitializer { $0.pipeline.addHandler(client) }
            .connect(host: "127.0.0.1", port: port).get()
        client.state.withLock { ($0.channel, $0.version) = (channel, version) }
        var writer = ByteWriter()
        writer.write(raw: Array("MILLRACE".utf8))
        writer.write(version)
        writer.write("old")
        writer.write("")
        var hello = ByteBuffer()
        hello.append(.clientHello, body: writer.bytes)
        try await channel.writeAndFlush(hello)
        return client
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        state.withLock { state in
            unwrapInboundIn(data).withUnsafeReadableBytes { state.decoder.append($0) }
            while let frame = try? state.decoder.next() { state.frames.append(frame) }
        }
    }

    var isConnected: Bool { state.withLock { $0.channel?.isActive ?? false } }

    func close() async throws { try await state.withLock { $0.channel }?.close() }

    /// The names of the rules in the last message with rules. Throws if this client could not read everything so far.
    func rules() throws -> [String] {
        let (frames, version): ([Frame], UInt16) = state.withLock { ($0.frames, $0.version) }
        guard let welcome = frames.first else { return [] }
        guard welcome.kind == .clientWelcome, welcome.body.prefix(2) == [UInt8(version), 0] else {
            throw DecodingFailure("the node answered with \(welcome)")
        }
        return try frames.dropFirst().compactMap { try OldClient.rules(in: $0) }.last ?? []
    }

    /// Reads a message as version 1 did: nil if it has no rules.
    private static func rules(in frame: Frame) throws -> [String]? {
        guard frame.kind == .message else { throw DecodingFailure("a frame of kind \(frame.kind)") }
        var reader = ByteReader(slice: frame.body)
        let (format, kind) = (try reader.read(UInt8.self), try reader.read(UInt8.self))
        guard format == 3, (64...68).contains(kind) else { throw DecodingFailure("a message of kind \(kind)") }
        guard kind == 64 else { return nil }
        // The node's process, the cluster, the secret, the drift, the version, and which part this is.
        _ = try reader.read(rawCount: 12 + 8 + 16 + 8 + 8 + 4)
        let names = try (0..<(try reader.read(UInt32.self))).map { _ in
            // The version comes first. The limit, the longest wait and `onIsolation` follow the name.
            _ = try reader.read(UInt64.self)
            let name = try reader.readString()
            _ = try reader.read(rawCount: 24 + 8 + 1)
            let (_, _, reserve) = (try reader.readBool(), try reader.readBool(), try reader.read(UInt8.self))
            guard reserve <= 99 else { throw DecodingFailure("\(name) reserves \(reserve) %") }
            try skipOverrides(&reader)
            for _ in 0..<(try reader.read(UInt32.self)) {
                _ = try reader.read(rawCount: 8 + 24)
                try skipOverrides(&reader)
            }
            return name
        }
        try reader.finish()
        return names
    }

    private static func skipOverrides(_ reader: inout ByteReader) throws {
        for _ in 0..<(try reader.read(UInt32.self)) {
            _ = try reader.readString()
            _ = try reader.read(rawCount: 24)
        }
    }
}

/// Welcomes clients of one earlier version, and sends them one rule. It refuses all others.
private final class OldNode: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private var decoder = FrameDecoder(maximumFrameBytes: 1 << 20)
    private let version: UInt16

    init(_ version: UInt16) { self.version = version }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        unwrapInboundIn(data).withUnsafeReadableBytes { decoder.append($0) }
        while let frame = try? decoder.next() {
            guard frame.kind == .clientHello else { continue }
            context.writeAndFlush(wrapOutboundOut(answer(to: frame.body)), promise: nil)
        }
    }

    private func answer(to hello: ArraySlice<UInt8>) -> ByteBuffer {
        var answer = ByteBuffer()
        guard hello.dropFirst(8).prefix(2) == [UInt8(version), 0] else {
            answer.append(.refusal, body: Refusal(.otherVersion, "this node speaks version \(version)").encoded())
            return answer
        }
        let node = NodeProcessID(node: NodeID(1), incarnation: 1)
        answer.append(
            .clientWelcome,
            body: ClientWelcome(node: node.node, incarnation: node.incarnation, version: version).encoded())
        let rules = (try? rule("api", 10, burst: 10)).map { [VersionedRule(rule: $0, version: 1)] } ?? []
        let message = ClientRules(
            node: node, cluster: ClientRules.Cluster(id: 1, secretHigh: 2, secretLow: 3, rho: 500_000), version: 4,
            part: 0, parts: 1, rules: rules)
        answer.append(.message, body: ClientCodec.encode(.rules(message)))
        return answer
    }
}
