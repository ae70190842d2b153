import MillraceLimiterCore

/// The slots that a node keeps for its next HTTP and Redis callers.
///
/// A spare is an ordinary slot under an id that no caller knows yet. The node takes it in the entry that gives back the
/// slot of an earlier caller. So handing it out changes nothing in the log, and any node can renew it or take it back.
struct SpareSlots: Sendable {
    /// Callers with different client names count towards different shares, so they cannot use the same spare.
    private struct Place: Hashable, Sendable {
        let pool: BucketID
        let client: UInt64

        init(_ claim: SlotClaim) { (pool, client) = (claim.pool, claim.client) }
    }

    private struct Demand: Sendable {
        var returnedAt: ClockTime
        /// The claim of the latest caller, if that came soon enough after a return to have used a spare.
        var claim: SlotClaim?
    }

    struct Spare: Sendable {
        let claim: SlotClaim
        /// The number of slots of its key.
        let slots: Int
        /// Its lease cannot have begun before this time.
        let askedAt: ClockTime
    }

    /// The maximum number of spares at a node. Other slots just go back.
    static let maximumCount = 256
    /// The maximum number of keys and clients whose demand is remembered. Beyond that, all are forgotten.
    static let maximumPlaces = 4_096

    /// Oldest first.
    private var spares: [Spare] = []
    private var demands: [Place: Demand] = [:]

    var isEmpty: Bool { spares.isEmpty }

    func contains(_ id: SlotID) -> Bool { spares.contains { $0.claim.id == id } }

    /// Records that a caller gives back one of a key's `slots`. Returns the claim of a spare with this `id`; nil if no
    /// other caller is expected soon.
    mutating func replace(_ returned: SlotClaim, by id: SlotID, slots: Int, now: ClockTime) -> SlotClaim? {
        let place = Place(returned)
        if demands[place] == nil, demands.count >= SpareSlots.maximumPlaces { demands = [:] }
        demands[place, default: Demand(returnedAt: now)].returnedAt = now
        guard var claim = demands[place]?.claim, spares.count < SpareSlots.maximumCount else { return nil }
        // If this node dies, its spares stay taken for a lease. So it keeps one, or a quarter of the key's slots.
        guard spares.count(where: { $0.claim.pool == claim.pool }) < max(1, slots / 4) else { return nil }
        claim.id = id
        spares.append(Spare(claim: claim, slots: slots, askedAt: now))
        return claim
    }

    /// Removes and returns a spare for a caller; nil if none has been granted.
    mutating func take(for claim: SlotClaim, table: SlotTable, now: ClockTime) -> Spare? {
        let place = Place(claim)
        if let demand = demands[place] {
            demands[place]?.claim = now - demand.returnedAt < SlotCache.time ? claim : nil
        }
        let newest = spares.lastIndex { Place($0.claim) == place && table.grant(of: $0.claim.id)?.isOffer == false }
        guard let newest, now - spares[newest].askedAt < SlotCache.time else { return nil }
        return spares.remove(at: newest)
    }

    /// Removes and returns the spares that nobody has asked for in time, and those of keys without a free slot.
    mutating func takeUnwanted(table: SlotTable, now: ClockTime) -> [SlotID] {
        func isUnwanted(_ spare: Spare) -> Bool {
            now - spare.askedAt >= SlotCache.time || table.usage(of: spare.claim.pool).held >= spare.slots
        }
        defer { spares.removeAll(where: isUnwanted) }
        return spares.filter(isUnwanted).map(\.claim.id)
    }

    /// Forgets everything, and returns the spares.
    mutating func takeAll() -> [SlotID] {
        defer { self = SpareSlots() }
        return spares.map(\.claim.id)
    }
}
