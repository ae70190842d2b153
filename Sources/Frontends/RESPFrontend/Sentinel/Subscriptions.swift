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

    /// In a pattern, `*` stands for any bytes and `?` for one.
    private static func pattern(_ pattern: [UInt8], matches text: [UInt8]) -> Bool {
        // For each length, whether the pattern so far matches that much of the text.
        var matches: [Bool] = [true] + text.map { _ in false }
        for byte in pattern {
            if byte == UInt8(ascii: "*") {
                for i in text.indices where matches[i] { matches[i + 1] = true }
            } else {
                matches = [false] + text.indices.map { matches[$0] && (byte == text[$0] || byte == UInt8(ascii: "?")) }
            }
        }
        return matches[text.count]
    }
}
