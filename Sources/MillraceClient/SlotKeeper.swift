import Slots
import Synchronization

/// Keeps one slot for a caller: it renews the lease while the caller works.
final class SlotKeeper: Sendable {
    private let client: MillraceClient
    /// Nil once it is lost.
    private let lease: Mutex<SlotShelf.Lease?>
    let slot: MillraceClient.Slot
    private let id: SlotID

    init(_ lease: SlotShelf.Lease, of client: MillraceClient) {
        self.client = client
        self.lease = Mutex(lease)
        slot = lease.slot
        id = lease.id
    }

    /// Renews the lease again and again. Throws when that fails, a tenth of the lease before its end.
    func run() async throws {
        guard var (end, duration) = lease.withLock({ $0.map { ($0.end, $0.duration) } }) else { return }
        let driver = client.driver
        var jumps = driver.clockJumps.load(ordering: .relaxed)
        while true {
            let due = end - duration * 2 / 3
            // After a jump of the clock, nobody knows how much time has passed. So look often, and ask at once.
            while .now < due, driver.clockJumps.load(ordering: .relaxed) == jumps {
                try await Task.sleep(until: min(due, .now + duration / 20))
            }
            jumps = driver.clockJumps.load(ordering: .relaxed)
            let last = end - duration / 10
            let sent = ContinuousClock.now
            guard sent < last else { throw lose() }
            switch try await client.ask(.renew(id), patience: (last - sent).nanoseconds) {
            case .granted(_, _, let left):
                end = sent + .nanoseconds(left)
                duration = end - .now
                lease.withLock { lease in
                    lease?.end = end
                    lease?.duration = duration
                }
            case .unavailable where .now < last:
                // Another node may know more.
                try await Task.sleep(for: duration / 100)
            default: throw lose()
            }
        }
    }

    private func lose() -> MillraceClientError {
        lease.withLock { $0 = nil }
        return MillraceClientError(
            .slotLost,
            "slot \(slot.number) could not be renewed in time, and somebody else may have it soon: the work was cancelled"
        )
    }

    /// Ends the caller's work. The next caller of this process may get the slot.
    func end() {
        if let lease = lease.withLock({ $0 }), client.shelf.keep(lease, now: .now) { return }
        client.shelf.forget(id)
        client.driver.submit(.giveBack(id))
    }
}
