import Slots
import Synchronization

/// Slots that this process keeps for its next callers, so that most of them need no message to a node.
///
/// A slot lies here for a moment only. It goes back at once when its node says that somebody else waits.
final class SlotShelf: Sendable {
    /// Whose slots they are. Callers with another client's name count for another share.
    struct Place: Hashable, Sendable {
        var rule: String
        var key: String
        var client: String
    }

    /// A slot, and how long this process may believe that it has it.
    struct Lease: Sendable {
        var id: SlotID
        var slot: MillraceClient.Slot
        var place: Place
        var end: ContinuousClock.Instant
        var duration: Duration
        /// The number of callers to whom it was passed on.
        var uses: UInt64 = 0
    }

    private struct State {
        var idle: [Place: [(lease: Lease, until: ContinuousClock.Instant)]] = [:]
        var count = 0
        /// The slots that callers have or wait for, unless somebody else wants them.
        var keepable: Set<SlotID> = []
    }

    /// How long a slot lies here at most.
    static let time = Duration.milliseconds(100)
    /// The maximum number of slots here. Others go back at once.
    static let maximumCount = 1_024

    private let state = Mutex(State())

    /// Records that a caller asks for a slot. Either ``keep(_:now:)`` or ``forget(_:)`` follows.
    func expect(_ id: SlotID) { state.withLock { _ = $0.keepable.insert(id) } }

    /// Records that a caller has not got its slot, or has lost it.
    func forget(_ id: SlotID) { state.withLock { _ = $0.keepable.remove(id) } }

    /// Takes a slot for another caller; nil if there is none.
    func take(_ place: Place, now: ContinuousClock.Instant) -> Lease? {
        state.withLock { state in
            guard let (kept, until) = state.idle[place]?.popLast() else { return nil }
            state.count -= 1
            if state.idle[place]?.isEmpty == true { state.idle[place] = nil }
            // The loop gives back what is too old.
            guard until > now, kept.end > now else {
                state.idle[place, default: []].append((kept, until))
                state.count += 1
                return nil
            }
            state.keepable.insert(kept.id)
            var lease = kept
            lease.uses += 1
            lease.slot = MillraceClient.Slot(number: lease.slot.number, generation: lease.slot.generation + 1)
            return lease
        }
    }

    /// Keeps a slot whose caller has finished. False if it must go back.
    func keep(_ lease: Lease, now: ContinuousClock.Instant) -> Bool {
        state.withLock { state in
            guard state.keepable.remove(lease.id) != nil, state.count < SlotShelf.maximumCount,
                lease.uses + 1 < SlotTable.callersPerGrant,
                lease.end - now > lease.duration / 2
            else { return false }
            state.idle[lease.place, default: []].append((lease, now + SlotShelf.time))
            state.count += 1
            return true
        }
    }

    /// Records that somebody else waits for such a slot. Returns whether it lay here and must go back.
    func want(_ id: SlotID) -> Bool {
        state.withLock { state in
            for (place, leases) in state.idle {
                guard let at = leases.firstIndex(where: { $0.lease.id == id }) else { continue }
                state.idle[place]!.remove(at: at)
                if state.idle[place]!.isEmpty { state.idle[place] = nil }
                state.count -= 1
                return true
            }
            state.keepable.remove(id)
            return false
        }
    }

    /// The process is connected to another node. That node does not know which slots this process has, and could not
    /// say that somebody else waits. Returns the slots that go back.
    func moved() -> [SlotID] {
        state.withLock { $0.keepable = [] }
        return takeOverdue(now: .now, all: true)
    }

    /// Takes the slots that have lain here for too long, or all.
    func takeOverdue(now: ContinuousClock.Instant, all: Bool = false) -> [SlotID] {
        state.withLock { state in
            guard state.count > 0 else { return [] }
            var overdue: [SlotID] = []
            for (place, leases) in state.idle {
                let left = leases.filter { !all && $0.until > now }
                guard left.count < leases.count else { continue }
                overdue += leases.filter { all || $0.until <= now }.map(\.lease.id)
                state.idle[place] = left.isEmpty ? nil : left
            }
            state.count -= overdue.count
            return overdue
        }
    }
}
