// A replicated key-value store: three processes that lose no acknowledged write, whichever of them is killed.
//
//     swift run replicated-store 1 /tmp/store-1 7001 7002 7003     # and nodes 2 and 3 in two other terminals
//     echo "set color green" | nc -u -w 1 127.0.0.1 7001           # answers: color = green
//     echo "get color" | nc -u -w 1 127.0.0.1 7002                 # answers: color = green
//
// A node has one UDP port, for the other nodes and for clients. Raft does not mind lost messages, and a client that
// gets no answer asks again, on any node. An answer means that a majority of the disks have the command.

import Foundation
import NIOCore
import NIOPosix
import Raft
import WriteAheadLog

@main
enum ReplicatedStore {
    static func main() throws {
        let arguments = CommandLine.arguments.dropFirst()
        let ports = arguments.dropFirst(2).compactMap { Int($0) }
        guard let id = arguments.first.flatMap({ Int($0) }), ports.indices.contains(id - 1) else {
            print("usage: replicated-store ID FOLDER PORT-OF-NODE-1 PORT-OF-NODE-2 ...")
            exit(64)
        }
        let peers = try ports.map { try SocketAddress(ipAddress: "127.0.0.1", port: $0) }
        let (log, restored) = try WriteAheadLog.open(
            directory: Array(arguments)[1], identity: DataIdentity(node: UInt32(id), cluster: "store"),
            options: LogOptions(segmentBytes: 1 << 20)
        ) { print($0) }
        let server = DatagramBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 65_536))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let node = StoreNode(id: id, peers: peers, log: log, restored: restored, channel: channel)
                    try channel.pipeline.syncOperations.addHandler(node)
                }
            }
        try server.bind(to: peers[id - 1]).flatMap(\.closeFuture).wait()
    }
}

/// One node. All of it runs on the event loop of its channel.
final class StoreNode: ChannelInboundHandler {
    typealias InboundIn = AddressedEnvelope<ByteBuffer>

    private var raft: RaftNode
    private let log: WriteAheadLog
    private let peers: [SocketAddress]
    private let channel: any Channel
    private var values: [String: String] = [:]
    /// Messages that must not leave before their write is durable.
    private var held: [(write: UInt64, messages: [Message])] = []
    /// Who waits for which command.
    private var clients: [String: SocketAddress] = [:]

    init(id: Int, peers: [SocketAddress], log: WriteAheadLog, restored: PersistedState, channel: any Channel) {
        // Every message has to fit into a datagram, as JSON.
        var configuration = RaftNode.Configuration()
        configuration.maximumBytesPerAppend = 8 << 10
        configuration.maximumProposalBytes = 4 << 10
        configuration.maximumSnapshotChunk = 8 << 10
        // With `newDisk`, the others notice if this node has lost its folder, and do not count on it until it has
        // caught up.
        raft = RaftNode(
            id: NodeID(UInt32(id)), voters: peers.indices.map { NodeID(UInt32($0 + 1)) }, configuration: configuration,
            restored: restored, newDisk: .random(in: 1 ... .max), seed: .random(in: 0 ... .max))
        self.log = log
        self.peers = peers
        self.channel = channel
        if let snapshot = restored.snapshot { adopt(snapshot) }
    }

    // MARK: Events: tell Raft, then do what it asks for

    func channelActive(context: ChannelHandlerContext) {
        let loop = context.eventLoop
        let node = NIOLoopBound(self, eventLoop: loop)
        log.start(
            onDurable: { number in loop.execute { node.value.written(number) } },
            onFatal: { error in
                // Nothing can be promised any more. Raft's promises hold if the process ends here.
                print(error)
                exit(74)
            })
        loop.scheduleRepeatedTask(initialDelay: .zero, delay: .milliseconds(20)) { _ in node.value.tick() }
    }

    private func tick() {
        raft.tick()
        act()
    }

    private func written(_ number: UInt64) {
        raft.written(number)
        while let first = held.first, first.write <= number {
            send(first.messages)
            held.removeFirst()
        }
        act()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let datagram = unwrapInboundIn(data)
        let bytes = Data(datagram.data.readableBytesView)
        if let message = try? JSONDecoder().decode(Message.self, from: bytes) {
            do { try raft.step(message) } catch { print("refused a message from \(datagram.remoteAddress): \(error)") }
        } else {
            propose(String(decoding: bytes, as: UTF8.self), for: datagram.remoteAddress)
        }
        act()
    }

    private func act() {
        while let ready = raft.takeReady() {
            send(ready.messages)
            if let write = ready.write {
                held.append((write.number, write.messagesAfterSync))
                do { try log.submit(LogBatch(write)) } catch { fatalError("\(error)") }
            }
            if let snapshot = ready.snapshot { adopt(snapshot) }
            for entry in ready.committed where entry.kind == .command { apply(entry.payload) }
        }
        guard raft.appliedIndex >= raft.snapshotIndex + 1000, let state = try? JSONEncoder().encode(values) else {
            return
        }
        if let snapshot = raft.compact(through: raft.appliedIndex, state: Array(state)) { log.saveSnapshot(snapshot) }
    }

    // MARK: The state machine

    /// Reads go through the log as well, so they see every write that was acknowledged before them.
    private func propose(_ command: String, for client: SocketAddress) {
        let words = command.split(whereSeparator: \.isWhitespace)
        guard words.first == "set" && words.count == 3 || words.first == "get" && words.count == 2 else {
            return send(Data("say 'set KEY VALUE' or 'get KEY'\n".utf8), to: client)
        }
        // Commands can get lost on the way to the leader. Then the client asks again, so old ones may be forgotten.
        if clients.count >= 1000 { clients = [:] }
        let id = UUID().uuidString
        clients[id] = client
        _ = raft.propose(Array("\(id) \(command)".utf8))
    }

    private func apply(_ payload: [UInt8]) {
        let words = String(decoding: payload, as: UTF8.self).split(whereSeparator: \.isWhitespace).map(String.init)
        if words[1] == "set" { values[words[2]] = words[3] }
        guard let client = clients.removeValue(forKey: words[0]) else { return }
        send(Data("\(words[2]) = \(values[words[2]] ?? "nothing")\n".utf8), to: client)
    }

    private func adopt(_ snapshot: Snapshot) {
        do { values = try JSONDecoder().decode([String: String].self, from: Data(snapshot.data)) } catch {
            fatalError("the snapshot at entry \(snapshot.index) cannot be read: \(error)")
        }
    }

    // MARK: The network

    private func send(_ messages: [Message]) {
        for message in messages {
            // Raft also answers nodes that are no members, and this program has no address for those.
            let place = Int(message.to.rawValue) - 1
            guard peers.indices.contains(place), let bytes = try? JSONEncoder().encode(message) else { continue }
            send(bytes, to: peers[place])
        }
    }

    private func send(_ bytes: Data, to address: SocketAddress) {
        channel.writeAndFlush(AddressedEnvelope(remoteAddress: address, data: ByteBuffer(bytes: bytes)), promise: nil)
    }
}
