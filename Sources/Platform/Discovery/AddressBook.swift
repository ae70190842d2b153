import MillraceBasics

/// The last known addresses of each node name.
struct AddressBook {
    /// The maximum number of names. A cluster has fewer nodes.
    static let maximumNames = 64
    /// The maximum number of addresses of one name.
    static let maximumAddressesOfOneName = 64

    private struct Entry {
        var name: Address
        var addresses: [Address] = []
        /// Why the last look-up failed; nil if it did not.
        var trouble: String?
    }

    private var entries: [Entry] = []

    /// Replaces the names, and keeps what is known of those that stay.
    mutating func setNames(_ names: [Address]) {
        var new: [Entry] = []
        for name in names where new.count < Self.maximumNames && !new.contains(where: { $0.name == name }) {
            new.append(entries.first { $0.name == name } ?? Entry(name: name))
        }
        entries = new
    }

    /// The names, as they were configured.
    var names: [Address] { entries.map(\.name) }

    /// Records the result of a look-up. Returns whether the name has started or stopped resolving.
    @discardableResult
    mutating func lookedUp(_ name: Address, _ result: Result<[Address], DiscoveryError>) -> Bool {
        // A file may have dropped the name in the meantime.
        guard let i = entries.firstIndex(where: { $0.name == name }) else { return false }
        let hadTrouble = entries[i].trouble != nil
        switch result {
        case .success(let addresses):
            entries[i].addresses = Array(addresses.prefix(Self.maximumAddressesOfOneName))
            entries[i].trouble = nil
        case .failure(let error):
            // Keep the last known addresses, because usually only the name server is down.
            entries[i].trouble = error.description
        }
        return hadTrouble != (entries[i].trouble != nil)
    }

    /// Each name with its known addresses.
    var addressesByName: [(name: Address, addresses: [Address])] { entries.map { ($0.name, $0.addresses) } }

    /// All known addresses, each once.
    var addresses: [Address] {
        var all: [Address] = []
        for address in entries.flatMap(\.addresses) where !all.contains(address) { all.append(address) }
        return all
    }

    /// Which names cannot be looked up, and why; nil if all can.
    var trouble: String? {
        let troubles = entries.compactMap(\.trouble)
        return troubles.isEmpty ? nil : troubles.joined(separator: "; ")
    }
}
