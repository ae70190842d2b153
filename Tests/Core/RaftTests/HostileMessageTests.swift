import MillraceBasics
import Raft
import TestSupport
import Testing

/// A network that changes messages. No node may trap, and the cluster must be able to elect a leader afterwards.
///
/// These tests do not check safety, because nodes believe forged votes and acknowledgements.
struct HostileMessageTests {
    @Test("Extreme values in any field of a message neither crash a node nor prevent later elections")
    func extremeValues() {
        var refused = 0
        var accepted = 0
        for seed in 1...40 as ClosedRange<UInt64> {
            var network = HostileNetwork(seed: seed)
            for _ in 0..<1500 { network.misbehave() }
            refused += network.refused
            accepted += network.accepted
            let isElected = network.electsLeader()
            #expect(isElected, "seed \(seed): \(network.nodes.map(\.status))")
        }
        // Both must happen often. Otherwise the test proves nothing.
        #expect(refused > 1000)
        #expect(accepted > 1000)
    }

    /// Forged answers can make nodes members that do not exist, so there may be no leader afterwards.
    @Test("Extreme values crash no node while members change, either")
    func changingMembers() {
        for seed in 1...40 as ClosedRange<UInt64> {
            var network = HostileNetwork(seed: seed, changesMembers: true)
            for _ in 0..<1500 { network.misbehave() }
        }
    }
}

/// Three nodes, their disks, and messages of which some are changed on the way.
private struct HostileNetwork {
    private(set) var nodes: [RaftNode]
    private var disks: [SimulatedDisk]
    private var messages: [Message] = []
    private var random: SplitMix64
    private let configuration: RaftNode.Configuration
    private let changesMembers: Bool
    private static let voters = (1...3).map { NodeID($0) }
    /// How many changed messages were refused, and how many were not.
    private(set) var refused = 0
    private(set) var accepted = 0

    init(seed: UInt64, changesMembers: Bool = false) {
        random = SplitMix64(seed: seed)
        self.changesMembers = changesMembers
        let isBare = random.chance(percent: 50)
        var configuration = RaftNode.Configuration(usesPreVote: !isBare, checksQuorum: !isBare)
        configuration.maximumBytesPerAppend = 100
        configuration.maximumInflightAppends = 3
        configuration.maximumSnapshotChunk = 16
        configuration.maximumSnapshotBytes = 64
        configuration.maximumRetainedBytes = 70
        self.configuration = configuration
        nodes = Self.voters.map { id in
            RaftNode(
                id: id, voters: Self.voters, configuration: configuration,
                newDisk: changesMembers ? UInt64(id.rawValue) : 0, seed: seed)
        }
        disks = Self.voters.map { _ in SimulatedDisk() }
    }

    mutating func misbehave() {
        let position = random.below(3)
        switch random.below(100) {
        case ..<60: deliver(changing: 30)
        case ..<75: nodes[position].tick()
        case ..<83: _ = nodes[position].propose([1, 2, 3])
        case ..<85: _ = nodes[position].read()
        case ..<88: compact(position)
        case ..<90: nodes[position].transferLeadership()
        case ..<91: for _ in 0..<20 { nodes[position].tick() }
        case ..<92: restart(position)
        case ..<94: if changesMembers { changeMembers(of: position) }
        default: break
        }
        pump(position)
    }

    /// Whether the three nodes elect a leader once messages are no longer changed.
    mutating func electsLeader() -> Bool {
        messages = []
        for position in nodes.indices { restart(position) }
        for _ in 0..<2000 {
            for position in nodes.indices {
                nodes[position].tick()
                pump(position)
            }
            while !messages.isEmpty { deliver(changing: 0) }
            if nodes.contains(where: { $0.role == .leader }) { return true }
        }
        return false
    }

    private mutating func deliver(changing percent: Int) {
        guard !messages.isEmpty else { return }
        var message = messages.remove(at: random.chance(percent: 90) ? 0 : random.below(messages.count))
        let isChanged = random.chance(percent: percent)
        if isChanged { random.change(&message) }
        let position = Int(message.to.rawValue) - 1
        // Nodes answer strangers, too, since they may be new members.
        guard nodes.indices.contains(position) else { return }
        do {
            try nodes[position].step(message)
            if isChanged { accepted += 1 }
        } catch {
            if isChanged { refused += 1 }
        }
        pump(position)
    }

    private mutating func changeMembers(of position: Int) {
        let nodes = (1...5).map { NodeID($0) }.filter { _ in random.chance(percent: 60) }
        let voters = random.below(nodes.count + 1)
        _ = self.nodes[position].change(to: Roster(voters: Array(nodes[..<voters]), learners: Array(nodes[voters...])))
    }

    private mutating func pump(_ position: Int) {
        while let ready = nodes[position].takeReady() {
            messages += ready.messages
            guard let write = ready.write else { continue }
            disks[position].enqueue(write)
            guard random.chance(percent: 80) else { continue }
            while !disks[position].pending.isEmpty {
                let write = disks[position].completeFirst()
                messages += write.messagesAfterSync
                nodes[position].written(write.number)
            }
        }
        if messages.count > 100 { messages.removeFirst(messages.count - 100) }
    }

    private mutating func compact(_ position: Int) {
        let state = (0..<random.below(60)).map { UInt8($0) }
        if let snapshot = nodes[position].compact(through: nodes[position].appliedIndex, state: state) {
            disks[position].save(snapshot)
        }
    }

    private mutating func restart(_ position: Int) {
        disks[position].crash(parts: random.below(disks[position].pendingParts + 1))
        nodes[position] = RaftNode(
            id: nodes[position].id, voters: Self.voters, configuration: configuration,
            restored: disks[position].durable, seed: random.next())
    }
}

extension SplitMix64 {
    /// Changes the sender, the term or a few fields.
    fileprivate mutating func change(_ message: inout Message) {
        if chance(percent: 10) { message.from = NodeID(UInt32(below(5))) }
        if chance(percent: 40) { message.term = extreme(message.term) }
        message.body = changed(message.body)
    }

    /// The same number, a neighbour of it, or one at the edge of a limit or of its type.
    private mutating func extreme(_ value: UInt64) -> UInt64 {
        let edges: [UInt64] = [
            0, 1, value &- 1, value &+ 1, value &+ 2, value &+ 1 << 32, value &+ 1 << 48, 1 << 62 - 1, 1 << 62,
            1 << 63 - 1,
            1 << 63, .max - 1, .max,
        ]
        return chance(percent: 50) ? value : edges[below(edges.count)]
    }

    private mutating func changed(_ body: Message.Body) -> Message.Body {
        switch body {
        case .preVote(let index, let term, let round):
            .preVote(lastIndex: extreme(index), lastTerm: extreme(term), round: extreme(round))
        case .preVoteResponse(_, let round): .preVoteResponse(granted: chance(percent: 50), round: extreme(round))
        case .vote(let index, let term, _):
            .vote(lastIndex: extreme(index), lastTerm: extreme(term), isTransfer: chance(percent: 50))
        case .voteResponse: .voteResponse(granted: chance(percent: 50))
        case .append(let index, let term, let commit, let entries):
            .append(
                previousIndex: extreme(index), previousTerm: extreme(term), commit: extreme(commit),
                entries: changed(entries))
        case .appendResponse(let match):
            chance(percent: 80) ? .appendResponse(match: extreme(match)) : .unmatched(match: extreme(match))
        case .appendRejection(let previous, let index, let term):
            .appendRejection(previousIndex: extreme(previous), hintIndex: extreme(index), hintTerm: extreme(term))
        case .heartbeat(let commit, let sequence):
            chance(percent: 90) ? .heartbeat(commit: extreme(commit), sequence: extreme(sequence)) : .timeoutNow
        case .heartbeatResponse(let sequence, _): .heartbeatResponse(sequence: extreme(sequence), context: [])
        case .unmatched(let match): .unmatched(match: extreme(match))
        case .snapshotChunk(let chunk): .snapshotChunk(changed(chunk))
        case .snapshotResponse(let index, let term, let offset, let received):
            .snapshotResponse(
                index: extreme(index), snapshotTerm: extreme(term), offset: extreme(offset), received: extreme(received)
            )
        case .forgotten(let index, let term, let disk):
            .forgotten(index: extreme(index), term: extreme(term), disk: extreme(disk))
        case .removed(let index, let term): .removed(since: extreme(index), term: extreme(term))
        case .readResponse(let read, let index): .readResponse(read, index: extreme(index))
        case .read, .staleTerm, .timeoutNow: body
        case .forward(let payload): .forward(payload: payload + payload)
        }
    }

    private mutating func changed(_ entries: [Entry]) -> [Entry] {
        var entries = entries
        guard !entries.isEmpty, chance(percent: 50) else { return entries }
        let place = below(entries.count)
        switch below(4) {
        case 0: entries[place].index = extreme(entries[place].index)
        case 1: entries[place].term = extreme(entries[place].term)
        case 2: entries.remove(at: place)
        // Give all entries another term. The append is consistent, but differs from the leader's log.
        default: for place in entries.indices { entries[place].term += 1 }
        }
        return entries
    }

    private mutating func changed(_ chunk: SnapshotChunk) -> SnapshotChunk {
        var chunk = chunk
        switch below(6) {
        case 0: chunk.index = extreme(chunk.index)
        case 1: chunk.term = extreme(chunk.term)
        case 2: chunk.totalBytes = extreme(chunk.totalBytes)
        case 3: chunk.offset = extreme(chunk.offset)
        case 4: chunk.members.voters += chunk.members.voters
        default: chunk.bytes = []
        }
        return chunk
    }
}
