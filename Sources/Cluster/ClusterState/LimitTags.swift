/// The tags of a table's records, each with the number of its keys. A record has only the tag's index.
///
/// A tag is dropped with its last key, so there are never more tags than records.
package struct LimitTags: Sendable {
    /// The tag that was added last, while it has keys.
    private struct Cached {
        let tag: LimitTag
        let index: UInt32
        var keys: Int
    }

    private var entries: [(tag: LimitTag, keys: Int)] = []
    private var indexes: [LimitTag: UInt32] = [:]
    /// The keys of each rule. It has several tags while its rate changes, and if it has overrides.
    private var keysOfRules: [UInt64: Int] = [:]
    private var free: [UInt32] = []
    /// Most keys have the same tag as the one before. They are counted here, without touching the heap, and the count
    /// is written back to ``entries`` and ``keysOfRules`` later.
    private var cached: Cached?
    /// Whether a key has ``LimitTag/none``.
    package private(set) var hasUntagged: Bool = false
    /// That of ``indexes``, whose memory is seldom in a cache.
    package private(set) var count: Int = 0

    package init() {}

    package subscript(index: UInt32) -> LimitTag {
        if let cached, cached.index == index { cached.tag } else { entries[Int(index)].tag }
    }

    private func index(of tag: LimitTag) -> UInt32? {
        if let cached, cached.tag == tag { cached.index } else { indexes[tag] }
    }

    /// The number of keys of this tag's limit: those of its rule, or those whose callers bring the same numbers.
    package func keys(of tag: LimitTag) -> Int {
        let written: Int? = tag.isOfRule ? keysOfRules[tag.limit] : index(of: tag).map { entries[Int($0)].keys }
        guard let cached, tag.isOfRule ? cached.tag.limit == tag.limit : cached.tag == tag else { return written ?? 0 }
        return written! + cached.keys - entries[Int(cached.index)].keys
    }

    /// The number of keys of the rules whose ``LimitTag/limit`` matches.
    func keys(ofRules isMatch: (UInt64) -> Bool) -> Int {
        keysOfRules.keys.reduce(0) {
            isMatch($1) ? $0 + keys(of: LimitTag(limit: $1, emissionInterval: 1, unit: 1)) : $0
        }
    }

    /// Whether each index has keys, and a tag that matches.
    package func matching(_ isMatch: (LimitTag) -> Bool) -> [Bool] { entries.map { $0.keys > 0 && isMatch($0.tag) } }

    /// Counts a key, and returns the index of its tag.
    package mutating func add(_ tag: LimitTag) -> UInt32 {
        if cached?.tag == tag {
            cached!.keys += 1
        } else {
            writeBack()
            let index: UInt32 = indexes[tag] ?? insert(tag)
            count(1, at: index)
            cached = Cached(tag: tag, index: index, keys: entries[Int(index)].keys)
        }
        return cached!.index
    }

    /// Counts a key less. There must be one with this tag.
    package mutating func remove(_ tag: LimitTag) { remove(index(of: tag)!) }

    /// Counts a key less.
    package mutating func remove(_ index: UInt32) {
        guard cached?.index == index else { return count(-1, at: index) }
        cached!.keys -= 1
        if cached!.keys == 0 { writeBack() }
    }

    private mutating func insert(_ tag: LimitTag) -> UInt32 {
        let index: UInt32 = free.popLast() ?? UInt32(entries.count)
        if Int(index) == entries.count { entries.append((tag, 0)) } else { entries[Int(index)].tag = tag }
        indexes[tag] = index
        count += 1
        if tag == .none { hasUntagged = true }
        return index
    }

    private mutating func writeBack() {
        guard let cached = cached.take(), cached.keys != entries[Int(cached.index)].keys else { return }
        count(cached.keys - entries[Int(cached.index)].keys, at: cached.index)
    }

    private mutating func count(_ keys: Int, at index: UInt32) {
        let tag: LimitTag = entries[Int(index)].tag
        entries[Int(index)].keys += keys
        if tag.isOfRule { keysOfRules[tag.limit, default: 0] += keys }
        guard entries[Int(index)].keys == 0 else { return }
        if keysOfRules[tag.limit] == 0 { keysOfRules[tag.limit] = nil }
        if tag == .none { hasUntagged = false }
        indexes[tag] = nil
        count -= 1
        free.append(index)
    }
}
