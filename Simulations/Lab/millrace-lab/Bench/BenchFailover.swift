import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer
import NIOCore
import NIOPosix

extension Bench {
    struct Failover: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "How long drained keys get nothing when a node is killed.",
            discussion: """
                Starts three nodes as processes and kills one after the other with kill -9, every other time the leader. Each of \
                16 keys has 100 tokens a second and a burst of 100, and is asked for more through a node that lives. The figure \
                is the longest time without a token for any of them.
                """)

        @Option(help: "How many nodes to kill, one after the other. Each takes about six seconds.")
        var kills = 20

        func validate() throws {
            guard (1...1_000).contains(kills) else { throw ValidationError("--kills takes from 1 to 1,000") }
        }

        func run() async throws {
            try await withExitCodes {
                try await BenchProcesses.with { processes in
                    try await BenchFailover(nodes: NodeProcesses(program("millrace"), in: processes)).run(kills: kills)
                }
            }
        }
    }
}

/// `millrace bench failover`: three processes, killed one after the other.
private struct BenchFailover {
    private static let keys = 16
    let nodes: NodeProcesses

    func run(kills: Int) async throws {
        var (ofLeaders, ofOthers): ([Double], [Double]) = ([], [])
        for round in 0..<kills {
            Bench.tell("killing nodes", round: round, of: kills)
            let status = try await nodes.settled()
            let leader = status.leader!
            let isLeader = round.isMultiple(of: 2)
            let victim = isLeader ? leader : (1...3).filter { $0 != leader }[round / 2 % 2]
            let witness = (1...3).first { $0 != victim }!
            let pause = try await pause(killing: victim, asking: witness, round: round)
            if isLeader { ofLeaders.append(pause) } else { ofOthers.append(pause) }
            try nodes.start(victim)
        }
        say("  \(BenchFailover.keys) drained keys, 100 tokens/s each; the longest pause of any of them\n")
        for (name, pauses) in [
            ("the leader is killed", ofLeaders), ("another node is killed", ofOthers), ("all", ofLeaders + ofOthers),
        ] where !pauses.isEmpty {
            let sorted = pauses.sorted()
            let late = sorted[min(sorted.count - 1, sorted.count * 99 / 100)]
            say(
                "  " + name.padding(toLength: 24, withPad: " ", startingAt: 0)
                    + String(
                        format: "median %4.0f ms, p99 %4.0f ms, longest %4.0f ms, %d kills", median(sorted) * 1e3,
                        late * 1e3, sorted.last! * 1e3, sorted.count))
        }
        say("  (target: median 500 ms, p99 900 ms)")
    }

    /// Kills a node while another one is asked for tokens. Returns the longest pause of any key, in seconds.
    private func pause(killing victim: Int, asking witness: Int, round: Int) async throws -> Double {
        var watched: [(channel: any Channel, grants: EventLoopFuture<[NIODeadline]>)] = []
        let loop = MultiThreadedEventLoopGroup.singleton.next()
        for key in 0..<BenchFailover.keys {
            let grants = loop.makePromise(of: [NIODeadline].self)
            let command = respCommand(["CL.THROTTLE", "f\(round)-\(key)", "99", "100", "1"])
            let channel = try await ClientBootstrap(group: loop)
                .channelOption(.tcpOption(.tcp_nodelay), value: 1)
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture {
                        try channel.pipeline.syncOperations.addHandler(GrantWatcher(command, done: grants))
                    }
                }
                .connect(host: "127.0.0.1", port: nodes.respPort(of: witness)).get()
            watched.append((channel, grants.futureResult))
        }
        // The bucket is empty after less than a second.
        try await Task.sleep(for: .milliseconds(1_500))
        let start = NIODeadline.now()
        nodes.processes[victim]?.kill()
        try await Task.sleep(for: .seconds(3))
        let end = NIODeadline.now()
        var longest = TimeAmount.zero
        for (channel, grants) in watched {
            try? await channel.close()
            var last = start
            for grant in try await grants.get() + [end] where grant > start {
                longest = max(longest, grant - last)
                last = grant
            }
        }
        return Double(longest.nanoseconds) / 1e9
    }
}

/// Asks for a token every few milliseconds, and notes when it got one.
private final class GrantWatcher: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private static let interval = TimeAmount.milliseconds(4)
    private let command: [UInt8]
    private let done: EventLoopPromise<[NIODeadline]>
    private var answer: [UInt8] = []
    private var grants: [NIODeadline] = []

    init(_ command: [UInt8], done: EventLoopPromise<[NIODeadline]>) {
        self.command = command
        self.done = done
    }

    func channelActive(context: ChannelHandlerContext) { ask(context) }

    private func ask(_ context: ChannelHandlerContext) {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: command)), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        answer += unwrapInboundIn(data).readableBytesView
        // Five integers after the length, or an error.
        let isError = answer.first == UInt8(ascii: "-")
        guard answer.count(where: { $0 == UInt8(ascii: "\n") }) >= (isError ? 1 : 6) else { return }
        if answer.starts(with: Array("*5\r\n:0".utf8)) { grants.append(.now()) }
        answer.removeAll(keepingCapacity: true)
        context.eventLoop.assumeIsolated().scheduleTask(in: Self.interval) { [self] in
            if context.channel.isActive { ask(context) }
        }
    }

    func channelInactive(context: ChannelHandlerContext) { done.succeed(grants) }
}
