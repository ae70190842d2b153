import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

/// When the tokens of a tenure's open reservations will have drained. A key's tokens drain in the order in which they
/// were taken.
struct ReservedTokens {
    private typealias Entry = Handover.Reservation

    /// By the key's identity, oldest first.
    private var entries: [BucketID: [Entry]] = [:]
    private var count: Int = 0

    /// Further reservations of a range count as if nothing were ahead of them.
    static let maximumCount: Int = Handover.maximumReservations

    init(_ known: [Handover.Reservation] = []) {
        (entries, count) = (Dictionary(grouping: known, by: \.key), known.count)
    }

    var all: [Handover.Reservation] { entries.keys.sorted().flatMap { entries[$0]! } }

    /// Notes tokens that take `time` to drain, at the end of `usage`.
    mutating func add(_ id: UInt64, time: Int64, of key: BucketID, usage: Int64, axis: AxisTime) {
        guard count < ReservedTokens.maximumCount else { return }
        entries[key, default: []].append(
            Entry(
                key: key, id: id, soonest: axis + time, end: axis + max(time, usage),
                expiry: axis + JointCall.maximumLife))
        count += 1
    }

    /// Ends a reservation, and returns how much of its last `unused` time has not drained. Nil if it is not known.
    mutating func end(_ refund: Refund, unused: Int64, axis: AxisTime) -> Int64? {
        let key: BucketID = refund.key
        // A call that tries again reserves under the same id.
        let open: Int? = entries[key]?.firstIndex { $0.id == refund.reservation && $0.end > .never }
        guard let at = open ?? entries[key]?.firstIndex(where: { $0.id == refund.reservation }) else { return nil }
        let time: Int64 = max(0, min(unused, entries[key]![at].end - axis))
        advance(of: key, by: time, from: at + 1)
        // A repeat may overtake the first attempt, which must then find that nothing is left.
        (entries[key]![at].soonest, entries[key]![at].end) = (.never, .never)
        guard !refund.isRepeat else { return time }
        entries[key]!.remove(at: at)
        count -= 1
        if entries[key]!.isEmpty { entries[key] = nil }
        return time
    }

    /// Notes that tokens have come back. They were ahead of the key's reservations from `first` and from `takenAt` on.
    mutating func advance(of key: BucketID, by time: Int64, from first: Int = 0, takenAt: AxisTime = .never) {
        update(key, from: first) { entry in
            if entry.expiry - JointCall.maximumLife >= takenAt { entry.end = max(entry.soonest, entry.end - time) }
        }
    }

    mutating func convert(of key: BucketID, from old: LimitTag, to new: LimitTag, axis: AxisTime) {
        update(key, from: 0) { entry in
            entry.soonest = axis + old.convert(entry.soonest - axis, to: new)
            entry.end = axis + old.convert(entry.end - axis, to: new)
        }
    }

    /// Notes that a key was reset, so that its reservations bring nothing back.
    mutating func forget(_ key: BucketID) { update(key, from: 0) { ($0.soonest, $0.end) = (.never, .never) } }

    mutating func expire(at axis: AxisTime) {
        guard count > 0 else { return }
        // While there are few, drained ones stay, because the log hears late of a faster rate.
        let keepsDrained: Bool = count <= ReservedTokens.maximumCount / 16
        keep { axis < $0.end || keepsDrained && axis < $0.expiry }
        // Expired ones stay while there is room, because those of embedded clients may last longer.
        if count > ReservedTokens.maximumCount / 8 * 7 { keep { axis < $0.expiry } }
    }

    private mutating func keep(where stays: (Entry) -> Bool) {
        entries = entries.mapValues { $0.filter(stays) }.filter { !$0.value.isEmpty }
        count = entries.values.reduce(0) { $0 + $1.count }
    }

    private mutating func update(_ key: BucketID, from first: Int, _ body: (inout Entry) -> Void) {
        guard count > 0, var list = entries.removeValue(forKey: key) else { return }
        for i in first..<list.count { body(&list[i]) }
        entries[key] = list
    }
}
