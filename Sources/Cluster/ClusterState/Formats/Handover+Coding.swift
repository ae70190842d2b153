import MillraceBasics
import MillraceLimiterCore

extension ByteWriter {
    mutating func write(handover: Handover?) {
        write(handover != nil)
        guard let handover else { return }
        write(each: handover.reservations) { writer, reservation in
            writer.write(reservation.key)
            writer.write(reservation.id)
            for time in [reservation.soonest, reservation.end, reservation.expiry] { writer.write(time.ns) }
        }
        write(handover.lentUntil.ns)
        write(each: handover.pieces) { writer, piece in
            writer.write(piece.key)
            writer.write(piece.kind.rawValue)
            writer.write(piece.start.ns)
            writer.write(piece.end.ns)
        }
        write(handover.hasAllPieces)
        for list in [handover.usage, handover.crashCosts] {
            write(each: list) { writer, usage in
                writer.write(usage.key)
                writer.write(usage.tat.ns)
            }
        }
        write(each: handover.unharmed) { writer, key in writer.write(key) }
        write(each: handover.turns) { writer, turn in
            writer.write(turn.key)
            writer.write(turn.id)
            for time in [turn.start, turn.end, turn.due] { writer.write(time.ns) }
            writer.write(turn.lag)
        }
        write(handover.otherTurnsUntil.ns)
        write(handover.followed)
    }
}

extension ByteReader {
    mutating func readHandover() throws(DecodingFailure) -> Handover? {
        guard try readBool() else { return nil }
        let reservations: [Handover.Reservation] = try readEach(limit: Handover.maximumReservations, bytesEach: 48) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Handover.Reservation in
            Handover.Reservation(
                key: try reader.readBucketID(), id: try reader.read(), soonest: try reader.readPoint(),
                end: try reader.readPoint(), expiry: try reader.readPoint())
        }
        var handover = Handover(reservations: reservations, lentUntil: try readPoint())
        handover.pieces = try readEach(limit: Handover.maximumPieces, bytesEach: 33) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Handover.Piece in
            let key: BucketID = try reader.readBucketID()
            guard let kind = Handover.Piece.Kind(rawValue: try reader.read()) else {
                throw DecodingFailure("an unknown kind of span in a release, before offset \(reader.consumed)")
            }
            return Handover.Piece(key: key, kind: kind, start: try reader.readPoint(), end: try reader.readPoint())
        }
        handover.hasAllPieces = try readBool()
        (handover.usage, handover.crashCosts) = (try readUsage(), try readUsage())
        handover.unharmed = try readEach(limit: Handover.maximumPieces, bytesEach: 16) {
            (reader: inout ByteReader) throws(DecodingFailure) -> BucketID in try reader.readBucketID()
        }
        handover.turns = try readEach(limit: Handover.maximumReservations, bytesEach: 56) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Handover.Turn in
            var turn = Handover.Turn(
                key: try reader.readBucketID(), id: try reader.read(), start: try reader.readPoint(),
                end: try reader.readPoint(), due: try reader.readPoint())
            turn.lag = try reader.read()
            guard (0...AxisLag.longest).contains(turn.lag) else {
                throw DecodingFailure("an impossible lag of a turn in a release, before offset \(reader.consumed)")
            }
            return turn
        }
        (handover.otherTurnsUntil, handover.followed) = (try readPoint(), try read())
        return handover
    }

    private mutating func readUsage() throws(DecodingFailure) -> [Handover.Usage] {
        try readEach(limit: Handover.maximumPieces, bytesEach: 24) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Handover.Usage in
            Handover.Usage(key: try reader.readBucketID(), tat: try reader.readPoint())
        }
    }
}
