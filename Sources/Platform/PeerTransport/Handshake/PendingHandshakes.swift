/// The accepted connections that have not finished their handshake. If there are too many, it decides which one is
/// closed.
///
/// The address with the most open handshakes loses its oldest one. So a single address can only displace its own
/// connections. A real peer needs one round trip and finishes long before its connection is the oldest.
package struct PendingHandshakes<ID: Equatable> {
    private struct Place {
        var id: ID
        var address: String
    }

    private let maximum: Int
    /// Oldest first.
    private var places: [Place] = []

    package init(maximum: Int) {
        precondition(maximum > 0, "no handshake would be possible")
        self.maximum = maximum
    }

    package var count: Int { places.count }

    /// Adds a connection from `address` that begins its handshake. Returns the connection that must be closed to make
    /// room, if any.
    package mutating func begin(_ id: ID, from address: String) -> ID? {
        let loser = places.count < maximum ? nil : removeOldestOfBusiestAddress()
        places.append(Place(id: id, address: address))
        return loser
    }

    /// Removes a connection whose handshake has ended in any way. It ignores one that was already closed to make room.
    package mutating func end(_ id: ID) { places.removeAll { $0.id == id } }

    private mutating func removeOldestOfBusiestAddress() -> ID {
        var counts: [String: Int] = [:]
        for place in places { counts[place.address, default: 0] += 1 }
        // If several addresses have the same number, the one with the oldest handshake loses it.
        var position = 0
        for (i, place) in places.enumerated() where counts[place.address]! > counts[places[position].address]! {
            position = i
        }
        return places.remove(at: position).id
    }
}
