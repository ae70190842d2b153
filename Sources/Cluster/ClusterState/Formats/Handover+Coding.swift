import Basics
import LimiterCore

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
        return Handover(reservations: reservations, lentUntil: try readPoint())
    }
}
