import MillraceClusterState
import MillraceLimiterCore

// A quiet key's bound in the log says nearly all that its record does. To save memory, the owner drops the record, and
// keeps the difference as a small note beside the bound. It rebuilds the record when the key returns.

/// What the record of a quiet key says beyond its bound.
///
/// The note is not replicated. The record that is made from it is the same, so no caller can tell. Without a note, the
/// key would lose its look-ahead and the margin each time, as in a crash. Lowering each quiet key's bound to its `tat`
/// instead would double the bounds in the log.
struct RecordNote {
    /// How far the bound is ahead of the `tat`.
    private var lookAhead: Int64
    private var isEstimate: Bool
    private var mayFall: Bool
    private var hasLent: Bool
    /// How many tokens before the `tat` the owner has spent itself; ``allSpent`` if that is all the key has used.
    private var spentTokens: Int64

    private static let allSpent: Int64 = 63

    /// Nil unless the record can be made again from the note and the bound.
    init?(_ record: BucketRecord, interval: Int64, axis: AxisTime) {
        (lookAhead, isEstimate, mayFall) = (record.proposed - record.tat, record.isEstimate, record.mayFall)
        hasLent = record.hasLent
        // A release looks for allowances only in records.
        guard !hasLent || record.isAllSpent(at: axis) else { return nil }
        guard (0...Tenure.negligibleLookAhead).contains(lookAhead) else { return nil }
        spentTokens = 0
        guard record.spentEnd > max(record.spentStart, axis) else { return }
        let (tokens, rest) = (record.spentEnd - record.spentStart).quotientAndRemainder(dividingBy: interval)
        let isAll: Bool = record.spentStart <= axis
        guard record.spentEnd == record.tat, isAll || rest == 0 && tokens < RecordNote.allSpent else { return nil }
        spentTokens = isAll ? RecordNote.allSpent : tokens
    }

    /// Nil for 0, which is no note.
    init?(bits: UInt64) {
        guard bits != 0 else { return nil }
        (lookAhead, spentTokens) = (Int64(bits >> 9) - 1, Int64(bits & 63))
        (isEstimate, mayFall, hasLent) = (bits & 256 != 0, bits & 128 != 0, bits & 64 != 0)
    }

    /// Half a second fits into the upper 29 of ``BoundTable/noteBits``.
    var bits: UInt64 {
        let flags: UInt64 = (isEstimate ? 256 : 0) | (mayFall ? 128 : 0) | (hasLent ? 64 : 0)
        return UInt64(lookAhead + 1) << 9 | flags | UInt64(spentTokens)
    }

    /// The record, without its tag.
    func record(of bound: Bound, axis: AxisTime) -> BucketRecord {
        var record = BucketRecord(tat: bound.time - lookAhead, proposed: bound.time)
        (record.isEstimate, record.mayFall, record.loans) = (isEstimate, mayFall, hasLent ? .something : .nothing)
        guard spentTokens > 0, record.tat > axis else { return record }
        let isAll: Bool = spentTokens == RecordNote.allSpent
        record.spentStart = isAll ? axis : record.tat - spentTokens * bound.tag.emissionInterval
        record.spentEnd = record.tat
        return record
    }
}

extension Tenure {
    /// Rebuilds a live key's record from the log's replica. The tag is returned separately. If this tenure has no note
    /// of the key, all that the bound covers counts as used.
    func loggedRecord(
        of id: BucketID, log: borrowing RangeState, axis: AxisTime
    ) -> (record: BucketRecord, tag: LimitTag, isNoted: Bool)? {
        guard let (bound, bits) = log.bounds.noted(id), bound.time + parameters.margin > axis else {
            return nil
        }
        let note: RecordNote? = log.bounds.notes.epoch == epoch ? RecordNote(bits: bits) : nil
        var record: BucketRecord =
            note?.record(of: bound, axis: axis)
            ?? BucketRecord(tat: bound.time + parameters.margin, proposed: bound.time, isEstimate: log.floor > .never)
        if note == nil { (record.spentStart, record.spentEnd) = (axis, record.tat) }
        // The bound includes what was carried over.
        record.carriedOver = AxisTime(ns: 0)
        return (record, bound.tag, note != nil)
    }

    /// The number of keys that have a note in place of a record.
    func notedKeys(log: borrowing RangeState) -> Int {
        log.bounds.notes.epoch == epoch ? max(0, log.bounds.notes.count - revived.count) : 0
    }

    /// The note that can replace a record: 0 if the bound alone says the same, and nil if the record must stay.
    func note(for record: BucketRecord, of id: BucketID, log: borrowing RangeState, axis: AxisTime) -> UInt64? {
        guard record.proposed > axis, record.loweredAt <= log.appliedBounds, record.carriedOver <= axis,
            record.lendingPause == 0, !record.hearsOfSpending
        else { return nil }
        let tag: LimitTag = tags[record.tag]
        let isAsLogged: Bool =
            record.tat == record.proposed + parameters.margin && (record.isEstimate || log.floor == .never)
            && !record.mayFall && !record.hasLent
            && record.spentStart <= axis && record.spentEnd == record.tat
        let bits: UInt64? = isAsLogged ? 0 : RecordNote(record, interval: tag.emissionInterval, axis: axis)?.bits
        guard bits != nil, activities.find(id) == nil, returned.parts(of: id, at: axis).isEmpty,
            !earlier.hasSpans(of: id), turns[id].isEmpty, !proposed.isRepeating(id), reported.find(id) == nil,
            log.bounds[id] == Bound(id: id, time: record.proposed, tag: tag)
        else { return nil }
        return bits
    }
}
