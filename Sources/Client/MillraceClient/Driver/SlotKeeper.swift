import MillraceLimiterCore
import MillraceSlots
import MillraceSystemTime
import Synchronization

/// Keeps one slot for a caller: it renews the lease while the caller works.
final class SlotKeeper: Sendable {
    private let client: MillraceClient
    /// Nil once it is lost.
    private let lease: Mutex<SlotCache.Lease?>
    let slot: MillraceClient.Slot
    private let id: SlotID

    init(_ lease: SlotCache.Lease, of client: MillraceClient) {
        self.client = client
        self.lease = Mutex(lease)
        slot = MillraceClient.Slot(number: lease.slot, generation: lease.generation)
        id = lease.id
    }

    /// Keeps renewing the lease. Throws if it is still not renewed when a tenth of it is left.
    func run() async throws {
        guard var (end, duration) = lease.withLock({ $0.map { ($0.end, $0.duration) } }) else { return }
        let driver = client.driver
        var jumps = driver.clockJumps.load(ordering: .relaxed)
        while true {
            let due = end + -(duration / 3 * 2)
            // After a clock jump, the elapsed time is unknown. So check for jumps often, and renew at once.
            while SystemClock.now() < due, driver.clockJumps.load(ordering: .relaxed) == jumps {
                try await Task.sleep(for: .nanoseconds(min(due - SystemClock.now(), duration / 20)))
            }
            jumps = driver.clockJumps.load(ordering: .relaxed)
            let last = end + -(duration / 10)
            let sent = SystemClock.now()
            guard sent < last else { throw lose() }
            switch try await client.ask(.renew(id), timeout: last - sent) {
            case .granted(_, _, let left, _):
                end = sent + max(0, left)
                duration = end - SystemClock.now()
                lease.withLock { lease in
                    lease?.end = end
                    lease?.duration = duration
                }
            case .unavailable where SystemClock.now() < last:
                // Another node may know more.
                try await Task.sleep(for: .nanoseconds(duration / 100))
            case .unknown: throw lose("was not renewed, because its rule has fewer slots now or its lease is over")
            default: throw lose()
            }
        }
    }

    private func lose(_ reason: String = "could not be renewed in time, and somebody else may have it soon")
        -> MillraceClientError
    {
        lease.withLock { $0 = nil }
        return MillraceClientError(
            .slotLost,
            "slot \(slot.number) \(reason): the work was cancelled"
        )
    }

    /// Ends the caller's work. The next caller of this process may get the slot.
    func end() {
        if let lease = lease.withLock({ $0 }),
            client.driver.slotCache.withLock({ $0.keep(lease, now: SystemClock.now()) })
        {
            return
        }
        client.driver.slotCache.withLock { $0.forget(id) }
        client.driver.submit(.giveBack(id))
    }
}
