package import Basics

/// When the used tokens of a sliding quota come back, by the cluster's clock.
///
/// The first 64 times are exact. Further ones are rounded up to a 64th of the period, so there are at most 129.
package struct SlidingUsage: Hashable, Sendable {
    private struct Entry: Hashable, Sendable {
        var end: Int64
        var tokens: Int64
    }

    /// In the order of their ends.
    private var entries: [Entry] = []

    package static let parts: Int64 = 64
    /// A step of the clock moves the rounded times off their grid, which can add some.
    private static let maximumCount: Int = 256

    package init() {}

    package var used: Int64 { entries.reduce(Amount.zero) { $0 + $1.tokens }.value }
    package var firstEnd: Int64? { entries.first?.end }
    package var lastEnd: Int64? { entries.last?.end }
    /// The memory that it takes beside its own at most, in bytes.
    package var allocatedBytes: Int { 48 + 2 * entries.count * MemoryLayout<Entry>.stride }

    /// When so many tokens have come back; nil if fewer are used.
    package func end(ofFirst tokens: Int64) -> Int64? {
        var sum: Amount = .zero
        return entries.first { entry in
            sum += entry.tokens
            return sum.value >= tokens
        }?.end
    }

    package mutating func expire(at time: Int64) {
        if let firstEnd, firstEnd <= time { entries.removeAll { $0.end <= time } }
    }

    package mutating func take(_ tokens: Int64, at time: Int64, for length: Int64) {
        let end: Int64 = entries.count < SlidingUsage.parts ? time + length : SlidingUsage.rounded(time, length)
        let at: Int = entries.firstIndex { $0.end >= end } ?? entries.count
        if entries.count < SlidingUsage.maximumCount, at == entries.count || entries[at].end > end {
            entries.insert(Entry(end: end, tokens: tokens), at: at)
        } else {
            let next: Int = min(at, entries.count - 1)
            entries[next] = Entry(
                end: max(end, entries[next].end), tokens: (Amount(entries[next].tokens) + tokens).value)
        }
    }

    /// Takes back tokens that were taken at `time`, unless they have come back by themselves.
    package mutating func giveBack(_ tokens: Int64, takenAt time: Int64, for length: Int64, now: Int64) {
        guard now < time + length,
            let at = entries.firstIndex(where: {
                $0.end == time + length || $0.end == SlidingUsage.rounded(time, length)
            })
        else { return }
        entries[at].tokens -= tokens
        if entries[at].tokens <= 0 { entries.remove(at: at) }
    }

    package mutating func moveEnds(_ moved: (Int64) -> Int64) {
        for i in entries.indices { entries[i].end = moved(entries[i].end) }
    }

    private static func rounded(_ time: Int64, _ length: Int64) -> Int64 {
        let part: Int64 = length / parts
        return (time + length + part - 1) / part * part
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(each: entries) { writer, entry in
            writer.write(varying: entry.end)
            writer.write(varying: entry.tokens)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: SlidingUsage.maximumCount, bytesEach: 2)) {
            let end: Int64 = try reader.readVarying(upTo: Period.latestTime + 2 * Period.lengths.upperBound)
            entries.append(Entry(end: end, tokens: try reader.readVarying()))
        }
    }
}
