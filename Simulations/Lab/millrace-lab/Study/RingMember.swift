import MillraceRingElection
import NIOCore
import NIOPosix

/// One member of a ring of sockets. Its task passes arriving messages to a value of `RingElection`, and sends the
/// messages that it returns.
struct RingMember: Sendable {
    enum Event: Sendable {
        /// Open the connection to the next member, so that the election does not wait for it.
        case connect
        case start
        case frame(RingFrame)
        case tick
    }

    /// What a member knows at the end.
    struct Tally: Sendable {
        var place: Int
        var sent = 0
        var received = 0
        /// Whether it has heard from the member before it.
        var heardPredecessor = false
        var leader: UInt64?
        /// The places of the members that it skipped at the end.
        var suspects: [Int] = []
    }

    /// The maximum number of events that wait at a member. The largest ring never has that many.
    static let maximumEvents = 65_536
    /// The time between two ticks of a ring that repairs itself.
    static let tick = Duration.milliseconds(10)

    /// The algorithm of a member.
    enum Elector: Sendable {
        case plain(LCR)
        case repaired(RepairedRing)
        case silent

        var leader: UInt64? {
            switch self {
            case .plain(let lcr): lcr.leader
            case .repaired(let ring): ring.leader
            case .silent: nil
            }
        }
    }

    let place: Int
    let ports: [Int]
    let group: MultiThreadedEventLoopGroup
    let inbox: AsyncStream<Event>
    /// Called when the connection to the next member is open or has failed.
    let isConnected: @Sendable () -> Void
    /// Called whenever this member's view of the leader changes.
    let tell: @Sendable (Int, UInt64?) -> Void

    /// Takes part until the inbox ends.
    func run(_ start: Elector) async -> Tally {
        var elector = start
        var tally = Tally(place: place)
        var connections: [Int: any Channel] = [:]
        // A neighbour's message may arrive before the start. Keep it until then. Otherwise the number of messages would
        // depend on timing.
        var early: [Event]? = []
        for await event in inbox {
            switch event {
            case .connect:
                _ = await connection(to: (place + 1) % ports.count, &connections)
                isConnected()
            case .start:
                let waiting = early ?? []
                early = nil
                for event in [event] + waiting { await carryOut(event, &elector, &tally, &connections) }
            case .frame, .tick:
                if early != nil {
                    early!.append(event)
                } else {
                    await carryOut(event, &elector, &tally, &connections)
                }
            }
        }
        for channel in connections.values { try? await channel.close() }
        if case .repaired(let ring) = elector { tally.suspects = ring.suspects.indices.filter { ring.suspects[$0] } }
        return tally
    }

    private func carryOut(
        _ event: Event, _ elector: inout Elector, _ tally: inout Tally, _ connections: inout [Int: any Channel]
    ) async {
        if case .frame(let frame) = event {
            tally.received += 1
            if frame.from == (place + ports.count - 1) % ports.count { tally.heardPredecessor = true }
        }
        for (target, frame) in handle(event, &elector) {
            tally.sent += 1
            guard let channel = await connection(to: target, &connections) else { continue }
            var buffer = channel.allocator.buffer(capacity: RingFrame.bytes)
            frame.encode(into: &buffer)
            channel.writeAndFlush(buffer, promise: nil)
        }
        if elector.leader != tally.leader {
            tally.leader = elector.leader
            tell(place, elector.leader)
        }
    }

    /// The connection to another member. It is opened when it is first needed. Nil if that fails; then the message is
    /// lost.
    private func connection(to target: Int, _ connections: inout [Int: any Channel]) async -> (any Channel)? {
        if let known = connections[target], known.isActive { return known }
        let bootstrap = ClientBootstrap(group: group).channelOption(.tcpOption(.tcp_nodelay), value: 1)
        let made = try? await bootstrap.connect(host: "127.0.0.1", port: ports[target]).get()
        connections[target] = made
        return made
    }

    private func handle(_ event: Event, _ elector: inout Elector) -> [(to: Int, frame: RingFrame)] {
        switch elector {
        case .silent: return []
        case .plain(var lcr):
            defer { elector = .plain(lcr) }
            let sendings: [Sending<LCR.Message>]
            switch event {
            case .start: sendings = lcr.start()
            case .frame(let frame) where frame.kind == .token:
                sendings = lcr.receive(.token(frame.uid), travelling: .clockwise)
            case .frame(let frame) where frame.kind == .stop:
                sendings = lcr.receive(.stop(leader: frame.uid), travelling: .clockwise)
            case .frame, .tick, .connect: sendings = []
            }
            return sendings.map { sending in
                let frame =
                    switch sending.message {
                    case .token(let uid): RingFrame(kind: .token, from: place, uid: uid)
                    case .stop(let uid): RingFrame(kind: .stop, from: place, uid: uid)
                    }
                return ((place + 1) % ports.count, frame)
            }
        case .repaired(var ring):
            switch event {
            case .start: ring.start()
            case .tick: ring.tick()
            case .connect: break
            case .frame(let frame):
                if let content = frame.content {
                    ring.receive(RepairedRing.Message(from: frame.from, to: place, content: content))
                }
            }
            let messages = ring.takeMessages()
            elector = .repaired(ring)
            return messages.map { ($0.to, RingFrame($0)) }
        }
    }
}

extension RingFrame {
    init(_ message: RepairedRing.Message) {
        self =
            switch message.content {
            case .carry(let number, .token(let uid)):
                RingFrame(kind: .carriedToken, from: message.from, number: number, uid: uid)
            case .carry(let number, .stop(let uid)):
                RingFrame(kind: .carriedStop, from: message.from, number: number, uid: uid)
            case .receipt(let number): RingFrame(kind: .receipt, from: message.from, number: number)
            case .question: RingFrame(kind: .question, from: message.from)
            case .here: RingFrame(kind: .here, from: message.from)
            }
    }

    /// The message as one of a ring that repairs itself; nil if it belongs to a plain ring.
    var content: RepairedRing.Message.Content? {
        switch kind {
        case .token, .stop: nil
        case .carriedToken: .carry(number: number, .token(uid))
        case .carriedStop: .carry(number: number, .stop(leader: uid))
        case .receipt: .receipt(number: number)
        case .question: .question
        case .here: .here
        }
    }
}
