import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import Raft

/// Three runtimes in one thread. Their messages are encoded and decoded, but take no time, nor do their disks.
final class BenchNodes {
    private final class Node {
        var runtime: NodeRuntime<SharedAllowances>
        var outputs = Outputs()
        var directory: RuleDirectory?
        var requests: [PendingRequest] = []
        var inbox: [(bytes: [UInt8], from: NodeID)] = []
        var hasNews: Bool = false

        init(_ configuration: NodeConfiguration) throws {
            let store = SharedAllowances(capacity: 65_536, clock: { ClockTime(ns: 0) })
            runtime = try NodeRuntime(configuration, restored: PersistedState(), store: store, now: ClockTime(ns: 0))
        }
    }

    private let nodes: [Node]
    private var now = ClockTime(ns: 0)
    private var nextTick = ClockTime(ns: 0)
    /// The calls that were made.
    private(set) var calls: Int = 0
    /// The calls that were answered, and how many of them have passed.
    private(set) var answers: (all: Int, allowed: Int) = (0, 0)

    private static let tick: Int64 = NodeConfiguration.Timing().tick
    /// 2027-01-15, so that no month ends during a run.
    private static let start: Int64 = 1_799_971_200_000_000_000

    /// Forms a cluster with these rules.
    init(rules: [Rule]) throws {
        let ids: [NodeID] = [NodeID(1), NodeID(2), NodeID(3)]
        nodes = try ids.map { id in
            var configuration = NodeConfiguration(
                node: id, address: Address(host: "node", port: Int(id.rawValue)), incarnation: UInt64(id.rawValue),
                seed: UInt64(id.rawValue) << 8,
                genesis: Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters()))
            (configuration.founders, configuration.keyMemory) = (ids, 4 << 30)
            return try Node(configuration)
        }
        try wait(5_000_000_000)
        _ = nodes[0].runtime.change(rules: rules.map { .put($0) })
        try wait(2_000_000_000)
    }

    func change(_ request: KeyRequest) throws {
        nodes[0].runtime.submit(request, number: 0, by: .unknown, now: now)
        try wait(2 * BenchNodes.tick)
    }

    /// Reads the journal at one node and acknowledges it, like a reader. Returns the number of lines.
    func readJournal() -> Int {
        guard case .page(let page) = nodes[0].runtime.journal(after: nil, top: JournalPage.maximumTop) else { return 0 }
        nodes[0].runtime.acknowledgeJournal(through: page.next, number: 0, now: now)
        nodes[0].hasNews = true
        return page.count
    }

    /// Makes a call at one of the nodes, as the Redis port does. The runtime gets it with the next ``wait(_:)``.
    func call(at index: Int, _ make: (RuleDirectory) -> Call) {
        let node: Node = nodes[index % nodes.count]
        calls += 1
        switch node.runtime.store.submit(make(node.directory!), drift: node.directory!.drift, now: now) {
        case .answered(let answer): count(answer.decision)
        case .pending(var request):
            request.bucket.isBrief = true
            node.requests.append(request)
        }
    }

    /// Lets the nodes do all their work, and then so many nanoseconds pass.
    func wait(_ time: Int64) throws {
        for node in nodes where !node.requests.isEmpty {
            node.runtime.submit(node.requests, sink: 0, now: now)
            node.requests.removeAll(keepingCapacity: true)
            node.hasNews = true
        }
        try settle()
        let end: ClockTime = now + time
        while nextTick <= end {
            (now, nextTick) = (nextTick, nextTick + BenchNodes.tick)
            for node in nodes {
                node.runtime.setWallClock(BenchNodes.start + now.ns, now: now)
                node.runtime.tick(now: now)
                node.hasNews = true
            }
            try settle()
        }
        now = end
    }

    private func settle() throws {
        while nodes.contains(where: \.hasNews) {
            for node in nodes where node.hasNews {
                for (bytes, peer) in node.inbox.takeAll() {
                    try node.runtime.receive(PeerCodec.decode(bytes[...]), from: peer, now: now)
                }
                node.runtime.finish(now: now, into: &node.outputs)
                carryOutOutputs(of: node)
            }
        }
    }

    private func carryOutOutputs(of node: Node) {
        node.hasNews = !node.outputs.writes.isEmpty || node.outputs.hasImage
        if let directory = node.outputs.directory {
            node.directory = directory
            node.runtime.store.setDirectory(directory)
        }
        for i in node.outputs.decided.indices { count(node.outputs.decided[i].decision) }
        for next in node.outputs.messages {
            let peer: Node = nodes[Int(next.to.rawValue) - 1]
            peer.inbox.append((PeerCodec.encode(next.message), node.runtime.configuration.node))
            peer.hasNews = true
        }
        if let write = node.outputs.writes.last { node.runtime.written(write.number, now: now) }
        if node.outputs.hasImage, let image = node.outputs.image.take() { node.runtime.encoded(EncodedImage(image)) }
    }

    private func count(_ decision: Decision) {
        answers = (answers.all + 1, answers.allowed + (decision.isAllowed ? 1 : 0))
    }
}
