import MillraceBasics
import MillraceLimiterCore

/// The ids of the last reservations that were settled, and of the last ones that expired. They tell a caller whose
/// commit comes too late what has happened.
///
/// Adding an id only writes one word, since each commit does it. The rare look-up reads all of them.
struct PastReservations: Sendable {
    private var settled: Ring = Ring()
    private var expired: Ring = Ring()
    /// For those among the expired ones that have billed their progress: that of each permit.
    private(set) var billed: [UInt64: [Int64]] = [:]

    /// The number of ids that are kept of each kind.
    static let capacity: Int = 4_096

    mutating func add(_ id: UInt64, _ end: ReservationEnd, billed progress: [Int64]? = nil) {
        switch end {
        case .settled: settled.add(id)
        case .expired:
            if let oldest = expired.add(id) { billed[oldest] = nil }
            billed[id] = progress
        }
    }

    /// Nobody may charge the rest of such a reservation again.
    mutating func noteLateEnd(of id: UInt64) {
        settled.add(id)
        billed[id] = nil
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

    func encodeBilled(into writer: inout ByteWriter) {
        for id in expired.oldestFirst { writer.write(each: billed[id] ?? []) { $0.write(varying: $1) } }
    }

    mutating func readBilled(from reader: inout ByteReader) throws(DecodingFailure) {
        for id in expired.oldestFirst {
            if let list = try ActualCosts(from: &reader, isList: true).list, !list.isEmpty { billed[id] = list }
        }
    }

    private struct Ring: Sendable {
        private(set) var ids: [UInt64] = []
        private var oldest: Int = 0

        var oldestFirst: [UInt64] { Array(ids[oldest...] + ids[..<oldest]) }

        /// Returns the id whose place it takes.
        @discardableResult
        mutating func add(_ id: UInt64) -> UInt64? {
            guard ids.count == PastReservations.capacity else {
                ids.append(id)
                return nil
            }
            defer { (ids[oldest], oldest) = (id, (oldest + 1) % PastReservations.capacity) }
            return ids[oldest]
        }
    }
}
