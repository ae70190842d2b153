import MillraceLimiterCore

/// One invocation of a call, for one of the call's keys.
///
/// The invocation that has counted a call is named in the call's claim. Any other gets a *mark* among the ordinary ids
/// once it has had a replay, and each gets one when it is undone. The mark lies next to the call's entry, so looking
/// for both costs one miss of the cache.
struct Invocation {
    /// What the log knows of it.
    enum Standing: Equatable {
        case stranger
        /// It was told that the call has passed.
        case caller
        /// It was told that of an earlier call with this id, whose reservation was cancelled.
        case formerCaller
        /// Its attempts count nothing any more.
        case undone(UndoOutcome, fingerprint: UInt64)
    }

    /// The identity under which its call is remembered.
    let call: BucketID
    let attempt: UInt32

    /// For so long, a call can be undone, and an undo keeps late attempts out: an hour.
    static let life: Int64 = 3_600_000_000_000
    /// The result in the mark of a replay. Its fingerprint names the invocation that has counted the call.
    private static let replayed: UInt64 = 1 << 8

    private var mark: BucketID { BucketID(high: call.high, low: call.low ^ UInt64(attempt) << 16) }

    func standing(in ids: borrowing RememberedCalls, at clock: ClusterClock) -> Standing {
        guard attempt != 0 else { return .stranger }
        let mark: RememberedCalls.Entry? = ids.entry(mark, at: clock)
        if let mark, let outcome = UInt8(exactly: mark.result).flatMap(UndoOutcome.init) {
            return .undone(outcome, fingerprint: mark.fingerprint)
        }
        let first: UInt32 = ids.claim(call, at: clock)?.claim.attempt ?? 0
        guard first != attempt else { return .caller }
        guard let mark else { return .stranger }
        return mark.fingerprint == first ? .caller : .formerCaller
    }

    /// Whether it has a mark. If not, and if its call is not remembered either, it is a stranger.
    func isMarked(in ids: borrowing RememberedCalls, at clock: ClusterClock) -> Bool {
        attempt != 0 && ids.entry(mark, at: clock) != nil
    }

    /// Notes that it has had a replay. Without an attempt or without memory, it can never undo that.
    func noteReplay(of id: CallID, in ids: inout RememberedCalls, at clock: ClusterClock) {
        guard standing(in: ids, at: clock) == .stranger, let entry = ids.entry(call, at: clock) else { return }
        let isNamed: Bool = attempt != 0 && id.use != .refuse
        let first: UInt32? = ids.claim(call, at: clock)?.claim.attempt
        // Once its call is forgotten, it is a stranger again. But a job may reserve anew, and must keep it out.
        let life: Int64 = min(Invocation.life, id.reservation == 0 ? entry.life(at: clock) : .max)
        if isNamed {
            ids.add(mark, fingerprint: UInt64(first ?? 0), result: Invocation.replayed, life: life, at: clock)
        }
        guard first != nil else { return }
        ids.update(call, at: clock) { _, claim in
            claim!.callers = isNamed && claim!.callers < .max ? claim!.callers + 1 : .max
        }
    }

    /// Removes the mark of its replay, because its call was withdrawn.
    func forgetReplay(in ids: inout RememberedCalls, at clock: ClusterClock) {
        if attempt != 0, ids.entry(mark, at: clock)?.result == Invocation.replayed { ids.set(mark, to: nil) }
    }

    /// Leaves the tombstone that answers its later attempts and undos.
    func end(as outcome: UndoOutcome, fingerprint: UInt64, in ids: inout RememberedCalls, at clock: ClusterClock) {
        ids.add(mark, fingerprint: fingerprint, result: UInt64(outcome.rawValue), life: Invocation.life, at: clock)
    }
}
