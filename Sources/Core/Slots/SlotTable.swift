public import MillraceLimiterCore

/// The effect of a log entry on a slot or a waiting claim.
public enum SlotEvent: Hashable, Sendable {
    /// The caller has a slot. Its lease begins with this entry.
    case granted(SlotID)
    case refused(SlotID, SlotRefusal)
    /// All slots are taken, and the caller waits for one.
    case queued(SlotID)
    /// The lease begins again with this entry.
    case renewed(SlotID)
    /// The slot is free again, or the claim is no longer waiting.
    case ended(SlotID)
    /// There is nothing to renew or to give back: the lease has expired, or the slot was already given back.
    case unknown(SlotID)
}

/// Why a caller gets no slot.
public enum SlotRefusal: UInt8, Hashable, Sendable {
    /// All slots are taken.
    case full = 1
    /// There is no such rule, or it does not limit slots.
    case noSlots = 2
    /// The cluster has more callers with slots than it can remember.
    case tooMany = 3
    /// The process that asked seemed to be dead. It may ask again.
    case forgotten = 4
}

/// The callers that have a slot or wait for one. The log decides this: every node applies the same operations and so
/// has the same table.
///
/// Once a caller may know of its slot, the slot stays taken until the caller gives it back or the leader sees the lease
/// expire. So a key never has more callers than slots, no matter which processes die (proof, "Slots").
public struct SlotTable: Sendable {
    /// A slot in use.
    public struct Grant: Hashable, Sendable {
        /// The slot's number, starting at 0.
        public var slot: Int
        /// Later callers of the same slot have a higher one. It is the log index of the grant, with room for callers to
        /// whom an embedded client passes the slot on.
        public var generation: UInt64
        /// The log index at which the lease began.
        public var since: UInt64
        /// Whether the caller's node has yet to accept it by a renewal. The caller does not hear of it before that.
        public var isOffer = false
    }

    struct Entry: Hashable, Sendable {
        var claim: SlotClaim
        /// The claim's position in arrival order.
        var arrival: UInt64
        var grant: Grant?

        /// Whether it is certain that the caller has not been told of a slot yet.
        var isPending: Bool { grant?.isOffer ?? true }
        var share: Share { Share(pool: claim.pool, client: claim.client) }
    }

    /// A waiting claim, with the values that determine its turn.
    private struct Waiting: Sendable {
        let id: SlotID
        let arrival: UInt64
        let weight: Int
    }

    /// A key's callers that share a client name.
    private struct Client: Sendable {
        let id: UInt64
        var weight: Int
        var held = 0
        /// In the order of their arrival.
        var waiting: [Waiting] = []
        /// How far this client is ahead of the others. Each grant adds ``SlotTable/round`` divided by its weight.
        var lead = 0

        /// Its lead after one more grant, and the arrival of the caller that would get it. Somebody must be waiting.
        var turn: (lead: Int, arrival: UInt64) { (lead + SlotTable.round / waiting[0].weight, waiting[0].arrival) }
    }

    /// Names one client of one key.
    struct Share: Hashable, Sendable {
        let pool: BucketID
        let client: UInt64
    }

    /// The slots of one key.
    private struct Pool: Sendable {
        /// The clients with waiting callers.
        private(set) var clients: [Client] = []
        /// The other clients. There may be one for each slot, so no operation may visit or copy them all.
        private var served: [UInt64: Client] = [:]
        /// The total weight of all clients.
        private(set) var weight = 0
        /// One bit for each slot in use.
        var taken: [UInt64] = []
        var held = 0
        /// The number of waiting callers, of all clients.
        private(set) var waiting = 0

        var lowestFree: Int {
            guard let word = taken.firstIndex(where: { $0 != .max }) else { return taken.count * 64 }
            return word * 64 + (~taken[word]).trailingZeroBitCount
        }

        mutating func set(_ slot: Int, _ isTaken: Bool) {
            while taken.count <= slot / 64 { taken.append(0) }
            if isTaken {
                taken[slot / 64] |= 1 << UInt64(slot % 64)
            } else {
                taken[slot / 64] &= ~(1 << UInt64(slot % 64))
            }
            held += isTaken ? 1 : -1
        }

        /// The newest caller of the client with the longest queue; nil unless that queue is longer than `count + 1`.
        func greediest(than count: Int) -> SlotID? {
            let busiest = clients.max { ($0.waiting.count, $1.id) < ($1.waiting.count, $0.id) }
            return busiest.flatMap { $0.waiting.count > count + 1 ? $0.waiting.last?.id : nil }
        }

        var allClients: [Client] { clients + served.values }

        /// Chooses the caller for a free slot, and counts the grant (self-clocked fair queueing).
        mutating func takeTurn(of slots: Int) -> SlotID? {
            // The waiting clients divide what the others do not use.
            let open = clients.reduce(slots - held) { $0 + $1.held }
            let weights = clients.reduce(0) { $0 + $1.waiting[0].weight }
            func lack(_ i: Int) -> Int { open * clients[i].waiting[0].weight - clients[i].held * weights }
            let belowShare = clients.indices.filter { lack($0) > 0 }
            guard let due = belowShare.min(by: { clients[$0].turn < clients[$1].turn }) else { return nil }
            // Those that lack a whole slot come first, by held / weight.
            let neediest = belowShare.filter { lack($0) >= weights }.min { i, j in
                let (a, b) = (clients[i].waiting[0], clients[j].waiting[0])
                let (mine, other) = ((clients[i].held + 1) * b.weight, (clients[j].held + 1) * a.weight)
                return (mine, a.arrival) < (other, b.arrival)
            }
            let chosen = neediest ?? due
            // Measure each lead against the client whose turn is next, so that a new client starts even with it.
            let level = max(0, clients[due].turn.lead)
            clients[chosen].lead = clients[chosen].turn.lead
            for i in clients.indices {
                clients[i].lead = min(max(clients[i].lead - level, -SlotTable.leadBound), SlotTable.leadBound)
            }
            return clients[chosen].waiting[0].id
        }

        func client(_ id: UInt64) -> Client? { served[id] ?? clients.first { $0.id == id } }

        mutating func change(_ id: UInt64, _ body: (inout Client) -> Void) {
            var client = served.removeValue(forKey: id) ?? Client(id: id, weight: 0)
            if let at = clients.firstIndex(where: { $0.id == id }) { client = clients.remove(at: at) }
            waiting -= client.waiting.count
            weight -= client.weight
            body(&client)
            guard client.held > 0 || !client.waiting.isEmpty else { return }
            waiting += client.waiting.count
            weight += client.weight
            if client.waiting.isEmpty { served[id] = client } else { clients.append(client) }
        }
    }

    /// An embedded client may pass a slot on to this many callers, one after the other. So a generation is exact in
    /// JavaScript, too, up to 2^43 log entries.
    public static let callersPerGrant: UInt64 = 1 << 10
    /// The maximum number of callers that have a slot or wait for one.
    public static let maximumClaims = 131_072
    /// The maximum number of callers that wait for the slots of one key. Beyond that, the client with the most loses
    /// its newest one. Granting a free slot scans all these clients.
    public static let maximumWaiting = 4_096
    /// The lead of a client that has had as many extra grants as its weight. Small weights divide it evenly.
    static let round = 720_720
    /// No client is further ahead or behind than this, so the distant past does not count.
    static let leadBound = 8 * round

    private(set) var entries: [SlotID: Entry] = [:]
    private var pools: [BucketID: Pool] = [:]
    private(set) var nextArrival: UInt64 = 1
    /// The processes with waiting claims or with offers, and how many each has.
    private var waitingOrigins: [UInt64: Int] = [:]
    private var countsByRule: [String: Int] = [:]
    private var heldByRule: [String: Int] = [:]

    public init() {}

    /// The number of callers that have a slot or wait for one.
    public var count: Int { entries.count }

    /// The same for one rule.
    func count(ofRule rule: String) -> Int { countsByRule[rule, default: 0] }

    /// The slot of a caller; nil if it has none.
    public func grant(of id: SlotID) -> Grant? { entries[id]?.grant }

    /// What a caller has asked for; nil if it neither has a slot nor waits for one.
    public func claim(of id: SlotID) -> SlotClaim? { entries[id]?.claim }

    /// Calls `body` for each caller that holds a slot, in no particular order.
    public func forEachGrant(_ body: (SlotClaim, Grant) -> Void) {
        for entry in entries.values { if let grant = entry.grant { body(entry.claim, grant) } }
    }

    /// The processes with waiting claims or with offers, in ascending order.
    public var origins: [UInt64] { waitingOrigins.keys.sorted() }

    /// How many slots of a key are taken, and how many callers wait.
    public func usage(of pool: BucketID) -> (held: Int, waiting: Int) {
        pools[pool].map { ($0.held, $0.waiting) } ?? (0, 0)
    }

    /// The same for all keys of a rule.
    public func usage(ofRule rule: String) -> (held: Int, waiting: Int) {
        let held: Int = heldByRule[rule, default: 0]
        return (held, count(ofRule: rule) - held)
    }

    /// Who holds the slots of a key, and who waits. The parties have no names.
    public func use(of pool: BucketID) -> SlotUse {
        let clients: [Client] = pools[pool]?.allClients ?? []
        return SlotUse(of: clients.map { SlotUse.Party(id: $0.id, held: $0.held, waiting: $0.waiting.count) })
    }

    /// Whether the client of a claim would still have no more than its share if it got one more slot. The key has
    /// `slots` of them.
    func isWithinShare(_ claim: SlotClaim, of slots: Int) -> Bool {
        guard let pool = pools[claim.pool] else { return true }
        let own = pool.client(claim.client)
        let (held, others) = (own?.held ?? 0, pool.weight - (own?.weight ?? 0))
        return (held + 1) * (others + Int(claim.weight)) <= slots * Int(claim.weight)
    }

    /// The leads that are not zero.
    var leads: [Share: Int] {
        var leads: [Share: Int] = [:]
        for (id, pool) in pools {
            for client in pool.allClients where client.lead != 0 {
                leads[Share(pool: id, client: client.id)] = client.lead
            }
        }
        return leads
    }

    // MARK: Applying

    /// Applies an operation of the log entry `index`. `slots` returns how many slots each key of a rule has now; nil
    /// if there is no such rule, or if it limits no slots.
    public mutating func apply(
        _ operation: SlotOperation, at index: UInt64, slots: (String) -> Int?
    ) -> [SlotEvent] {
        switch operation {
        case .take(let claim):
            return take(claim, at: index, slots: slots)
        case .renew(let id):
            guard let entry = entries[id] else { return [.unknown(id)] }
            guard let grant = entry.grant else { return [] }  // it still waits
            guard isAllowed(grant, entry.claim, slots) else { return [.unknown(id)] }
            return renew(id, at: index)
        case .giveBack(let id):
            guard let entry = remove(id) else { return [.unknown(id)] }
            return [.ended(id)] + fill(entry.claim.pool, rule: entry.claim.rule, at: index, slots: slots)
        case .expire(let id, let since):
            // Expected: the caller has renewed it in the meantime, or has given it back.
            guard entries[id]?.grant?.since == since, let entry = remove(id) else { return [] }
            return [.ended(id)] + fill(entry.claim.pool, rule: entry.claim.rule, at: index, slots: slots)
        case .forget(let origin):
            guard waitingOrigins[origin] != nil else { return [] }
            let gone = entries.values.filter { $0.isPending && $0.claim.origin == origin }.map(\.claim.id).sorted()
            var events: [SlotEvent] = gone.map { .refused($0, .forgotten) }
            for entry in gone.compactMap({ remove($0) }) where entry.grant != nil {
                events += fill(entry.claim.pool, rule: entry.claim.rule, at: index, slots: slots)
            }
            return events
        }
    }

    /// Turns the grants that were just made to other processes into offers. Those processes may have died while their
    /// callers waited.
    public mutating func makeOffers(of events: [SlotEvent], proposedBy proposer: UInt64) {
        for case .granted(let id) in events {
            guard let entry = entries[id], !entry.isPending, entry.claim.origin != proposer else { continue }
            entries[id]!.grant!.isOffer = true
            waitingOrigins.add(1, to: entry.claim.origin)
        }
    }

    private mutating func renew(_ id: SlotID, at index: UInt64) -> [SlotEvent] {
        if entries[id]!.isPending { waitingOrigins.add(-1, to: entries[id]!.claim.origin) }
        entries[id]!.grant!.isOffer = false
        entries[id]!.grant!.since = index
        return [.renewed(id)]
    }

    private mutating func take(_ claim: SlotClaim, at index: UInt64, slots: (String) -> Int?) -> [SlotEvent] {
        if let known = entries[claim.id] { return takeAgain(known, by: claim.origin, at: index, slots: slots) }
        guard slots(claim.rule) != nil else { return [.refused(claim.id, .noSlots)] }
        guard entries.count < SlotTable.maximumClaims else { return [.refused(claim.id, .tooMany)] }
        var events: [SlotEvent] = []
        if let pool = pools[claim.pool], pool.waiting >= SlotTable.maximumWaiting {
            let mine = pool.clients.first { $0.id == claim.client }?.waiting.count ?? 0
            guard let other = pool.greediest(than: mine) else { return [.refused(claim.id, .full)] }
            _ = consume pool  // or the change would copy it
            _ = remove(other)
            events = [.refused(other, .full)]
        }
        add(Entry(claim: claim, arrival: nextArrival))
        nextArrival += 1
        events += fill(claim.pool, rule: claim.rule, at: index, slots: slots)
        return entries[claim.id]?.grant == nil ? events + [.queued(claim.id)] : events
    }

    /// The proposal was repeated, or the caller has gone to another node and asks there.
    private mutating func takeAgain(
        _ known: Entry, by origin: UInt64, at index: UInt64, slots: (String) -> Int?
    ) -> [SlotEvent] {
        let id = known.claim.id
        if let grant = known.grant {
            guard isAllowed(grant, known.claim, slots) else { return [.refused(id, .full)] }
            return renew(id, at: index)
        }
        waitingOrigins.add(-1, to: known.claim.origin)
        entries[id]!.claim.origin = origin
        waitingOrigins.add(1, to: origin)
        return []
    }

    /// Whether the rule still has this slot. If it allows fewer now, the caller may keep the slot until its lease is
    /// over.
    private func isAllowed(_ grant: Grant, _ claim: SlotClaim, _ slots: (String) -> Int?) -> Bool {
        slots(claim.rule).map { grant.slot < $0 } ?? true
    }

    /// Gives free slots to waiting callers.
    private mutating func fill(_ id: BucketID, rule: String, at index: UInt64, slots: (String) -> Int?) -> [SlotEvent] {
        var events: [SlotEvent] = []
        let slots = slots(rule) ?? 0
        while usage(of: id).held < slots, let next = pools[id]?.takeTurn(of: slots) {
            let grant = Grant(slot: pools[id]!.lowestFree, generation: index &* SlotTable.callersPerGrant, since: index)
            let claim = entries[next]!.claim
            heldByRule.add(1, to: claim.rule)
            entries[next]!.grant = grant
            pools[id]!.set(grant.slot, true)
            pools[id]!.change(claim.client) { client in
                client.waiting.removeFirst()
                client.held += 1
            }
            waitingOrigins.add(-1, to: claim.origin)
            events.append(.granted(next))
        }
        return events
    }

    /// Handles changed rules: there may be more slots now, or none.
    public mutating func rulesChanged(at index: UInt64, slots: (String) -> Int?) -> [SlotEvent] {
        var events: [SlotEvent] = []
        let waiting = entries.values.filter { $0.grant == nil }.sorted { $0.arrival < $1.arrival }.map(\.claim)
        var seen: Set<BucketID> = []
        for claim in waiting {
            if slots(claim.rule) == nil {
                _ = remove(claim.id)
                events.append(.refused(claim.id, .noSlots))
            } else if seen.insert(claim.pool).inserted {
                events += fill(claim.pool, rule: claim.rule, at: index, slots: slots)
            }
        }
        return events
    }

    // MARK: Keeping the pools in line with the entries

    private mutating func add(_ entry: Entry) {
        let claim = entry.claim
        entries[claim.id] = entry
        countsByRule.add(1, to: claim.rule)
        if let grant = entry.grant {
            heldByRule.add(1, to: claim.rule)
            pools[claim.pool, default: Pool()].set(grant.slot, true)
            pools[claim.pool]!.change(claim.client) { client in
                client.held += 1
                client.weight = Int(claim.weight)
            }
        } else {
            let waiting = Waiting(id: claim.id, arrival: entry.arrival, weight: Int(claim.weight))
            pools[claim.pool, default: Pool()].change(claim.client) { client in
                client.waiting.append(waiting)
                client.weight = waiting.weight
            }
        }
        if entry.isPending { waitingOrigins.add(1, to: claim.origin) }
    }

    private mutating func remove(_ id: SlotID) -> Entry? {
        guard let entry = entries.removeValue(forKey: id) else { return nil }
        let claim = entry.claim
        countsByRule.add(-1, to: claim.rule)
        if let grant = entry.grant {
            heldByRule.add(-1, to: claim.rule)
            pools[claim.pool]!.set(grant.slot, false)
            pools[claim.pool]!.change(claim.client) { $0.held -= 1 }
        } else {
            pools[claim.pool]!.change(claim.client) { client in client.waiting.removeAll { $0.id == id } }
        }
        if entry.isPending { waitingOrigins.add(-1, to: claim.origin) }
        if usage(of: claim.pool) == (0, 0) { pools[claim.pool] = nil }
        return entry
    }

    /// Restores a table from a snapshot.
    init(entries: [Entry], nextArrival: UInt64, leads: [Share: Int]) {
        self.nextArrival = nextArrival
        var leads = leads
        for entry in entries.sorted(by: { $0.arrival < $1.arrival }) {
            add(entry)
            guard let lead = leads.removeValue(forKey: entry.share) else { continue }
            pools[entry.claim.pool]!.change(entry.claim.client) { $0.lead = lead }
        }
    }
}

extension SlotTable: Equatable {
    /// Everything else follows from these.
    public static func == (a: SlotTable, b: SlotTable) -> Bool {
        a.entries == b.entries && a.nextArrival == b.nextArrival && a.leads == b.leads
    }
}
