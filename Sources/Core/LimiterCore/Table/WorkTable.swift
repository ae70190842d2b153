/// A key that no caller can choose: a keyed hash, or a number that this process counts up.
public protocol UnchosenKey: Equatable, Sendable {
    var bits: UInt64 { get }
}

extension UInt64: UnchosenKey { @inlinable public var bits: UInt64 { self } }
extension BucketID: UnchosenKey { @inlinable public var bits: UInt64 { high } }

/// A dictionary for work in progress, whose entries come and go with each request.
///
/// Unlike `Dictionary`, it does not hash its keys again, never moves a value, and reuses the places that are still in
/// the processor's cache. Its order follows from the calls alone.
public struct WorkTable<Key: UnchosenKey, Value> {
    /// A place is on the chain of its key, or on that of the free places. -1 ends a chain.
    @usableFromInline var links: [(key: Key, next: Int32, isTaken: Bool)] = []
    @usableFromInline var values: [Value?] = []
    @usableFromInline var chains: [Int32] = [-1, -1]
    @usableFromInline var firstFree: Int32 = -1
    @usableFromInline var used: Int = 0

    @inlinable public init() {}

    @inlinable public var count: Int { used }
    @inlinable public var isEmpty: Bool { used == 0 }

    @inlinable @inline(__always)
    func chain(of key: Key) -> Int {
        Int(truncatingIfNeeded: (key.bits &* 0x9e37_79b9_7f4a_7c15) >> 32) & (chains.count - 1)
    }

    /// Where a key's value is, until it is removed.
    @inlinable public func place(of key: Key) -> Int? {
        var place = Int(chains[chain(of: key)])
        while place >= 0, links[place].key != key { place = Int(links[place].next) }
        return place >= 0 ? place : nil
    }

    /// Unwrapping a value would copy all of it to read one field. It lies at the address of its optional.
    @inlinable @inline(__always)
    func address(at place: Int) -> UnsafePointer<Value> {
        precondition(links[place].isTaken, "no value is there")
        return values.withUnsafeBufferPointer { UnsafeRawPointer($0.baseAddress! + place) }
            .assumingMemoryBound(to: Value.self)
    }

    @inlinable public subscript(at place: Int) -> Value {
        @inline(__always) unsafeAddress { address(at: place) }
        @inline(__always) _modify { yield &values[place]! }
    }

    /// Changes a value. In a debug build, the subscript would allocate memory for that.
    @inlinable @inline(__always)
    package mutating func change<Result>(at place: Int, _ body: (inout Value) -> Result) -> Result {
        body(&values[place]!)
    }

    /// The value of a key that is there.
    @inlinable public subscript(known key: Key) -> Value {
        @inline(__always) unsafeAddress { address(at: place(of: key)!) }
        @inline(__always) _modify { yield &self[at: place(of: key)!] }
    }

    /// The key whose value is at a place.
    @inlinable package func key(at place: Int) -> Key { links[place].key }

    /// A copy of a key's value.
    @inlinable public subscript(key: Key) -> Value? { place(of: key).map { self[at: $0] } }

    /// Adds a key that is not there, and returns its place.
    @inlinable @discardableResult
    public mutating func insert(_ value: consuming Value, as key: Key) -> Int {
        if firstFree < 0 { addPlace(for: key) }
        let (place, chain) = (Int(firstFree), chain(of: key))
        firstFree = links[place].next
        (links[place], chains[chain]) = ((key, chains[chain], true), Int32(place))
        values[place] = consume value
        used += 1
        return place
    }

    @inlinable mutating func addPlace(for key: Key) {
        if 2 * links.count >= chains.count {
            chains = Array(repeating: -1, count: 2 * chains.count)
            for place in links.indices {
                let chain: Int = chain(of: links[place].key)
                (links[place].next, chains[chain]) = (chains[chain], Int32(place))
            }
        }
        firstFree = Int32(links.count)
        links.append((key, -1, false))
        values.append(nil)
    }

    @inlinable @discardableResult
    public mutating func removeValue(forKey key: Key) -> Value? {
        let chain: Int = chain(of: key)
        var (before, place): (Int, Int) = (-1, Int(chains[chain]))
        while place >= 0, links[place].key != key { (before, place) = (place, Int(links[place].next)) }
        guard place >= 0 else { return nil }
        if before < 0 { chains[chain] = links[place].next } else { links[before].next = links[place].next }
        (links[place], firstFree) = ((key, firstFree, false), Int32(place))
        used -= 1
        // A flood must not leave its memory behind.
        defer { if used == 0, links.count > 4_096 { self = WorkTable() } }
        return values[place].take()
    }

    /// The keys whose values match.
    @inlinable public func keys(where matches: (Value) -> Bool = { _ in true }) -> [Key] {
        var keys: [Key] = []
        for first in chains where first >= 0 {
            var place = Int(first)
            while place >= 0 {
                if matches(self[at: place]) { keys.append(links[place].key) }
                place = Int(links[place].next)
            }
        }
        return keys
    }
}

extension WorkTable: Sendable where Value: Sendable {}

extension WorkTable where Value == Int {
    /// Changes a count. One of 0 is removed.
    @inlinable public mutating func add(_ number: Int, to key: Key) {
        let place: Int = place(of: key) ?? insert(0, as: key)
        self[at: place] += number
        if self[at: place] == 0 { removeValue(forKey: key) }
    }

    /// Counts one thing under another key.
    @inlinable package mutating func move(from old: Key?, to new: Key?) {
        guard old != new else { return }
        if let new { add(1, to: new) }
        if let old { add(-1, to: old) }
    }
}
