import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore

// A release says which parts of each key's usage are spent, free or still with a holder. So the next owner can take
// tokens back as this one would have (docs/internals/proof.md, "Tokens that come back").

extension Tenure {
    func isAboutToMove(at axis: AxisTime) -> Bool { axis - wantedAt <= Loans.returningTime }

    /// What the release tells the next owner besides the `tat`s. If not all keys fit, those with free time or turns go
    /// first.
    func handover(axis: AxisTime) -> Handover {
        var handover = Handover(reservations: [], lentUntil: max(lentUntil, earlier.spendableUntil))
        var (first, others): ([[Handover.Piece]], [[Handover.Piece]]) = ([], [])
        buckets.forEach { id, record in
            guard !record.isAllSpent(at: axis) else { return }
            let pieces: [Handover.Piece] = pieces(of: id, record, axis: axis)
            let holdsTokens: Bool = pieces.contains { $0.kind == .free } || !turns[id].isEmpty
            if holdsTokens { first.append(pieces) } else { others.append(pieces) }
        }
        handover.hasAllPieces = axis >= earlier.spentAt
        var named: [BucketID] = []
        if !handover.hasAllPieces { others.removeAll { !$0.contains { $0.kind == .crashCost } } }
        for pieces in first + others {
            let fits: Bool = handover.pieces.count + pieces.count <= Handover.maximumPieces
            if fits { handover.pieces += pieces } else { handover.hasAllPieces = false }
            if fits, let key = pieces.first?.key { named.append(key) }
        }
        let room: Int = Handover.maximumReservations
        (handover.turns, handover.otherTurnsUntil) = turns.handover(of: named, limit: room, axis: axis)
        let places: Int = Handover.maximumPieces - handover.pieces.count
        handover.usage = Array(knownUsage(axis: axis).prefix(places))
        return handover
    }

    private func pieces(of id: BucketID, _ record: BucketRecord, axis: AxisTime) -> [Handover.Piece] {
        var (pieces, next): ([Handover.Piece], AxisTime) = ([], axis)
        func add(_ kind: Handover.Piece.Kind?, upTo end: AxisTime) {
            if let kind, next < end { pieces.append(Handover.Piece(key: id, kind: kind, start: next, end: end)) }
            next = max(next, end)
        }
        var parts: [ReturnedSpans.Part] = returned.parts(of: id, at: axis)
        if record.spentStart < record.spentEnd {
            parts.append(ReturnedSpans.Part(start: record.spentStart, free: record.spentEnd, end: record.spentEnd))
        }
        var cost: Int64 = crashCosts.time(of: id, at: axis)
        func addUnknown(upTo end: AxisTime) {
            let part: Int64 = min(cost, max(0, end - next))
            cost -= part
            add(.crashCost, upTo: next + part)
            add(record.hasLent ? .lent : .held, upTo: end)
        }
        for part in parts.sorted(by: { $0.start < $1.start }) {
            addUnknown(upTo: part.start)
            add(nil, upTo: part.free)
            add(.free, upTo: part.end)
        }
        addUnknown(upTo: record.tat)
        return pieces
    }

    /// Starts from what earlier tenures have left. `handover` is nil after a crash, and only a crash raises the floor.
    mutating func inherit(_ handover: Handover?, log: borrowing RangeState) {
        let axis: AxisTime = axis(at: since)
        earlier = EarlierTenures(handover, crashedUntil: log.floor + parameters.grace + Loans.longestLife, axis: axis)
        turns.incompleteUntil = handover?.otherTurnsUntil ?? .never
        unopenedKeys = log.bounds.count
        let byKey: [BucketID: [Handover.Piece]] = Dictionary(grouping: handover?.pieces ?? [], by: \.key)
        for id in byKey.keys.sorted() { inherit(byKey[id]!, of: id, log: log, axis: axis) }
        for usage in handover?.usage ?? [] { inherit(usage, log: log, axis: axis) }
    }

    mutating func inherit(_ pieces: [Handover.Piece], of id: BucketID, log: borrowing RangeState, axis: AxisTime) {
        guard var bucket = bucket(of: id, log: log, axis: axis) else { return }
        for piece in pieces {
            let (spent, start): (AxisTime, AxisTime) = (bucket.record.spentStart, max(piece.start, axis))
            guard spent <= start, start < piece.end, piece.end <= bucket.tat else { continue }
            bucket.record.spentStart = piece.end
            if piece.kind == .free {
                bucket.record.mayFall = true
            } else {
                earlier.add(AxisSpan(start: start, end: piece.end), of: id)
            }
            if piece.kind == .crashCost { crashCosts.add(piece.end - start, to: id, at: axis) }
            if piece.kind == .lent {
                bucket.record.loans = .something
                if start - axis < HeldSpan.longLife { bucket.record.isEstimate = true }
            }
            let part = ReturnedSpans.Part(start: spent, free: start, end: piece.kind == .free ? piece.end : start)
            if part.start < part.end { returned.add(part, to: &bucket, at: axis) }
        }
        update(bucket, axis: axis)
    }

    /// Counts a key's inherited spans as spent, once nobody can spend them, since holders settle nothing with a later
    /// tenure. It does so only if a caller gives back more `time` than is known to be spent.
    mutating func settleInherited(for time: Int64, of bucket: inout OwnedBucket, axis: AxisTime) {
        guard axis >= earlier.spendableUntil, spentTime(of: bucket, axis: axis) < time,
            turns[bucket.id].allSatisfy({ $0.lag == 0 || $0.due <= axis })
        else { return }
        _ = turns.take(of: bucket.id) { $0.lag > 0 }
        for span in earlier.takeSpans(of: bucket.id, axis: axis) {
            takeBack(SettledSpan(start: span.start, end: span.end, used: span.length), to: &bucket, axis: axis)
        }
    }
}
