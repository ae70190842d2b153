/// Says whether the log has room for something new (docs/reference/limits.md, "Keys").
///
/// Customers, ids and the buckets of keys without a quota each have room of their own, so a flood of one kind takes
/// nothing from the others. Only what is new is ever refused: a known customer grows beyond the room.
///
/// Replicas remove what has expired at different moments. So only a proposer may ask, and its entry carries the answer.
package struct AccountBudget: Sendable {
    /// An amount of each kind.
    package struct Amounts: Equatable, Sendable {
        /// Of customers and plain keys. A place has ``AccountBudget/bytesPerPlace``.
        package var places: Int
        package var ids: Int
        /// The buckets outside the customers' cells. They count in the owners' budget, so a rule's move to the log
        /// changes no total.
        package var buckets: Int

        package init(places: Int = 0, ids: Int = 0, buckets: Int = 0) {
            (self.places, self.ids, self.buckets) = (places, ids, buckets)
        }

        /// The room that comes with a `key-memory` in bytes, if the owners leave room for so many `buckets`.
        package init(keyMemory: Int, buckets: Int) {
            self.init(
                places: keyMemory / 8 * 3 / AccountBudget.bytesPerPlace, ids: keyMemory / 4 / AccountBudget.bytesPerID,
                buckets: buckets)
        }

        mutating func add(_ other: Amounts, times: Int = 1) {
            places += times * other.places
            ids += times * other.ids
            buckets += times * other.buckets
        }
    }

    package let room: Amounts
    package let used: Amounts

    /// What a customer, a counter or the like counts as: its cell of about 100 bytes, and its bytes in a snapshot.
    package static let bytesPerPlace: Int = 192
    private static let bytesPerID: Int = 64
    /// As at the owners, a limit may take this many times what is still free. So a flood ends at eight ninths, and
    /// smaller limits always find room (docs/internals/owners.md, "Memory").
    private static let timesFree: Int = 8
    /// The last 64th is only for rules.
    private static let partOfRules: Int = 64

    package init(room: Amounts, used: Amounts) { (self.room, self.used) = (room, used) }

    // MARK: New keys

    private var freePlaces: Int { room.places - used.places }

    /// Whether a large rule would soon get no new customer.
    var isShort: Bool { freePlaces < room.places / 8 }

    /// Whether a limit that has `own` places may have a new key with a counter or a name.
    func hasPlace(besides own: @autoclosure () -> Int, isOfCaller: Bool) -> Bool {
        Self.fits(own(), free: freePlaces, of: room.places, isOfCaller: isOfCaller)
    }

    /// Whether a limit that has `own` buckets may have a new one.
    func hasBucket(besides own: @autoclosure () -> Int, isOfCaller: Bool) -> Bool {
        Self.fits(own(), free: room.buckets - used.buckets, of: room.buckets, isOfCaller: isOfCaller)
    }

    private static func fits(_ own: @autoclosure () -> Int, free: Int, of whole: Int, isOfCaller: Bool) -> Bool {
        free > (isOfCaller ? whole / partOfRules : 0) && (free >= whole / 2 || own() < timesFree * free)
    }

    /// How many more places the plain keys may take, if they have `own`. They count as one limit of callers.
    func placesForPlainKeys(besides own: Int) -> Int {
        let fair: Int = (Self.timesFree * freePlaces - own) / (Self.timesFree + 1)
        return max(0, min(fair, freePlaces - room.places / Self.partOfRules))
    }

    /// Whether an operator's request may add so many places. A flood must not keep an operator from blocking a key, so
    /// single keys may go beyond the room.
    package func hasPlaces(_ added: Int, forOneKey: Bool) -> Bool {
        added == 0 || added <= freePlaces + (forOneKey ? room.places / 8 : 0)
    }

    // MARK: Ids

    /// Whether the oldest ids must go, so that new ones find room.
    package var isShortOfIDs: Bool { used.ids > 0 && used.ids >= room.ids - room.ids / 8 }

    /// Whether a rule that has lately stored `own` ids may have a new one. Any rule may fill the room, and the smaller
    /// rules then share a further eighth. Two busy rules can use that up, so a further 16th is for the quietest.
    func hasID(besides own: @autoclosure () -> Int) -> Bool {
        guard used.ids >= room.ids else { return true }
        let own: Int = own()
        return own < Self.timesFree * (room.ids + room.ids / Self.timesFree - used.ids)
            || own < room.ids / 256 && used.ids < room.ids + 3 * room.ids / 16
    }

    /// Whether a charge may have an id although its rule may not. It bills work that is done, such as the rest of a
    /// commit, so it may use half of the smaller rules' room.
    var hasIDForCharge: Bool { used.ids < room.ids + room.ids / 16 }

    /// Whether a change of keys may have an id. Calls cannot take this room.
    var hasIDForChange: Bool { used.ids < room.ids + room.ids / 4 }

    /// The room for the ids of purchases, gifts and refunds. They never go early, so they must leave room to calls.
    var roomForGrants: Int { room.ids / 2 }

    /// Whether a rule that has lately stored `own` of the `grants` may have a new one. Any rule may fill their room.
    /// A further 16th of all is for the rules that have had few, so that a flood stops no other rule's purchases.
    func hasIDForGrant(among grants: Int, besides own: Int) -> Bool {
        grants < roomForGrants || own < roomForGrants + room.ids / 16 - grants
    }
}
