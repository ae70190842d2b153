import MillraceBasics
import MillraceLimiterCore
import Testing

@testable import MillraceClusterState

struct BoundCellsTests {
    private func id(_ number: UInt64) -> BucketID { BucketID(high: SplitMix64.mix(number) | 1, low: number << 6) }

    private func entry(_ time: Int64) -> BoundTable.Entry { BoundTable.Entry(time: AxisTime(ns: time), tag: 0) }

    private func contents(_ copy: BoundCells.Copy) -> [Bound] {
        var bounds: [Bound] = []
        copy.forEach { bounds.append(Bound(id: $0, time: $1.time)) }
        return bounds
    }

    @Test func theTwoTablesActAsOneSortedMap() {
        var (random, model) = (SplitMix64(seed: 1), [BucketID: Int64]())
        var cells = BoundCells()
        for step in 1...Int64(3_000) {
            let key = id(random.next() % 200)
            let time = random.next() % 4 == 0 ? nil : step
            let old = cells.set(key, to: time.map(entry), isShortLived: random.next() % 2 == 0)
            #expect(old?.time.ns == model[key])
            model[key] = time
            guard step % 300 == 0 else { continue }
            let (copy, expected) = (cells.copy(), model.sorted { $0.key < $1.key })
            var removed = 0
            cells.removeAll(where: { $0.time.ns % 3 == 0 }, removed: { _ in removed += 1 })
            cells.updateAll { $0.time = $0.time + 1 }
            model = model.filter { $0.value % 3 != 0 }.mapValues { $0 + 1 }
            let count = cells.count
            #expect(count == model.count && removed == expected.count - count)
            #expect(contents(copy) == expected.map { Bound(id: $0.key, time: AxisTime(ns: $0.value)) })
        }
    }

    @Test func shortLivedEntriesBeyondTheHashTableAreKept() {
        var cells = BoundCells()
        let numbers = 0...UInt64(BoundCells.maximumHashed)
        for number in numbers { _ = cells.set(id(number), to: entry(Int64(number)), isShortLived: true) }
        let (count, last) = (cells.count, cells[id(numbers.upperBound)])
        #expect(count == numbers.count && last?.time.ns == Int64(numbers.upperBound))
    }
}
