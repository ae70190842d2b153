import MillraceNodeRuntime
import Raft

/// One request to a node over HTTP. The caller's network reaches every machine, also in a partition.
final class HTTPExchange<Answer> {
    enum Outcome {
        case answered(Answer, isFromLeader: Bool)
        /// Nothing listens at the node's port, so the request has never left.
        case refused
        /// The connection was reset, or the time is up. The request may have counted.
        case lost
    }

    /// What a node does with the request. It answers once, through the second argument.
    typealias Handler = (SimulatedCluster.Caller, @escaping (Answer) -> Void) -> Void

    private unowned let cluster: SimulatedCluster
    private let node: Int
    /// Nil once it has been called.
    private var done: ((Outcome) -> Void)?

    init(with node: Int, _ cluster: SimulatedCluster, done: @escaping (Outcome) -> Void) {
        (self.cluster, self.node, self.done) = (cluster, node, done)
    }

    /// A node that does not know the rules yet answers `whileStarting`.
    func send(timeout: Int64, whileStarting: Answer, _ handler: @escaping Handler) {
        cluster.after(timeout) { [self] _ in end(.lost) }
        cluster.after(travelTime()) { [self] cluster in
            guard let process = cluster.nodes[node].process else {
                return cluster.nodes[node].isSilent ? () : report(.refused)
            }
            let connection: UInt64 = process.connections.open { [self] in report(.lost) }
            serve(in: process, handler, whileStarting: whileStarting) { [self, weak process] answer in
                guard let process, self.cluster.nodes[node].process === process else { return }
                process.connections.close(connection)
                report(.answered(answer, isFromLeader: process.vitals.role == .leader))
            }
        }
    }

    /// A paused node reads the request when it wakes up, even if its caller has gone by then.
    private func serve(
        in process: SimulatedNode.Process, _ handler: @escaping Handler, whileStarting: Answer,
        reply: @escaping (Answer) -> Void
    ) {
        guard cluster.nodes[node].process === process else { return }
        if let caller = cluster.caller(at: node) { return handler(caller, reply) }
        let pause: Int64 = cluster.nodes[node].pausedUntil - cluster.time
        guard pause > 0 else { return reply(whileStarting) }
        cluster.after(pause) { [self] _ in serve(in: process, handler, whileStarting: whileStarting, reply: reply) }
    }

    private func report(_ outcome: Outcome) {
        cluster.after(travelTime() + cluster.nodes[node].stall) { [self] _ in end(outcome) }
    }

    private func end(_ outcome: Outcome) { done.take()?(outcome) }

    private func travelTime() -> Int64 {
        cluster.draws.within(cluster.options.delay, .callers, 1 + node) + cluster.nodes[node].extraDelay
    }
}
