import MillraceBasics
import MillraceLimiterCore
import Testing

struct WorkTableTests {
    @Test func itAgreesWithADictionary() throws {
        var (table, known, random) = (WorkTable<UInt64, Int>(), [UInt64: Int](), SplitMix64(seed: 1))
        for step in 0..<5_000 {
            let key = random.next(below: 300)
            if random.next(below: 5_000) < step {
                try #require(table.removeValue(forKey: key) == known.removeValue(forKey: key))
            } else {
                table.add(2, to: key)
                known[key, default: 0] += 2
            }
        }
        #expect(table.keys().sorted() == known.keys.sorted() && table.count == known.count && !table.isEmpty)
    }
}
