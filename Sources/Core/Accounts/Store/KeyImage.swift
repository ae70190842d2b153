import MillraceTables
import MillraceLimiterCore

/// The names, counters and rates of a ``KeyStore`` in the order of their identities, wherever they were stored.
///
/// It copies all cells into one array, which takes a small part of the time that encoding them does. While an image
/// shares the table's pages, the node must copy each page that it changes, and the allocator keeps that memory.
struct KeyImage: Sendable {
    private var cells: [(account: BucketID, cell: CustomerCell)] = []
    /// The part of ``cells`` that each shard has.
    private var shards: [Range<Int>] = []
    private let shapes: ShapeTable
    private let keyNames: NameStore
    private let otherCounters: ShardedTable<Counter>
    private let otherRates: ShardedTable<RateCell>

    init(of keys: KeyStore) {
        (shapes, keyNames) = (keys.customers.shapes, keys.customers.names)
        (otherCounters, otherRates) = (keys.otherCounters, keys.otherRates)
        cells.reserveCapacity(keys.customers.count)
        for shard in BucketID.shards {
            let start: Int = cells.count
            keys.customers.cells.forEach(inShard: shard) { cells.append(($0, $1)) }
            shards.append(start..<cells.count)
        }
    }

    var names: some SortedTable<AccountName> { Names(image: self) }
    var counters: some SortedTable<Counter> { Counters(image: self) }
    var rates: some SortedTable<RateCell> { Rates(image: self) }

    private struct Names: SortedTable {
        let image: KeyImage

        func forEach(_ body: (BucketID, AccountName) -> Void) {
            for (place, (account, cell)) in image.cells.enumerated() {
                // Names are in no order, and the processor can wait for several at once.
                if place % 16 == 0 {
                    for next in image.cells[place...].prefix(16) { image.keyNames.prefetch(next.cell.key) }
                }
                if let name = image.shapes[cell.shape].name(in: cell, from: image.keyNames) { body(account, name) }
            }
        }
    }

    private struct Counters: SortedTable {
        let image: KeyImage

        /// All counters of one unit differ from their accounts in the same bits. So one shard of the cells has those
        /// that belong into one shard of the counters.
        func forEach(_ body: (BucketID, Counter) -> Void) {
            let shapes: [CellShape] = image.shapes.all
            let units: [CalendarUnit] = CalendarUnit.allCases.filter { unit in shapes.contains { $0.unit == unit } }
            for shard in BucketID.shards {
                var inCells: [(id: BucketID, place: Int)] = []
                for unit in units {
                    let difference: Int = CounterTerms.id(of: unit, in: BucketID(high: 0, low: 0)).shard
                    for place in image.shards[shard ^ difference] where image.shape(at: place).unit == unit {
                        inCells.append((CounterTerms.id(of: unit, in: image.cells[place].account), place))
                    }
                }
                inCells.sort { $0.id < $1.id }
                image.otherCounters.forEach(
                    inShard: shard, and: inCells, at: { image.shape(at: $0).counter(in: image.cells[$0].cell)! }, body)
            }
        }
    }

    private struct Rates: SortedTable {
        let image: KeyImage

        func forEach(_ body: (BucketID, RateCell) -> Void) {
            for shard in BucketID.shards {
                let inCells: [(id: BucketID, place: Int)] = image.shards[shard].compactMap { place in
                    image.shape(at: place).rate == nil ? nil : (image.cells[place].account, place)
                }
                image.otherRates.forEach(
                    inShard: shard, and: inCells, at: { image.shape(at: $0).rate(in: image.cells[$0].cell)! }, body)
            }
        }
    }

    private func shape(at place: Int) -> CellShape { shapes[cells[place].cell.shape] }
}

extension ShardedTable {
    /// Calls `body` with the values of a shard and with some more, all in ascending order. `more` is sorted.
    fileprivate func forEach(
        inShard shard: Int, and more: [(id: BucketID, place: Int)], at value: (Int) -> Value,
        _ body: (BucketID, Value) -> Void
    ) {
        var rest: ArraySlice<(id: BucketID, place: Int)> = more[...]
        forEach(inShard: shard) { id, own in
            while let next = rest.first, next.id < id { body(rest.removeFirst().id, value(next.place)) }
            body(id, own)
        }
        for next in rest { body(next.id, value(next.place)) }
    }
}
