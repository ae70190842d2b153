/// The channels and the patterns of channels that a client listens to.
package struct Subscriptions {
    /// The maximum number of channels and patterns together.
    package static let maximumCount = 32
    /// The maximum length of each, in bytes.
    package static let maximumNameBytes = 128

    struct Entry: Equatable {
        var name: [UInt8]
        var isPattern: Bool
    }

    /// In the order in which they were added.
    private(set) var entries: [Entry] = []

    var isEmpty: Bool { entries.isEmpty }

    /// Adds an entry, unless it is there. False if it exceeds a limit.
    mutating func add(_ entry: Entry) -> Bool {
        if entries.contains(entry) { return true }
        guard entries.count < Subscriptions.maximumCount, entry.name.count <= Subscriptions.maximumNameBytes else {
            return false
        }
        entries.append(entry)
        return true
    }

    mutating func remove(_ entry: Entry) { entries.removeAll { $0 == entry } }

    /// The entries that get the messages of a channel.
    func matching(_ channel: String) -> [Entry] {
        let channel = Array(channel.utf8)
        return entries.filter { $0.isPattern ? Subscriptions.pattern($0.name, matches: channel) : $0.name == channel }
    }

    /// In a pattern, `*` stands for any bytes, `?` for one, and `[a-c]` or `[^a]` for one of a set. `\` escapes.
    private static func pattern(_ pattern: [UInt8], matches text: [UInt8]) -> Bool {
        // For each length, whether the pattern so far matches that much of the text.
        var matches: [Bool] = [true] + text.map { _ in false }
        var rest: ArraySlice<UInt8> = pattern[...]
        while let byte = rest.popFirst() {
            if byte == UInt8(ascii: "*") {
                for i in text.indices where matches[i] { matches[i + 1] = true }
            } else {
                let accepts: (UInt8) -> Bool = element(byte, &rest)
                matches = [false] + text.indices.map { matches[$0] && accepts(text[$0]) }
            }
        }
        return matches[text.count]
    }

    /// Reads the part of a pattern that begins with `first` and stands for one byte.
    private static func element(_ first: UInt8, _ rest: inout ArraySlice<UInt8>) -> (UInt8) -> Bool {
        func unescaped(_ byte: UInt8) -> UInt8 { byte == UInt8(ascii: "\\") ? rest.popFirst() ?? byte : byte }
        if first == UInt8(ascii: "?") { return { _ in true } }
        guard first == UInt8(ascii: "[") else { return { [byte = unescaped(first)] in $0 == byte } }
        let isNegated: Bool = rest.first == UInt8(ascii: "^")
        if isNegated { rest.removeFirst() }
        var ranges: [ClosedRange<UInt8>] = []
        while let byte = rest.popFirst(), byte != UInt8(ascii: "]") {
            let start: UInt8 = unescaped(byte)
            var end: UInt8 = start
            if rest.first == UInt8(ascii: "-"), let next = rest.dropFirst().first, next != UInt8(ascii: "]") {
                (end, rest) = (next, rest.dropFirst(2))
            }
            ranges.append(min(start, end)...max(start, end))
        }
        return { byte in ranges.contains { $0.contains(byte) } != isNegated }
    }
}
