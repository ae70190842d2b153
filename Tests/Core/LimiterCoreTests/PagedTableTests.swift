import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

struct PagedTableTests {
    private func contents(_ table: PagedTable<Int64>) -> [BucketID: Int64] {
        var (all, last): ([BucketID: Int64], BucketID?) = ([:], nil)
        table.forEach { id, value in
            #expect(last.map { $0 < id } ?? true)
            (all[id], last) = (value, id)
        }
        return all
    }

    /// Hashes, consecutive numbers, identities that differ only in their second half, and both ends at once.
    private static let shapes: [@Sendable (UInt64) -> BucketID] = [
        { BucketID(high: SplitMix64.mix($0), low: $0) }, { BucketID(high: $0 + 1, low: 0) },
        { BucketID(high: 7, low: $0) }, { BucketID(high: $0 % 2 == 0 ? $0 + 1 : .max - $0, low: 0) },
    ]

    @Test("It agrees with a dictionary, and a copy keeps what it had", arguments: shapes.indices)
    func twin(shape: Int) {
        var random = SplitMix64(seed: UInt64(shape))
        var (table, twin) = (PagedTable<Int64>(), [BucketID: Int64]())
        for round in 0..<4 {
            let (copy, copied) = (table, twin)
            for _ in 0..<(shape == 0 ? 1_200 : 200) {
                let id = Self.shapes[shape](UInt64(random.below(1_500)))
                let value: Int64? = random.chance(oneIn: round == 2 ? 1 : 8) ? nil : random.within(0...99)
                #expect(table[id] == twin[id])
                #expect(table.set(id, to: value) == twin[id])
                twin[id] = value
            }
            var removed = 0
            table.sweep(where: { $0 < 30 }, removed: { _ in removed += 1 })
            #expect(removed == twin.values.count { $0 < 30 })
            twin = twin.filter { $0.value >= 30 }
            #expect(contents(table) == twin && table.count == twin.count)
            #expect(contents(copy) == copied)
        }
    }

    @Test("Its memory follows the number of values, up and down")
    func memory() {
        var table = PagedTable<Int64>()
        for i in 0..<6_000 as Range<UInt64> { table.set(Self.shapes[0](i), to: Int64(i)) }
        let copy = table
        table.set(Self.shapes[0](5_999), to: 7_000)
        #expect(copy[Self.shapes[0](5_999)] == 5_999)
        #expect(table.capacity < 6_000 * 115 / 100)
        table.sweep(where: { $0 >= 300 }, removed: { _ in })
        #expect(table.count == 300 && table.capacity < 400)
        #expect(contents(table).count == 300 && table[Self.shapes[0](299)] == 299)
    }

    @Test("Short sweeps continue where the last one ended")
    func sweepsInParts() {
        var table = PagedTable<Int64>()
        for i in 0..<2_000 as Range<UInt64> { table.set(Self.shapes[0](i), to: Int64(i)) }
        table.sweep(200, where: { $0 % 2 == 0 }, removed: { _ in })
        #expect((1_700..<2_000).contains(table.count))
        for _ in 0..<10 { table.sweep(200, where: { $0 % 2 == 0 }, removed: { _ in }) }
        #expect(table.count == 1_000)
    }
}
