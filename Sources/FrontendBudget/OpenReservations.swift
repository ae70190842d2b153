package import LimiterCore
import Synchronization

/// The reservations that a front end holds for its callers, by random identifiers. Safe to use from any thread.
package final class OpenReservations: Sendable {
    private struct State {
        var open: [UInt64: (reservations: [Reservation], second: Int64)] = [:]
        /// The number of reservations. An identifier without any counts as one.
        var count = 0
        /// The number of reservations of each bucket that has any.
        var counts: [BucketID: Int] = [:]
        /// The open identifiers, by the second in which they expire.
        var ending: [Int64: Set<UInt64>] = [:]
        /// No open reservation expires before this second.
        var nextSecond: Int64 = 0

        mutating func add(_ reservations: [Reservation], until second: Int64) -> UInt64? {
            let left = OpenReservations.maximumOpen - count - max(1, reservations.count)
            // A bucket must leave as many places as it has, so the greediest are refused first.
            guard left >= reservations.map({ counts[$0.bucket, default: 0] }).max() ?? 0 else { return nil }
            for reservation in reservations { counts[reservation.bucket, default: 0] += 1 }
            var id: UInt64
            repeat { id = .random(in: .min ... .max) } while open[id] != nil
            open[id] = (reservations, second)
            count += max(1, reservations.count)
            ending[second, default: []].insert(id)
            nextSecond = open.count == 1 ? second : min(nextSecond, second)
            return id
        }

        mutating func take(_ id: UInt64) -> [Reservation]? {
            guard let (reservations, second) = open.removeValue(forKey: id) else { return nil }
            count -= max(1, reservations.count)
            for bucket in reservations.map(\.bucket) {
                counts[bucket] = counts[bucket] == 1 ? nil : counts[bucket]! - 1
            }
            ending[second]?.remove(id)
            if ending[second]?.isEmpty == true { ending[second] = nil }
            return reservations
        }

        mutating func takeAll(before second: Int64) -> [Reservation] {
            var expired: [Reservation] = []
            while !open.isEmpty, nextSecond < second {
                for id in ending.removeValue(forKey: nextSecond) ?? [] { expired += take(id) ?? [] }
                nextSecond += 1
            }
            return expired
        }
    }

    private let path: DecisionPath
    private let state = Mutex(State())

    /// The maximum number of open reservations.
    package static let maximumOpen = 65_536
    /// The longest time limit, in milliseconds: an hour.
    package static let maximumTTL: Int64 = 3_600_000
    /// The default time limit, in milliseconds.
    package static let defaultTTL: Int64 = 60_000

    package init(path: DecisionPath) { self.path = path }

    /// The number of open reservations.
    package var count: Int { state.withLock { $0.count } }

    /// Returns one identifier for the reservations of a request. If too many are open, it cancels these and returns
    /// nil.
    package func add(_ reservations: [Reservation], until deadline: ClockTime) -> String? {
        expire()
        if let id = state.withLock({ $0.add(reservations, until: deadline.ns / 1_000_000_000) }) {
            return String(id, radix: 16)
        }
        for reservation in reservations { _ = reservation.end(actual: 0, on: path, now: path.clock()) }
        return nil
    }

    /// Removes and returns the reservations of an identifier, which the caller must end; nil if it is not open.
    package func take(_ id: String) -> [Reservation]? {
        expire()
        return UInt64(id, radix: 16).flatMap { number in state.withLock { $0.take(number) } }
    }

    /// Ends the reservations that expired before the current second. All their tokens count as used.
    private func expire() {
        let now = path.clock()
        let expired = state.withLock { $0.takeAll(before: now.ns / 1_000_000_000) }
        for reservation in expired { reservation.expire(on: path, now: now) }
    }
}
