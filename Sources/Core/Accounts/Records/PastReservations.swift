import MillraceBasics
import MillraceLimiterCore

/// The ids of the last reservations that were settled, and of the last ones that expired. They tell a caller whose
/// commit comes too late what has happened.
///
/// Adding an id only writes one word, since each commit does it. The rare look-up reads all of them.
struct PastReservations: Sendable {
    private var settled: Ring = Ring()
    private var expired: Ring = Ring()

    /// The number of ids that are kept of each kind.
    static let capacity: Int = 4_096

    mutating func add(_ id: UInt64, _ end: ReservationEnd) {
        switch end {
        case .settled: settled.add(id)
        case .expired: expired.add(id)
        }
    }

    subscript(id: UInt64) -> ReservationEnd? {
        settled.ids.contains(id) ? .settled : expired.ids.contains(id) ? .expired : nil
    }

    func encode(into writer: inout ByteWriter) {
        for ring in [settled, expired] { writer.write(each: ring.oldestFirst) { $0.write($1) } }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for end in [ReservationEnd.settled, .expired] {
            for _ in 0..<(try reader.readCount(limit: Self.capacity, bytesEach: 8)) { add(try reader.read(), end) }
        }
    }

    private struct Ring: Sendable {
        private(set) var ids: [UInt64] = []
        private var oldest: Int = 0

        var oldestFirst: [UInt64] { Array(ids[oldest...] + ids[..<oldest]) }

        mutating func add(_ id: UInt64) {
            guard ids.count == PastReservations.capacity else { return ids.append(id) }
            ids[oldest] = id
            oldest = (oldest + 1) % PastReservations.capacity
        }
    }
}
