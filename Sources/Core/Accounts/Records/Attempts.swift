import MillraceLimiterCore

/// The attempts that have met a call's id under one of its keys: the one that has counted it, and those that were
/// replayed (docs/internals/log.md, "Withdrawal").
///
/// The call's claim names the first attempt, so a call without a repeat takes no more memory. Each replay adds a
/// numbered *record* among the ordinary ids, and so does the first attempt's withdrawal. A record is younger than its
/// call, so none is forgotten while the call can be withdrawn.
struct Attempts {
    private struct Record {
        let serial: UInt32
        /// See ``Invocation/attempt``.
        let invocation: UInt32
        var isWithdrawn: Bool = false
    }

    /// The identity under which the call is remembered.
    private let call: BucketID
    /// The serial number of the first attempt. Records have it too, since an earlier call may have had the same id.
    private let first: UInt32
    private var records: [Record] = []
    /// How long a new record must last, in nanoseconds.
    private let life: Int64

    /// A call with more replays stays, so that a loop of repeats cannot fill the memory for ids.
    static let maximumReplays: Int = 16

    /// Nil if the call is not remembered, or can no longer be withdrawn.
    init?(of call: BucketID, in ids: borrowing RememberedCalls, at clock: ClusterClock) {
        guard let (claim, age) = ids.claim(call, at: clock), claim.serial != 0, age * 1_000_000_000 <= Invocation.life
        else { return nil }
        self.call = call
        first = claim.serial
        life = min(Invocation.life, ids.entry(call, at: clock)!.life(at: clock))
        while let entry = ids.entry(identity(ofRecord: records.count), at: clock), entry.fingerprint >> 32 == first {
            records.append(
                Record(
                    serial: UInt32(truncatingIfNeeded: entry.result),
                    invocation: UInt32(truncatingIfNeeded: entry.fingerprint), isWithdrawn: entry.result >> 32 != 0))
        }
    }

    /// The serial numbers of those that were not withdrawn.
    var standing: [UInt32] {
        (records.contains { $0.serial == first } ? [] : [first]) + records.filter { !$0.isWithdrawn }.map(\.serial)
    }

    /// Notes a replay. If it cannot be withdrawn, or finds no memory, the call stays.
    mutating func add(_ id: CallID, in ids: inout RememberedCalls, at clock: ClusterClock) {
        // A call may name a key twice.
        guard !standing.contains(id.serial) else { return }
        guard id.serial != 0, id.use == .record, records.count(where: { $0.serial != first }) < Attempts.maximumReplays
        else { return close(in: &ids, at: clock) }
        records.append(Record(serial: id.serial, invocation: id.attempt))
        store(recordAt: records.count - 1, in: &ids, at: clock)
    }

    /// Takes off one of the ``standing`` attempts.
    mutating func withdraw(_ id: CallID, in ids: inout RememberedCalls, at clock: ClusterClock) {
        let index: Int = records.firstIndex { $0.serial == id.serial } ?? records.count
        if index == records.count { records.append(Record(serial: id.serial, invocation: id.attempt)) }
        records[index].isWithdrawn = true
        store(recordAt: index, in: &ids, at: clock)
    }

    /// Lets no withdrawal change the call any more.
    func close(in ids: inout RememberedCalls, at clock: ClusterClock) {
        ids.update(call, at: clock) { _, claim in claim!.serial = 0 }
    }

    /// Removes all traces of the attempts. The tombstones of undos stay.
    func forget(in ids: inout RememberedCalls, at clock: ClusterClock) {
        for (index, record) in records.enumerated() {
            Invocation(call: call, attempt: record.invocation).forgetReplay(in: &ids, at: clock)
            ids.set(identity(ofRecord: index), to: nil)
        }
    }

    /// It differs from the call's identity in other bits than those of invocations and of parts do.
    private func identity(ofRecord index: Int) -> BucketID {
        BucketID(high: call.high, low: call.low ^ UInt64(index + 1))
    }

    private func store(recordAt index: Int, in ids: inout RememberedCalls, at clock: ClusterClock) {
        let record: Record = records[index]
        ids.add(
            identity(ofRecord: index), fingerprint: UInt64(first) << 32 | UInt64(record.invocation),
            result: (record.isWithdrawn ? 1 << 32 : 0) | UInt64(record.serial), life: life, at: clock)
    }
}
