/// Tracks which numbered datagrams have arrived. It rejects duplicates, and datagrams far behind the newest one.
package struct DatagramWindow {
    /// How far behind the newest one a datagram may be.
    package static let size: UInt64 = 1_024

    private var newest: UInt64 = 0
    /// One bit for each number of the window, in a ring.
    private var seen = [UInt64](repeating: 0, count: Int(size / 64))

    package init() {}

    /// Records a sequence number, which starts at 1. Returns whether the datagram is accepted.
    package mutating func accept(_ number: UInt64) -> Bool {
        guard number > 0, number > newest || newest - number < Self.size else { return false }
        if number > newest {
            if number - newest >= Self.size {
                seen = [UInt64](repeating: 0, count: seen.count)
            } else {
                for skipped in newest + 1...number { seen[Self.word(skipped)] &= ~Self.bit(skipped) }
            }
            newest = number
        }
        guard seen[Self.word(number)] & Self.bit(number) == 0 else { return false }
        seen[Self.word(number)] |= Self.bit(number)
        return true
    }

    private static func word(_ number: UInt64) -> Int { Int(number % size / 64) }
    private static func bit(_ number: UInt64) -> UInt64 { 1 << (number % 64) }
}
