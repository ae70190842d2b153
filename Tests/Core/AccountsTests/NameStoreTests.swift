import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceAccounts
@testable import MillraceJudge

struct NameStoreTests {
    @Test(arguments: 1...4 as ClosedRange<UInt64>) func itHoldsWhatAListHolds(seed: UInt64) {
        var (store, random) = (NameStore(), SplitMix64(seed: seed))
        var names: [(place: NameStore.Place, bytes: [UInt8])] = []
        var copies: [(store: NameStore, names: [(place: NameStore.Place, bytes: [UInt8])])] = []
        for step in 0..<6_000 {
            // It grows and shrinks three times.
            if names.isEmpty || random.below(10) < (step / 1_000 % 2 == 0 ? 9 : 2) {
                let length = random.pick([0, 1, 8, 9, 15, 15, 15, 16, 36, 47, 48, 300, 4_096, 5_000])
                let bytes = (0..<length).map { UInt8(truncatingIfNeeded: step + $0 * 7) }
                names.append((store.add(KeyBytes(bytes)), bytes))
            } else {
                store.remove(names.remove(at: random.pick(Array(names.indices))).place)
            }
            if step % 500 == 499 { copies.append((store, names)) }
        }
        for (copy, names) in copies {
            #expect(names.allSatisfy { copy[$0.place].array == $0.bytes })
            #expect(copy.excessBytes == names.reduce(0) { $0 + max(0, $1.bytes.count - 40) })
        }
        for name in names { store.remove(name.place) }
        #expect(store.capacity == 0 && store.excessBytes == 0)
    }

    @Test func aNameTakesItsLengthAndLeavesItsSlotToTheNext() {
        var store = NameStore()
        let name = KeyBytes(Array("customer:123456".utf8))
        let places = (0..<6_400).map { _ in store.add(name) }
        #expect(store.capacity == 16 * 6_400)
        for i in stride(from: 0, to: 6_400, by: 2) { store.remove(places[i]) }
        for _ in 0..<3_200 { _ = store.add(name) }
        #expect(store.capacity == 16 * 6_400)
    }
}
