import HTTPTypes
import MillraceLimiterCore
import MillraceRESPFrontend
import MillraceSimulator
import NIOCore

@testable import MillraceHTTPFrontend

/// The front ends of one node of a simulated cluster. What clients send goes in as bytes, and the node decides.
///
/// They have no allowances of their own, so the node sees each request.
final class SimulatedFrontends {
    /// Who waits for a decision.
    private enum Asker {
        case command(connection: UInt32, place: UInt32)
        case body(DecisionAnswer)
    }

    private let cluster: SimulatedCluster
    private let node: Int
    private let process: SimulatedNode.Process
    private let path = SharedAllowances(capacity: 8, shards: 1) { ClockTime(ns: 0) }
    private let acquirer: Acquirer
    private var directory: RuleDirectory?
    private var session: Session
    private var connection: UInt32 = 1
    private var unread: [UInt8] = []
    private var waiting: [(number: UInt64, asker: Asker)] = []
    /// Replies that are due later.
    private var delayed: [(time: Int64, connection: UInt32, place: UInt32)] = []
    /// What the current connection has received.
    private(set) var replies = ""

    private static let head = HTTPRequest(
        method: .post, scheme: "http", authority: "node", path: "/v1/acquire",
        headerFields: [.accept: "application/problem+json"])

    /// The node must be running.
    init(_ cluster: SimulatedCluster, node: Int) {
        self.cluster = cluster
        self.node = node
        process = cluster.nodes[node].process!
        acquirer = Acquirer(
            path: path, handler: Nobody(), pending: PendingDecisions(), turn: .real, hasLegacyHeaders: true)
        session = Self.session(on: path, 1)
    }

    /// Whether the process that they belong to is still running.
    var isAlive: Bool { cluster.nodes[node].process === process }

    private static func session(on path: SharedAllowances, _ number: UInt32) -> Session {
        var options = RESPServer.Options()
        options.maximumWaiting = 64
        return Session(
            number: number, clientID: Int(number), peer: "127.0.0.1:1", options: options, path: path,
            totals: SharedCounts())
    }

    /// Hands Redis commands to the node.
    func send(_ bytes: [UInt8]) {
        learnRules()
        if session.isEnding { reconnect() }
        unread += bytes
        let offered = unread
        unread.removeFirst(offered.withUnsafeBytes { session.consume($0) })
        if let commands = session.takePlainCommands() {
            cluster.execute(commands, at: node) { [weak self, connection] answer in
                if self?.connection == connection { self?.session.answered(answer) }
            }
        }
        let requests = session.requests
        session.requests = []
        for request in requests {
            guard let number = cluster.request(node, request) else { continue }
            let place = UInt32(truncatingIfNeeded: request.number)
            waiting.append((number, .command(connection: connection, place: place)))
        }
        collectReplies()
    }

    /// Hands the body of an HTTP request to the node.
    func post(_ bytes: [UInt8]) {
        learnRules()
        guard let step = try? acquirer.step(ByteBuffer(bytes: bytes)) else { return }
        switch step {
        case .decided(let decision, let answer): _ = answer.response(decision, to: Self.head)
        case .undecided(let request, let answer):
            if let number = cluster.request(node, request) { waiting.append((number, .body(answer))) }
        case .permits(let call): cluster.gather(node: node, call.parts.map(Self.demand), .spend)
        }
    }

    /// Hands the body of a reservation to the node, and later that of its commit.
    func reserve(_ bytes: [UInt8], commit: [UInt8]) {
        learnRules()
        guard let (call, _, _) = try? Reserver(acquirer: acquirer).resolve(ByteBuffer(bytes: bytes)) else { return }
        // A caller whose commit is refused cancels. The simulated caller commits one number for all permits.
        let actual: ActualCosts = (try? AcquireScanner.scanActual(commit.span).costs) ?? .all(0)
        cluster.gather(node: node, call.parts.map(Self.demand), .reserve(actual: actual[0], after: 50_000_000))
    }

    /// Hands the body of a charge to the node.
    func charge(_ bytes: [UInt8]) {
        learnRules()
        guard let call = try? Charger(acquirer: acquirer).resolve(ByteBuffer(bytes: bytes)) else { return }
        for part in call.parts where part.permit.cost > 0 && !part.permit.bucket.rejects(charge: part.permit.cost) {
            let (rule, key, cost) = Self.demand(part)
            cluster.charge(node: node, rule: rule, key: key, cost: cost)
        }
    }

    private static func demand(_ part: ResolvedCall.Part) -> (rule: String, key: String, cost: Int64) {
        (part.answer.rule, String(decoding: part.permit.key, as: UTF8.self), part.permit.cost)
    }

    /// Gives the decisions that were made meanwhile to those who wait for them, and returns their number.
    func settle() -> Int {
        let open = waiting
        waiting = []
        // Replies leave, so there may be room for more commands.
        defer { send([]) }
        for (number, asker) in open {
            guard let decision = cluster.decisions[number] else {
                waiting.append((number, asker))
                continue
            }
            switch asker {
            case .body(let answer):
                _ = answer.response(decision.atItsTurn, to: Self.head)
            case .command(let connection, let place):
                guard connection == self.connection else { continue }
                let wait = session.decided(place, decision)
                if wait > 0 { delayed.append((cluster.time + min(wait, 1 << 60), connection, place)) }
            }
        }
        for reply in delayed where reply.time <= cluster.time && reply.connection == connection {
            session.due(reply.place)
        }
        delayed.removeAll { $0.time <= cluster.time || $0.connection != connection }
        return open.count - waiting.count
    }

    /// Closes the connection of the Redis client and opens another one.
    func reconnect() {
        connection += 1
        session = Self.session(on: path, connection)
        (unread, replies) = ([], "")
    }

    private func collectReplies() {
        session.writeReplies()
        replies += session.output.withBytes { String(decoding: $0, as: UTF8.self) }
        session.output.removeAll()
    }

    private func learnRules() {
        guard let new = process.directory, new !== directory else { return }
        directory = new
        path.setDirectory(new)
    }
}

/// Stands where a server has the node's event loop. Here, the simulated cluster gets the requests.
private final class Nobody: PendingRequestHandler {
    func submit(_ requests: [PendingRequest], to sink: any DecisionSink) {
        preconditionFailure("a request has not gone to the simulated cluster")
    }
}
