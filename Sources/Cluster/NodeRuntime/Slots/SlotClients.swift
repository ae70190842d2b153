import MillraceHolders
import MillraceLimiterCore
import MillraceSlots

/// The requests of embedded clients for slots. The node's batcher knows them by numbers of its own.
struct SlotClients {
    private struct Asked {
        var client: ClientID
        /// The client's number for the request.
        var number: UInt64
        var slot: SlotID
    }

    /// The maximum number of requests of one client that wait for an answer.
    static let maximumPerClient = 4_096
    /// The first request number that belongs to a client.
    private static let first: UInt64 = 1 << 63

    private var asked: [UInt64: Asked] = [:]
    /// The clients that have slots, as far as this node has told them.
    private var granted: [SlotID: ClientID] = [:]
    /// The number of granted slots that triggers a search for slots that ended without an answer to their client.
    private var cleaningCount = 1_024
    private var counts: [ClientID: Int] = [:]
    private var next = first

    /// Returns the batcher's number for a request; nil if the client has too many.
    mutating func add(_ request: SlotRequest, _ number: UInt64, of client: ClientID) -> UInt64? {
        guard counts[client, default: 0] < SlotClients.maximumPerClient else { return nil }
        counts[client, default: 0] += 1
        asked[next] = Asked(client: client, number: number, slot: request.id)
        defer { next += 1 }
        return next
    }

    /// The client that gets an answer, with its own number and the slot; nil if it is an answer for somebody else.
    mutating func take(_ number: UInt64, _ answer: SlotAnswer) -> (client: ClientID, number: UInt64, slot: SlotID)? {
        guard let asked = asked.removeValue(forKey: number) else { return nil }
        if case .granted = answer { granted[asked.slot] = asked.client } else { granted[asked.slot] = nil }
        counts[asked.client]! -= 1
        if counts[asked.client] == 0 { counts[asked.client] = nil }
        return (asked.client, asked.number, asked.slot)
    }

    /// Whether the number belongs to a client's request. The client may have disconnected.
    static func isOfClient(_ number: UInt64) -> Bool { number >= first }

    /// The clients that have slots of these keys, with the slots. Each is returned once for each lease, so that a key
    /// with a thousand slots does not cost a thousand messages for each caller that waits.
    mutating func takeGranted(of pools: [BucketID], _ table: borrowing SlotTable) -> [(client: ClientID, slot: SlotID)]
    {
        guard !pools.isEmpty, !granted.isEmpty else { return [] }
        let pools = Set(pools)
        var found: [(client: ClientID, slot: SlotID)] = []
        for (slot, client) in granted {
            if let pool = table.claim(of: slot)?.pool, pools.contains(pool) { found.append((client, slot)) }
        }
        for (_, slot) in found { granted[slot] = nil }
        return found.sorted { $0.slot < $1.slot }
    }

    /// Forgets slots whose leases are over, or that were given back elsewhere.
    mutating func forgetEnded(_ table: borrowing SlotTable) {
        guard granted.count >= cleaningCount else { return }
        for slot in granted.keys.filter({ table.grant(of: $0) == nil }) { granted[slot] = nil }
        cleaningCount = max(1_024, 2 * granted.count)
    }

    /// The slots for which a client waits, in the order in which it asked. Forgets the client.
    mutating func disconnected(_ client: ClientID) -> [SlotID] {
        granted = granted.filter { $0.value != client }
        guard counts.removeValue(forKey: client) != nil else { return [] }
        let numbers = asked.filter { $0.value.client == client }.keys.sorted()
        return numbers.map { asked.removeValue(forKey: $0)!.slot }
    }
}
