import Raft
import Testing

/// A few nodes, a network that delivers in order, and disks that are instant unless a test slows them down. It is for
/// tests of one scenario. ``Chaos`` is for random ones.
struct Cluster {
    private(set) var ids: [NodeID]
    var nodes: [RaftNode]
    var disks: [SimulatedDisk]
    private(set) var applied: [[Entry]]
    /// The reads that each node could serve, and those that it gave up.
    private(set) var reads: [[ReadID]]
    private(set) var expiredReads: [[ReadID]]
    private(set) var snapshots: [[Snapshot]]
    /// Everything that was delivered, in order.
    private(set) var delivered: [Message] = []
    /// Messages for which this returns true are lost.
    var lose: (Message) -> Bool = { _ in false }
    /// Nodes whose disks do nothing until they leave this set.
    var slowDisks: Set<NodeID> = []
    private var network: [Message] = []
    private let configuration: RaftNode.Configuration
    /// The nodes after these start without members, and wait until they are added.
    private let voters: [NodeID]
    /// The number for the next empty disk, or 0 if disks are not told apart.
    private var newDisk: UInt64
    /// The nodes that have lost a disk.
    private var renewed: Set<NodeID> = []

    /// - Parameters:
    ///   - states: the states on the nodes' disks at the start. Nodes are numbered from 1.
    ///   - spares: how many of the nodes, the last ones, are no members at the start.
    init(
        _ states: [PersistedState], _ configuration: RaftNode.Configuration, spares: Int = 0,
        tellsDisksApart: Bool = false,
        seed: UInt64 = 0
    ) {
        self.configuration = configuration
        let ids = (1...UInt32(states.count)).map { NodeID($0) }
        let voters = Array(ids.dropLast(spares))
        self.ids = ids
        self.voters = voters
        newDisk = tellsDisksApart ? 1000 : 0
        nodes = zip(ids, states).map { id, state in
            RaftNode(
                id: id, voters: voters.contains(id) ? voters : [], configuration: configuration, restored: state,
                newDisk: tellsDisksApart ? 100 + UInt64(id.rawValue) : 0, seed: seed << 32 + UInt64(id.rawValue))
        }
        disks = states.map { SimulatedDisk($0) }
        applied = ids.map { _ in [] }
        reads = ids.map { _ in [] }
        expiredReads = ids.map { _ in [] }
        snapshots = ids.map { _ in [] }
    }

    init(
        size: Int, _ configuration: RaftNode.Configuration = .bare, spares: Int = 0, tellsDisksApart: Bool = false,
        seed: UInt64 = 0
    ) {
        self.init(
            Array(repeating: PersistedState(), count: size + spares), configuration, spares: spares,
            tellsDisksApart: tellsDisksApart, seed: seed)
    }

    subscript(_ id: UInt32) -> RaftNode {
        get { nodes[Int(id) - 1] }
        set { nodes[Int(id) - 1] = newValue }
    }

    /// Delivers and writes until nothing is left to do. Traps if that takes too long.
    mutating func settle() throws {
        for _ in 0..<10_000 {
            for position in nodes.indices { pump(position) }
            if network.isEmpty { return }
            let message = network.removeFirst()
            if lose(message) { continue }
            delivered.append(message)
            try nodes[Int(message.to.rawValue) - 1].step(message)
        }
        throw EndlessTalk()
    }

    /// Delivers a message once more.
    mutating func deliver(_ message: Message) throws {
        network.append(message)
        try settle()
    }

    /// The error for nodes that answer each other forever although no time passes.
    struct EndlessTalk: Error {}

    mutating func tick(_ id: UInt32, _ count: Int = 1) throws {
        for _ in 0..<count {
            self[id].tick()
            try settle()
        }
    }

    mutating func tickAll(_ count: Int) throws {
        for _ in 0..<count {
            for position in nodes.indices { nodes[position].tick() }
            try settle()
        }
    }

    mutating func campaign(_ id: UInt32) throws {
        self[id].campaign()
        try settle()
    }

    mutating func propose(_ id: UInt32, _ payload: [UInt8]) throws -> ProposalOutcome {
        let outcome = self[id].propose(payload)
        try settle()
        return outcome
    }

    mutating func change(_ id: UInt32, voters: [UInt32], learners: [UInt32] = []) throws -> ChangeOutcome {
        let outcome = self[id].change(
            to: Roster(voters: voters.map { NodeID($0) }, learners: learners.map { NodeID($0) }))
        try settle()
        return outcome
    }

    mutating func read(_ id: UInt32) throws -> ReadOutcome {
        let outcome = self[id].read()
        try settle()
        return outcome
    }

    mutating func transferLeadership(from id: UInt32, to target: UInt32? = nil) throws -> Bool {
        let isUnderWay = self[id].transferLeadership(to: target.map { NodeID($0) })
        try settle()
        return isUnderWay
    }

    /// Restarts a node. Of the writes that were under way, only the first `parts` parts are on its disk.
    mutating func restart(_ id: UInt32, parts: Int = 0) {
        let position = Int(id) - 1
        disks[position].crash(parts: parts)
        applied[position] = []
        if newDisk > 0 { newDisk += 1 }
        let disk = disks[position].durable
        let hasLostDisk = renewed.contains(ids[position]) && disk.snapshot == nil && disk.entries.isEmpty
        nodes[position] = RaftNode(
            id: ids[position], voters: voters.contains(ids[position]) && !hasLostDisk ? voters : [],
            configuration: configuration, restored: disk, newDisk: newDisk, seed: 99 + newDisk)
    }

    /// Restarts a node with an empty disk.
    mutating func wipe(_ id: UInt32) { swapDisk(id, for: PersistedState()) }

    mutating func swapDisk(_ id: UInt32, for state: PersistedState) {
        disks[Int(id) - 1] = SimulatedDisk(state)
        renewed.insert(NodeID(id))
        restart(id)
    }

    /// Takes a snapshot of everything that the node has applied.
    mutating func compact(_ id: UInt32, state: [UInt8]) {
        let position = Int(id) - 1
        if let snapshot = nodes[position].compact(through: nodes[position].appliedIndex, state: state) {
            disks[position].save(snapshot)
        }
    }

    mutating func cut(_ links: [(UInt32, UInt32)]) {
        lose = { message in
            links.contains {
                ($0 == message.from.rawValue && $1 == message.to.rawValue)
                    || ($1 == message.from.rawValue && $0 == message.to.rawValue)
            }
        }
    }

    mutating func isolate(_ id: UInt32) {
        lose = { $0.from.rawValue == id || $0.to.rawValue == id }
    }

    mutating func heal() { lose = { _ in false } }

    mutating func forgetDelivered() { delivered = [] }

    private mutating func pump(_ position: Int) {
        while true {
            if let ready = nodes[position].takeReady() {
                network += ready.messages
                if let write = ready.write { disks[position].enqueue(write) }
                if let snapshot = ready.snapshot { snapshots[position].append(snapshot) }
                applied[position] += ready.committed
                reads[position] += ready.reads
                expiredReads[position] += ready.expiredReads
            } else if !slowDisks.contains(ids[position]), !disks[position].pending.isEmpty {
                let write = disks[position].completeFirst()
                network += write.messagesAfterSync
                nodes[position].written(write.number)
            } else {
                return
            }
        }
    }
}

extension RaftNode.Configuration {
    /// A configuration with only the rules of the paper's figure 2.
    static var bare: Self { Self(usesPreVote: false, checksQuorum: false) }
}

extension RaftNode {
    /// The terms of the entries it holds.
    var terms: [Term] { entries(from: 1).map(\.term) }

    /// Delivers a message that must not be refused.
    mutating func hear(_ from: UInt32, _ term: Term, _ body: Message.Body) throws {
        try step(Message(from: NodeID(from), to: id, term: term, body: body))
    }

    /// The next `Ready`. There must be one.
    mutating func nextReady() throws -> Ready {
        let ready = takeReady()
        return try #require(ready)
    }

    /// The next write. There must be one.
    mutating func nextWrite() throws -> Write { try #require(try nextReady().write) }

    /// Takes all outputs, and completes all writes at once.
    mutating func drain() -> [Message] {
        var messages: [Message] = []
        while let ready = takeReady() {
            messages += ready.messages
            if let write = ready.write {
                messages += write.messagesAfterSync
                written(write.number)
            }
        }
        return messages
    }

    /// Makes the node leader of a new term with the votes of `voters`. Its messages until then are lost.
    mutating func win(votesOf voters: UInt32...) throws {
        campaign()
        _ = drain()
        for voter in voters {
            try hear(voter, term, .voteResponse(granted: true))
        }
    }
}

extension PersistedState {
    /// A log given by its entries' terms.
    static func log(_ terms: [Term], term: Term? = nil, vote: UInt32? = nil, commit: LogIndex = 0) -> PersistedState {
        PersistedState(
            hardState: HardState(term: term ?? terms.last ?? 0, vote: vote.map { NodeID($0) }, commit: commit),
            entries: log(terms))
    }

    static func log(_ terms: [Term]) -> [Entry] {
        terms.enumerated().map { Entry(index: UInt64($0) + 1, term: $1, payload: [UInt8($0 & 255), UInt8($1 & 255)]) }
    }
}

extension Message {
    var isRejection: Bool {
        if case .appendRejection = body { true } else { false }
    }

    var isVoteRequest: Bool {
        switch body {
        case .vote, .preVote: true
        default: false
        }
    }

    /// The previous index of an append.
    var previousIndex: LogIndex? {
        if case .append(let previousIndex, _, _, _) = body { previousIndex } else { nil }
    }

    var entries: [Entry] {
        if case .append(_, _, _, let entries) = body { entries } else { [] }
    }
}
