import MillraceLimiterCore

// The values of a ``KeyStore`` in the order of their identities, wherever they are stored.

struct SortedNames: SortedTable {
    private let customers: CustomerCells

    init(of keys: KeyStore) { customers = keys.customers }

    func forEach(_ body: (BucketID, AccountName) -> Void) {
        customers.cells.forEach { account, cell in customers.name(in: cell, of: account).map { body(account, $0) } }
    }

    /// See ``PagedTable/scan(after:_:)``.
    func scan(after last: BucketID?, _ body: (BucketID, AccountName) -> Bool) -> Bool {
        customers.cells.scan(after: last) { account, cell in
            customers.name(in: cell, of: account).map { body(account, $0) } ?? true
        }
    }
}

struct SortedCounters: SortedTable {
    private let keys: KeyStore

    init(of keys: KeyStore) { self.keys = keys }

    /// All counters of one unit differ from their accounts in the same bits. So one shard of the cells has those that
    /// belong into one shard of the counters.
    func forEach(_ body: (BucketID, Counter) -> Void) {
        let shapes: [CellShape] = keys.customers.shapes.all
        let units: [CalendarUnit] = CalendarUnit.allCases.filter { unit in shapes.contains { $0.unit == unit } }
        for shard in BucketID.shards {
            var inCells: [(id: BucketID, value: Counter)] = []
            for unit in units {
                let difference: Int = CounterTerms.id(of: unit, in: BucketID(high: 0, low: 0)).shard
                keys.customers.cells.forEach(inShard: shard ^ difference) { account, cell in
                    guard case let shape = keys.customers.shapes[cell.shape], shape.unit == unit else { return }
                    inCells.append((CounterTerms.id(of: unit, in: account), shape.counter(in: cell)!))
                }
            }
            keys.otherCounters.forEach(inShard: shard, and: inCells, body)
        }
    }
}

struct SortedRates: SortedTable {
    private let keys: KeyStore

    init(of keys: KeyStore) { self.keys = keys }

    func forEach(_ body: (BucketID, RateCell) -> Void) {
        for shard in BucketID.shards {
            var inCells: [(id: BucketID, value: RateCell)] = []
            keys.customers.cells.forEach(inShard: shard) { account, cell in
                if let rate = keys.customers.shapes[cell.shape].rate(in: cell) { inCells.append((account, rate)) }
            }
            keys.otherRates.forEach(inShard: shard, and: inCells, body)
        }
    }
}

extension ShardedTable {
    /// Calls `body` with the values of a shard and with some more, all in ascending order.
    fileprivate func forEach(
        inShard shard: Int, and more: [(id: BucketID, value: Value)], _ body: (BucketID, Value) -> Void
    ) {
        var order: ArraySlice<(id: BucketID, place: Int)> =
            more.indices.map { (more[$0].id, $0) }.sorted { $0.id < $1.id }[...]
        forEach(inShard: shard) { id, value in
            while let next = order.first, next.id < id { body(order.removeFirst().id, more[next.place].value) }
            body(id, value)
        }
        for next in order { body(next.id, more[next.place].value) }
    }
}
