import MillraceLimiterCore
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

/// Who gets a place when many reservations are open.
struct ReservationTableTests {
    private typealias Table = ReservationTable<UInt64>

    private final class Desk {
        var table = Table(capacity: ReservationTableTests.capacity)
        private var lastID: UInt64 = 0

        /// Without a key, each reservation has one of its own.
        func reserve(rule: UInt64 = 1, key: UInt64? = nil, from address: UInt64, until deadline: Int64 = 1) -> Bool {
            lastID += 1
            let keys: [BucketID] = [BucketID(high: rule, low: key ?? lastID)]
            return table.add(.init(lastID, keys: keys, rule: rule, address: address, deadline: deadline), as: lastID)
        }

        @discardableResult
        func takeAll(rule: UInt64 = 1, key: UInt64? = nil, from address: UInt64) -> Int {
            var count: Int = 0
            while reserve(rule: rule, key: key, from: address) { count += 1 }
            return count
        }

        func end(_ id: UInt64) -> Bool { table.take(id) != nil }
    }

    private static let capacity: Int = 16_384
    private static let sharedPlaces: Int = capacity / 8 * 7
    private let desk = Desk()

    @Test func theNumberOfOpenReservationsIsLimited() {
        #expect((0...UInt64(Self.capacity)).count { desk.reserve(from: $0) } == Self.capacity)
        #expect(desk.end(1) && desk.reserve(from: .max))
    }

    @Test(arguments: [(25, 25), (26, 6)]) func thoseOfOverAWeekEndIfPlacesAreShort(open: UInt64, left: Int) {
        var table = ReservationTable<Reserved>(capacity: 100)
        for id in 1...open {
            let reserved = Reserved(id: id, life: 365 * day, caller: id, cost: 1, parts: [])
            #expect(table.add(reserved.entry(until: (id > 20 ? 366 : 365) * day), as: id) == true)
        }
        #expect(table.takeExpired(at: 7 * day - 1).isEmpty == true)
        _ = table.takeExpired(at: 7 * day)
        #expect(table.count == left)
    }

    @Test func oneAddressLeavesAnEighthOfTheSharedPlaces() {
        #expect(desk.takeAll(from: 1) == Self.sharedPlaces / 8 * 7)
        #expect(desk.end(1) && desk.reserve(from: 1) && desk.reserve(from: 2))
    }

    @Test func oneKeyGetsOnlyHalfOfTheSharedPlaces() {
        #expect(desk.takeAll(key: 1, from: 1) == Self.sharedPlaces / 2)
        #expect(desk.end(1) && desk.reserve(key: 1, from: 1) && desk.reserve(key: 2, from: 1))
    }

    @Test func greedyAddressesLeaveSomePlacesForOtherAddressesAndRules() {
        desk.takeAll(from: 1)
        // Another service may have the same address.
        #expect(desk.reserve(rule: 2, from: 1))
        for address: UInt64 in 2...8 { desk.takeAll(from: address) }
        #expect(desk.takeAll(from: 9) == Table.fewPlaces)
    }

    @Test func manyRulesDoNotGetAnAddressMoreOfTheKeptPlaces() {
        for address: UInt64 in 1...8 { desk.takeAll(from: address) }
        for address: UInt64 in 9...30 {
            let places: Int = (1...26).reduce(0) { $0 + desk.takeAll(rule: $1, from: address) }
            #expect(places == Table.keptPlacesOfAddress)
        }
    }

    /// Otherwise a single long reservation would keep the places of all short ones that were made after it.
    @Test func expiredReservationsMakeRoomBehindALongOne() {
        for deadline: Int64 in [3_600] + Array(1...50) { #expect(desk.reserve(from: 1, until: deadline)) }
        #expect(desk.table.takeExpired(at: 60).map(\.value) == Array(2...51) && desk.table.count == 1)
        #expect(desk.table.takeExpired(at: 3_600).map(\.value) == [1] && desk.table.count == 0)
    }
}
