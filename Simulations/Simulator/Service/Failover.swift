/// The attempts of one call over HTTP. It tries the nodes in rounds, with a growing pause after each round.
final class Failover<Answer> {
    /// What a node has made of an attempt.
    enum Reply {
        case verdict(Answer, isIsolated: Bool)
        /// A 503. The attempt may have counted.
        case undecided
        /// The node has turned the attempt away, and nothing has counted.
        case overloaded
        /// The same for lack of memory, which no other node has either.
        case full
    }

    /// What a node does with an attempt that may still wait so long for its turn.
    typealias Handler = (SimulatedCluster.Caller, _ wait: Int64, _ reply: @escaping (Reply) -> Void) -> Void

    private unowned let cluster: SimulatedCluster
    private let nodes: KnownNodes
    private let needsLog: Bool
    private let handler: Handler
    private let done: (Verdict<Answer>?, _ isInDoubt: Bool) -> Void
    private let waitEnds: Int64
    private let deadline: Int64
    /// The time of one attempt, beyond its wait.
    private let patience: Int64
    private var untried: [Int] = []
    private var pause: Int64 = HTTPClient.firstPause
    /// Whether an attempt without a verdict may have counted.
    private var isInDoubt: Bool = false

    /// The call may `wait` for its turn, and is repeated for `timeout` beyond that.
    init(
        _ cluster: SimulatedCluster, _ nodes: KnownNodes, needsLog: Bool, wait: Int64, timeout: Int64,
        handler: @escaping Handler, done: @escaping (Verdict<Answer>?, _ isInDoubt: Bool) -> Void
    ) {
        (self.cluster, self.nodes, self.needsLog, self.handler, self.done) = (cluster, nodes, needsLog, handler, done)
        (waitEnds, deadline) = (cluster.time + wait, cluster.time + wait + timeout)
        patience = min(timeout / 3, HTTPClient.attemptTimeout)
    }

    func beginRound() {
        untried = nodes.beginRound()
        attempt()
    }

    private func attempt() {
        let sent: Int64 = cluster.time
        guard sent < deadline else { return done(nil, isInDoubt) }
        let (node, wait) = (nodes.choose(among: untried, needsLog: needsLog), max(0, waitEnds - sent))
        // An attempt that waits for its turn is no sign of a stalled node.
        if wait == 0 { nodes.beginAttempt(at: node) }
        let exchange = HTTPExchange<Reply>(with: node, cluster) { [self] outcome in
            if wait == 0 { nodes.endAttempt(at: node) }
            judge(outcome, of: node, sent: sent)
        }
        exchange.send(timeout: min(wait + patience, deadline - sent), whileStarting: .undecided) { [handler] in
            handler($0, wait, $1)
        }
    }

    private func judge(_ outcome: HTTPExchange<Reply>.Outcome, of node: Int, sent: Int64) {
        switch outcome {
        case .answered(.verdict(let answer, let isIsolated), let isFromLeader):
            nodes.noteVerdict(of: node, isIsolated: isIsolated, isFromLeader: isFromLeader)
            return done(Verdict(answer: answer, sent: sent, node: node), isInDoubt)
        case .answered(.full, _): return done(nil, isInDoubt)
        case .answered(.overloaded, _): return rest()
        case .answered(.undecided, _):
            nodes.note(.undecided, of: node)
            isInDoubt = true
        case .lost:
            nodes.note(.silent, of: node)
            isInDoubt = true
        case .refused: nodes.note(.silent, of: node)
        }
        untried.removeAll { $0 == node }
        if untried.isEmpty { rest() } else { attempt() }
    }

    private func rest() {
        let time: Int64 = min(cluster.draws.within(pause / 2...pause, .callers), max(0, deadline - cluster.time))
        pause = min(2 * pause, HTTPClient.longestPause)
        cluster.after(time) { [self] _ in beginRound() }
    }
}
