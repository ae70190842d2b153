/// The names of the parties that have lately asked this node for slots, by their hashes.
struct PartyNames: Sendable {
    /// When the newer table is full, it replaces the older one.
    private var newer: [UInt64: String] = [:]
    private var older: [UInt64: String] = [:]

    /// A name stays until at least so many others have followed it.
    static let keptCount: Int = 2_048

    subscript(id: UInt64) -> String? { newer[id] ?? older[id] }

    mutating func add(_ name: String, as id: UInt64) {
        guard newer.index(forKey: id) == nil else { return }
        if newer.count >= Self.keptCount { (older, newer) = (newer, [:]) }
        newer[id] = name
    }
}
