import MillraceBasics
import Raft
import TestSupport

/// A cluster with random faults from one seed. Messages are lost, repeated, delayed and reordered. Links are cut.
/// Processes crash during writes. Disks and clocks run at any speed. Members change, and disks are emptied or replaced
/// by older copies.
///
/// ``TraceChecker`` checks every event. After ``heal()``, the cluster must make progress.
struct Chaos {
    struct Failure: Error, CustomStringConvertible {
        var description: String
    }

    struct Options {
        var size: Int
        var steps: Int
        var preVote: Bool
        var checkQuorum: Bool
        /// Whether members change and disks are lost.
        var changesMembers = false
        /// Whether the cluster begins as one of an older version, which named no members in its log.
        var isUpgraded = false
    }

    struct Server {
        var node: RaftNode
        var disk: SimulatedDisk
        /// The state machine: how many entries, and a hash of them.
        var applied: LogIndex = 0
        var hash: UInt64 = 0
        var isUp = true
        /// An earlier state of the disk, to which it may go back.
        var copy: PersistedState?
    }

    var random: SplitMix64
    /// The frequency of faults, in percent.
    private let trouble: Int
    /// How often a node's outputs are taken after an event, in percent.
    private let haste: Int
    let options: Options
    let ids: [NodeID]
    private let founders: [NodeID]
    /// The nodes that know that all others have the new version.
    var upgraded: Set<NodeID> = []
    /// Those that have got back an older copy of their disk. Sooner or later their promises may be void.
    var forgetful: Set<Member> = []
    /// The nodes that have lost the disk with which they were founded.
    var renewed: Set<NodeID> = []
    let configuration: RaftNode.Configuration
    var servers: [Server]
    var checker: TraceChecker
    private(set) var network: [Message] = []
    /// `cut[a][b]` means that no message gets from a to b.
    private var cut: [[Bool]]
    /// The state machine's hash after each committed entry.
    private var hashes: [UInt64] = []
    private var proposals: UInt64 = 0
    /// What was committed when each read was asked for.
    private var reads: [ReadID: LogIndex] = [:]
    /// A hash of all events.
    private(set) var trace = FNV1a()
    /// How often each of these happened. A sweep fails if one of them no longer happens.
    private(set) var seen: [Event: Int] = [:]

    enum Event: CaseIterable {
        case election, commit, crash, tornWrite, compaction, snapshot, truncation, forward, transfer, read
        // Only if members change:
        case change, removal, emptiedDisk, olderDisk, renewal
    }

    init(seed: UInt64, _ options: Options) throws {
        var random = SplitMix64(seed: seed)
        self.options = options
        var limits = RaftNode.Configuration(
            electionTicks: 10, heartbeatTicks: 2, usesPreVote: options.preVote, checksQuorum: options.checkQuorum)
        limits.maximumBytesPerAppend = [1, 100][random.below(2)]
        limits.maximumInflightAppends = 3
        limits.maximumInflightBytes = 250
        limits.maximumUncommittedBytes = 600
        limits.maximumProposalBytes = 64
        limits.maximumSnapshotChunk = 16
        limits.maximumSnapshotBytes = 64
        limits.maximumRetainedBytes = random.below(2) * 150
        limits.maximumWritesInFlight = 3
        limits.maximumCommittedPerReady = 4
        configuration = limits
        haste = [20, 80][random.below(2)]
        trouble = [20, 50, 100][random.below(3)]
        // Two more nodes wait until they are added.
        let ids = (1...UInt32(options.size + (options.changesMembers ? 2 : 0))).map { NodeID($0) }
        self.ids = ids
        cut = Array(repeating: Array(repeating: false, count: ids.count), count: ids.count)
        founders = Array(ids.prefix(options.size))
        let namesMembers = options.changesMembers && !options.isUpgraded
        let founding = namesMembers ? Self.foundingEntries(founders) : []
        checker = TraceChecker(founders: Membership(voters: namesMembers ? [] : founders), committed: founding)
        servers = []
        self.random = random
        for id in ids {
            let isFounder = namesMembers && founders.contains(id)
            let disk = PersistedState(
                hardState: HardState(term: isFounder ? 1 : 0, disk: isFounder ? UInt64(id.rawValue) : 0),
                entries: isFounder ? founding : [])
            servers.append(Server(node: start(id, from: disk), disk: SimulatedDisk(disk)))
            try checker.start(servers.last!.node.ownMember, from: disk)
        }
        noteCommits()
    }

    static func run(seed: UInt64, _ options: Options) throws -> Chaos {
        var chaos = try Chaos(seed: seed, options)
        for _ in 0..<options.steps { try chaos.misbehave() }
        try chaos.heal()
        return chaos
    }

    // MARK: - Faults

    private mutating func misbehave() throws {
        let position = random.below(servers.count)
        switch random.below(1000) {
        case ..<500: for _ in 0..<1 + random.below(4) { try deliver() }
        case ..<620: try tick(position)
        case ..<800: try completeWrite(position)
        case ..<880: try propose(position)
        case ..<890: try read(position)
        case ..<920: try restart(position)
        case ..<945: healLinks()
        case ..<965: compact(position)
        case ..<972:
            // Let time pass without messages, which causes elections.
            for _ in 0..<random.below(30) { try tick(position) }
        case ..<975: try campaign(position)
        case ..<978: try giveUpLeadership(random.chance(percent: 80) ? leaderOrAny() : position)
        case ..<985 where options.changesMembers: try disturbMembers(position)
        case _ where !random.chance(percent: trouble): break
        case ..<987: crash(random.chance(percent: 30) ? leaderOrAny() : position)
        case ..<993: cut[position][random.below(servers.count)] = true
        default: try isolate(random.chance(percent: 60) ? leaderOrAny() : position)
        }
        // Sometimes several events are handled before the node's outputs are taken.
        if random.chance(percent: haste) { try pump(position) }
    }

    private mutating func deliver() throws {
        guard !network.isEmpty else { return }
        // Messages usually arrive in order. Some arrive late, twice or never.
        let place = random.chance(percent: 100 - trouble / 2) ? 0 : random.below(network.count)
        let message = random.chance(percent: trouble / 10) ? network[place] : network.remove(at: place)
        if random.chance(percent: trouble / 20) { return }
        try deliver(message)
    }

    private mutating func deliver(_ message: Message) throws {
        let (from, to) = (place(of: message.from), place(of: message.to))
        guard servers[to].isUp, !cut[from][to] else { return }
        note(1, message)
        let before = (lastIndex: servers[to].node.lastIndex, disk: servers[to].node.disk)
        do {
            try act(to) { try $0.step(message) }
        } catch let violation as PeerViolation {
            throw Failure(description: "node \(message.to) was told by a correct node: \(violation)\n\(message)")
        }
        if servers[to].node.lastIndex < before.lastIndex { saw(.truncation) }
        if servers[to].node.disk != before.disk { saw(.renewal) }
        if case .forward = message.body { saw(.forward) }
        if random.chance(percent: haste) { try pump(to) }
    }

    private mutating func tick(_ position: Int) throws {
        guard servers[position].isUp else { return }
        note(2, position)
        try act(position) { $0.tick() }
    }

    private mutating func campaign(_ position: Int) throws {
        guard servers[position].isUp else { return }
        note(10, position)
        try act(position) { $0.campaign() }
    }

    private mutating func giveUpLeadership(_ position: Int) throws {
        guard servers[position].isUp else { return }
        note(11, position)
        if random.chance(percent: 50) {
            let target = random.chance(percent: 50) ? nil : ids[random.below(servers.count)]
            if try act(position, { $0.transferLeadership(to: target) }) { saw(.transfer) }
        } else {
            try act(position) { $0.stepDown() }
        }
    }

    /// The leader, where faults have the greatest effect, or any node.
    mutating func leaderOrAny() -> Int {
        servers.firstIndex { $0.isUp && $0.node.role == .leader } ?? random.below(servers.count)
    }

    private mutating func completeWrite(_ position: Int) throws {
        guard servers[position].isUp, !servers[position].disk.pending.isEmpty else { return }
        note(3, position)
        let write = finishWrite(position)
        // The disk may finish before the node hears of it.
        if random.chance(percent: 90) || servers[position].disk.pending.isEmpty {
            try act(position) { $0.written(write.number) }
        }
        // The node may also hear of it twice.
        if random.chance(percent: 5), write.number > 1 { try act(position) { $0.written(write.number - 1) } }
    }

    /// Carries out the oldest write, and sends the messages that had to wait for it.
    private mutating func finishWrite(_ position: Int) -> Write {
        let write = servers[position].disk.completeFirst()
        // The messages speak for the disk as the node named it then.
        for disk in [servers[position].node.disk] + write.messagesAfterSync.map(\.disk) {
            checker.store(Member(id: ids[position], disk: disk), servers[position].disk.durable)
        }
        network += write.messagesAfterSync
        return write
    }

    private mutating func propose(_ position: Int) throws {
        guard servers[position].isUp else { return }
        proposals += 1
        note(4, position)
        let size = 8 + random.below(40)
        let payload = (0..<size).map { UInt8(truncatingIfNeeded: $0 < 8 ? proposals >> (8 * UInt64($0)) : 0) }
        _ = try act(position) { $0.propose(payload) }
    }

    private mutating func read(_ position: Int) throws {
        guard servers[position].isUp else { return }
        note(12, position)
        if case .waiting(let id) = try act(position, { $0.read() }) { reads[id] = UInt64(hashes.count) }
    }

    mutating func crash(_ position: Int) {
        guard servers[position].isUp else { return }
        note(5, position)
        saw(.crash)
        servers[position].isUp = false
        let parts = servers[position].disk.pendingParts
        let survivors = random.below(parts + 1)
        if survivors < parts, survivors > 0 { saw(.tornWrite) }
        servers[position].disk.crash(parts: survivors)
    }

    mutating func restart(_ position: Int) throws {
        guard !servers[position].isUp else { return }
        note(6, position)
        let disk = servers[position].disk.durable
        checker.stop(servers[position].node.ownMember)
        servers[position].node = start(ids[position], from: disk)
        servers[position].applied = disk.snapshot?.index ?? 0
        servers[position].hash = disk.snapshot.map { Self.decode($0.data) } ?? 0
        servers[position].isUp = true
        try checker.start(servers[position].node.ownMember, from: disk)
    }

    private mutating func start(_ id: NodeID, from disk: PersistedState) -> RaftNode {
        let namesMembers = options.changesMembers && !options.isUpgraded
        let hasLostDisk = renewed.contains(id) && disk.snapshot == nil && disk.entries.isEmpty
        var node = RaftNode(
            id: id, voters: namesMembers || !founders.contains(id) || hasLostDisk ? [] : founders,
            configuration: configuration, restored: disk, newDisk: options.changesMembers ? random.next() | 1 : 0,
            seed: random.next())
        node.mayChangeMembers = !options.isUpgraded || upgraded.contains(id)
        return node
    }

    private mutating func isolate(_ position: Int) throws {
        for other in servers.indices where other != position {
            cut[position][other] = true
            cut[other][position] = true
            if servers[other].isUp, random.chance(percent: 30) {
                let id = ids[position]
                try act(other) { $0.unreachable(id) }
            }
        }
    }

    private mutating func healLinks() {
        for a in servers.indices {
            for b in servers.indices { cut[a][b] = false }
        }
    }

    private mutating func compact(_ position: Int) {
        let server = servers[position]
        guard server.isUp, server.applied > server.node.snapshotIndex + UInt64(random.below(10)) else { return }
        // The snapshot may be a little older than the last applied entry, because state machines can be slow.
        let behind = UInt64(random.below(3))
        guard server.applied > behind else { return }
        let index = server.applied - behind
        note(7, position)
        let state = Self.encode(hashes[Int(index) - 1])
        if let snapshot = servers[position].node.compact(through: index, state: state) {
            servers[position].disk.save(snapshot)
            checker.store(servers[position].node.ownMember, servers[position].disk.durable)
            saw(.compaction)
        }
    }

    // MARK: - The driver

    /// Every event of a node goes through here, so that the checker sees what the node does.
    @discardableResult
    mutating func act<R>(_ position: Int, _ event: (inout RaftNode) throws -> R) throws -> R {
        let before = servers[position].node
        let result = try event(&servers[position].node)
        let events = servers[position].node.trace(since: before)
        if events.contains(where: { $0.kind == .won }) { saw(.election) }
        if before.removedSince == nil, servers[position].node.removedSince != nil { saw(.removal) }
        try checker.check(events)
        noteCommits()
        return result
    }

    private mutating func noteCommits() {
        for entry in checker.committed[hashes.count...] {
            hashes.append(Self.fold(hashes.last ?? 0, entry))
            saw(.commit)
            note(9, Int(entry.index))
        }
    }

    private mutating func pump(_ position: Int) throws {
        guard servers[position].isUp else { return }
        while servers[position].node.hasReady, let ready = servers[position].node.takeReady() {
            for message in ready.messages { note(8, message) }
            network += ready.messages
            // Drop old messages, so that the queue stays short.
            if network.count > 300 { network.removeFirst(network.count - 300) }
            if let write = ready.write { servers[position].disk.enqueue(write) }
            if let snapshot = ready.snapshot {
                saw(.snapshot)
                servers[position].applied = snapshot.index
                servers[position].hash = Self.decode(snapshot.data)
                try expect(
                    servers[position].hash == hashes[Int(snapshot.index) - 1],
                    "node \(ids[position]) got a snapshot of another history")
            }
            for entry in ready.committed { try apply(entry, position) }
            for id in ready.reads {
                saw(.read)
                try expect(
                    reads.removeValue(forKey: id)! <= servers[position].applied,
                    "node \(ids[position]) may read, and lacks what was committed before the read")
            }
        }
    }

    private mutating func apply(_ entry: Entry, _ position: Int) throws {
        try expect(
            entry.index == servers[position].applied + 1,
            "node \(ids[position]) was given entry \(entry.index) after \(servers[position].applied)")
        try expect(entry.index <= UInt64(hashes.count), "entry \(entry.index) was applied before it was committed")
        try expect(
            servers[position].disk.durable.holds(entry.index, of: entry.term),
            "node \(ids[position]) was given entry \(entry.index), which is not on its disk")
        servers[position].applied = entry.index
        servers[position].hash = Self.fold(servers[position].hash, entry)
        try expect(
            hashes[Int(entry.index) - 1] == servers[position].hash,
            "State Machine Safety: node \(ids[position]) applied another entry \(entry.index)")
    }

    // MARK: - Healing

    /// Lets everything work. Then changes must be completed, and all members must apply new entries.
    private mutating func heal() throws {
        healLinks()
        upgraded = Set(ids)
        for position in servers.indices {
            try restart(position)
            servers[position].node.mayChangeMembers = true
        }
        let goal = UInt64(hashes.count)
        for _ in 0..<600 {
            for position in servers.indices { try tick(position) }
            if let leader = servers.indices.last(where: { servers[$0].node.role == .leader }),
                servers[leader].node.lastIndex < goal + 5
            {
                try propose(leader)
            }
            try settle()
            if let members = checker.settledMembers, hashes.count > goal,
                servers.allSatisfy({
                    !members.contains($0.node.id) || $0.applied == hashes.count && $0.node.lastIndex == hashes.count
                })
            {
                return
            }
        }
        throw Failure(
            description: "no progress within 600 ticks: \(servers.map { ($0.node.status, $0.node.membership) })")
    }

    private mutating func settle() throws {
        var writes = 0
        var messages = 0
        repeat {
            for position in servers.indices {
                try pump(position)
                while !servers[position].disk.pending.isEmpty {
                    let write = finishWrite(position)
                    try act(position) { $0.written(write.number) }
                    try pump(position)
                    writes += 1
                    try expect(writes < 3000, "node \(ids[position]) writes without end")
                }
            }
            let arriving = network
            messages += arriving.count
            try expect(messages < 10_000, "the nodes talk without end: \(arriving.prefix(20))")
            network = []
            for message in arriving { try deliver(message) }
            for position in servers.indices { try pump(position) }
        } while !network.isEmpty || servers.contains { !$0.disk.pending.isEmpty }
    }

    // MARK: - Common parts

    private func expect(_ condition: Bool, _ message: @autoclosure () -> String) throws {
        if !condition { throw Failure(description: message()) }
    }

    mutating func saw(_ event: Event) { seen[event, default: 0] += 1 }

    private func place(of id: NodeID) -> Int { Int(id.rawValue) - 1 }

    mutating func note(_ event: UInt64, _ detail: Int) {
        for number in [event, UInt64(bitPattern: Int64(detail))] { trace.combine(number) }
    }

    private mutating func note(_ event: UInt64, _ message: Message) {
        note(event, Int(message.from.rawValue << 8 | message.to.rawValue))
        note(message.term, Int(message.previousIndex ?? 0) << 8 | message.entries.count)
        switch message.body {
        case .appendResponse(let match): note(1, Int(match))
        case .heartbeat(let commit, let sequence): note(commit, Int(sequence))
        case .preVote(_, _, let round): note(2, Int(truncatingIfNeeded: round))
        case .voteResponse(let granted): note(3, granted ? 1 : 0)
        default: break
        }
    }

    private static func fold(_ hash: UInt64, _ entry: Entry) -> UInt64 {
        SplitMix64.mix(SplitMix64.mix(hash ^ entry.term) &+ entry.index) ^ FNV1a.hash(entry.payload)
    }

    /// A state of several chunks.
    private static func encode(_ hash: UInt64) -> [UInt8] {
        (0..<40).map { UInt8(truncatingIfNeeded: hash >> (8 * UInt64($0 % 8))) }
    }

    private static func decode(_ data: [UInt8]) -> UInt64 {
        data[0..<8].enumerated().reduce(0) { $0 | UInt64($1.element) << (8 * UInt64($1.offset)) }
    }
}
