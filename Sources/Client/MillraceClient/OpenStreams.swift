import Synchronization

/// The reservations that bill their progress, so that a client that shuts down can commit them.
final class OpenStreams: Sendable {
    /// It is weak, since a reservation ends when the application drops it.
    private struct Entry: Sendable { weak var reservation: MillraceClient.Reservation? }

    private let entries = Mutex<[ObjectIdentifier: Entry]>([:])

    func add(_ reservation: MillraceClient.Reservation) {
        entries.withLock { $0[ObjectIdentifier(reservation)] = Entry(reservation: reservation) }
    }

    func remove(_ id: ObjectIdentifier) { entries.withLock { $0[id] = nil } }

    func commitAll() {
        // Those that have ended throw.
        for entry in entries.withLock({ Array($0.values) }) { try? entry.reservation?.commit() }
    }
}
