import MillraceLimiterCore

/// The key of each permit of a call. Keys are numbered in the order in which they first come.
struct CallKeys: RandomAccessCollection {
    let endIndex: Int
    /// The key of each permit, and the permits of each key. Both may be empty if no key comes twice.
    private var keys: [Int] = []
    private var permits: [ShortList<Int>] = []

    /// Up to so many permits are compared pair by pair, so that the usual call allocates no memory.
    private static let fewPermits: Int = 8

    /// `account` gives the account of a permit.
    init(ofPermits count: Int, account: (Int) -> BucketID) {
        endIndex = count
        func isFirst(_ i: Int) -> Bool { (0..<i).allSatisfy { account($0) != account(i) } }
        if count <= CallKeys.fewPermits, (0..<count).allSatisfy(isFirst) { return }
        var known = [BucketID: Int](minimumCapacity: count)
        for i in 0..<count {
            let key: Int = known[account(i)] ?? permits.count
            if key == permits.count {
                known[account(i)] = key
                permits.append(ShortList())
            }
            keys.append(key)
            permits[key].append(i)
        }
    }

    var startIndex: Int { 0 }

    /// The number of different keys.
    var different: Int { keys.isEmpty ? endIndex : permits.count }

    subscript(permit: Int) -> Int { keys.isEmpty ? permit : keys[permit] }

    /// The indices of a key's permits, in ascending order.
    func permits(of key: Int) -> ShortList<Int> { keys.isEmpty ? ShortList(one: key) : permits[key] }

    /// A value for each key, made from its permits.
    func mapKeys<Value>(_ make: (ShortList<Int>) -> Value) -> ShortList<Value> {
        var values = ShortList<Value>()
        for key in 0..<different { values.append(make(permits(of: key))) }
        return values
    }
}
