import MillraceLimiterCore

/// A hash of a key and its rule. A list keeps these apart from its entries, so an erasure reads eight bytes for each:
/// 65,536 take some microseconds. Two names may share a mark, so compare the names, too.
struct NameMark: Equatable, Sendable, BitwiseCopyable {
    let rawValue: UInt64

    static let none = NameMark(rawValue: 0)
}

extension NameMark {
    init(_ key: [UInt8], rule: String) {
        var state = SipState((0, 0))
        let name: [UInt8] = Array(rule.utf8)
        state.absorb(name.span.bytes)
        state.absorb(key.span.bytes)
        rawValue = state.finish64()
    }
}

extension [NameMark] {
    func places(of mark: NameMark) -> [Int] {
        var (found, place): ([Int], Int) = ([], 0)
        while place < count {
            if self[place] == mark { found.append(place) }
            place += 1
        }
        return found
    }
}
