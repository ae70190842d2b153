package import LimiterCore
import Synchronization

/// The reservations that a front end holds for its callers, by random identifiers. Safe to use from any thread.
package final class OpenReservations: Sendable {
    /// What one request has reserved.
    private struct Entry {
        var reservations: [Reservation]
        /// The IP address of its caller.
        var address: String
        /// The second in which it expires.
        var second: Int64
        /// Whether it has some of the ``OpenReservations/keptPlaces``.
        var isKept = false

        /// An entry without reservations takes a place, too.
        var places: Int { max(1, reservations.count) }
        var caller: Caller { Caller(address: address, rule: reservations.first?.rule) }
    }

    /// Services that share an address usually have rules of their own.
    private struct Caller: Hashable {
        var address: String
        var rule: UInt64?
    }

    private struct State {
        var open: [UInt64: Entry] = [:]
        /// The number of places that are taken: in all, and by each bucket, address and caller.
        var count = 0
        var byBucket: [BucketID: Int] = [:]
        var byAddress: [String: Int] = [:]
        var byCaller: [Caller: Int] = [:]
        var keptByAddress: [String: Int] = [:]
        /// The open identifiers, by the second in which they expire.
        var ending: [Int64: Set<UInt64>] = [:]
        /// No open reservation expires before this second.
        var nextSecond: Int64 = 0

        /// The greediest are refused first. A bucket must leave as many places as it has. An address may be a gateway
        /// with many callers, so it need only leave a seventh as many.
        private func hasRoom(for entry: Entry, among places: Int) -> Bool {
            let left = places - count - entry.places
            return 7 * left >= byAddress[entry.address, default: 0]
                && entry.reservations.allSatisfy { left >= byBucket[$0.bucket, default: 0] }
        }

        /// Whether the entry may use ``keptPlaces``. They are for callers with few reservations, and each address
        /// gets only some.
        private func hasKeptRoom(for entry: Entry) -> Bool {
            byCaller[entry.caller, default: 0] < OpenReservations.fewPlaces
                && keptByAddress[entry.address, default: 0] + entry.places <= OpenReservations.keptPlacesOfAddress
                && hasRoom(for: entry, among: OpenReservations.maximumOpen)
        }

        /// Adds the entry's places to the counts, or subtracts them if `sign` is -1.
        private mutating func tally(_ entry: Entry, sign: Int) {
            count += sign * entry.places
            byAddress.add(sign * entry.places, to: entry.address)
            byCaller.add(sign * entry.places, to: entry.caller)
            if entry.isKept { keptByAddress.add(sign * entry.places, to: entry.address) }
            for reservation in entry.reservations { byBucket.add(sign, to: reservation.bucket) }
        }

        mutating func add(_ entry: Entry) -> UInt64? {
            var entry = entry
            entry.isKept = !hasRoom(for: entry, among: OpenReservations.maximumOpen - OpenReservations.keptPlaces)
            guard !entry.isKept || hasKeptRoom(for: entry) else { return nil }
            var id: UInt64
            repeat { id = .random(in: .min ... .max) } while open[id] != nil
            open[id] = entry
            tally(entry, sign: 1)
            ending[entry.second, default: []].insert(id)
            nextSecond = open.count == 1 ? entry.second : min(nextSecond, entry.second)
            return id
        }

        mutating func take(_ id: UInt64) -> [Reservation]? {
            guard let entry = open.removeValue(forKey: id) else { return nil }
            tally(entry, sign: -1)
            ending[entry.second]?.remove(id)
            if ending[entry.second]?.isEmpty == true { ending[entry.second] = nil }
            return entry.reservations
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
    /// The number of places that are kept for callers with fewer than ``fewPlaces``.
    package static let keptPlaces = 8_192
    package static let fewPlaces = 32
    /// The maximum number of kept places that one address gets.
    package static let keptPlacesOfAddress = 64
    /// The longest time limit, in milliseconds: an hour.
    package static let maximumTTL: Int64 = 3_600_000
    /// The default time limit, in milliseconds.
    package static let defaultTTL: Int64 = 60_000

    package init(path: DecisionPath) { self.path = path }

    /// The number of open reservations.
    package var count: Int { state.withLock { $0.count } }

    /// Returns one identifier for the reservations of a request. If too many are open, it cancels these and returns
    /// nil.
    package func add(_ reservations: [Reservation], from address: String, until deadline: ClockTime) -> String? {
        expire()
        let entry = Entry(reservations: reservations, address: address, second: deadline.ns / 1_000_000_000)
        if let id = state.withLock({ $0.add(entry) }) { return String(id, radix: 16) }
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
