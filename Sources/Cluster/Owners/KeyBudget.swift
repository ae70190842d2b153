package import MillraceClusterState
import MillraceLimiterCore

/// One range's part of the memory for keys, and how much of it keys take at their peak.
package struct KeyBudget: Sendable {
    let bytes: Int
    /// The maximum number of keys, however little memory they take.
    let places: Int
    /// This range's part of the buckets that the log counts. They take the room of quiet keys.
    private let keysInLog: Int

    /// The unit in which the log counts the memory for keys, in bytes.
    package static let unit: Int = ClusterParameters.bytesPerKey
    /// The snapshot of more keys would be too large to be sent.
    package static let maximumKeys: Int = 30_000_000

    /// The bytes of a bound in its page, including its part of a snapshot that is being written.
    private static let boundBytes: Int = 80
    /// The bytes of a record, including its table's empty cells, and the extra that a bound takes in a hash table.
    private static let recordBytes: Int = 256
    /// The bytes of a quiet key. A live key cannot be refused, so this includes a record for every fourth key.
    package static let quietBytes: Int = boundBytes + recordBytes / 4
    package static let busyBytes: Int = boundBytes + recordBytes
    /// The bytes of a limit in the lists of records, bounds and notes. Each key of a flood may bring a new limit.
    private static let limitBytes: Int = 384
    private static let freeLimits: Int = 16

    /// A limit may take this many times what is still free. So a flood ends at eight ninths of the budget, a second one
    /// at eight ninths of the rest, and smaller limits always find room.
    private static let timesFree: Int = 8
    /// The last 64th is only for rules.
    private static let partOfRules: Int = 64

    /// The memory use of some keys of a range.
    struct Use {
        var keys: Int
        var records: Int
        var limits: Int = 0

        var bytes: Int {
            max(keys * quietBytes, keys * boundBytes + records * recordBytes) + max(0, limits - freeLimits) * limitBytes
        }
    }

    /// For the keys of known customers, which are never refused.
    static let unlimited = KeyBudget(bytes: 1 << 48, places: 1 << 48)

    private init(bytes: Int, places: Int) { (self.bytes, self.places, keysInLog) = (bytes, places, 0) }

    package init(_ state: borrowing ReplicatedState, keysInLog: Int = 0) {
        self.keysInLog = keysInLog
        let units: Int = state.maximumKeys / RangeID.count
        (bytes, places) =
            (units * KeyBudget.unit, KeyBudget.maximumKeys / RangeID.count)
    }

    /// How many quiet keys fit into all ranges.
    package var quietKeys: Int { min(places, bytes / KeyBudget.quietBytes) * RangeID.count }

    /// How many buckets the log may have in all, if the owners' keys take so much of an average range.
    ///
    /// Live keys at the owners can outgrow the budget. The log keeps a 64th even then, or their flood would refuse the
    /// only key of another rule.
    func roomInLog(besideKeys keys: Int, bytes used: Int) -> Int {
        let free: Int = min(places - keys, (bytes - used) / KeyBudget.quietBytes) * RangeID.count
        return max(free, quietKeys / KeyBudget.partOfRules)
    }

    private func usedBytes(_ all: Use) -> Int { all.bytes + keysInLog * KeyBudget.quietBytes }

    /// The part of the budget that is used; 1 is all of it.
    func part(_ all: Use) -> Double {
        max(Double(usedBytes(all)) / Double(max(1, bytes)), Double(all.keys + keysInLog) / Double(max(1, places)))
    }

    /// Whether a limit may have one more key. `all` is the whole range's use, and `own` is this limit's part of it.
    func hasRoom(among all: Use, isOfCaller: Bool, own: () -> Use) -> Bool {
        func fits(_ used: Int, of whole: Int, own: @autoclosure () -> Int) -> Bool {
            let free: Int = whole - used
            return free > (isOfCaller ? whole / KeyBudget.partOfRules : 0)
                && (free >= whole / 2 || own() < KeyBudget.timesFree * free)
        }
        return fits(usedBytes(all), of: bytes, own: own().bytes)
            && fits(all.keys + keysInLog, of: places, own: own().keys)
    }

    /// Whether so many keys have records that they take the room of other limits.
    func isCrowded(by all: Use) -> Bool { 4 * all.records > all.keys && usedBytes(all) > bytes - bytes / 16 }
}
