import Synchronization

/// The reservations that bill their progress, so that a client that shuts down can end them.
final class OpenStreams: Sendable {
    /// It is weak, since a reservation ends when the application drops it.
    private struct Entry: Sendable { weak var reservation: MillraceClient.Reservation? }

    /// Nil once the client shuts down.
    private let entries = Mutex<[ObjectIdentifier: Entry]?>([:])

    /// Returns false if it comes too late for ``stopAll()``.
    func add(_ reservation: MillraceClient.Reservation) -> Bool {
        entries.withLock { entries in
            entries?[ObjectIdentifier(reservation)] = Entry(reservation: reservation)
            return entries != nil
        }
    }

    func remove(_ id: ObjectIdentifier) { entries.withLock { _ = $0?.removeValue(forKey: id) } }

    func stopAll() {
        let open: [ObjectIdentifier: Entry] = entries.withLock { $0.take() } ?? [:]
        for entry in open.values { entry.reservation?.stop() }
    }
}
