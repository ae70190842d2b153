package import MillraceBasics

/// When the used tokens of a sliding quota come back, by the cluster's clock.
///
/// It keeps 129 exact times. To make room for another, the oldest two that lie in the same 64th of the period become
/// the later one. A period touches 65 of those parts, so the newest 64 times always stay exact.
package struct SlidingUsage: Hashable, Sendable {
    private struct Entry: Hashable, Sendable {
        var end: Int64
        var tokens: Int64
    }

    /// In the order of their ends.
    private var entries: [Entry] = []

    package static let parts: Int64 = 64
    package static let maximumCount: Int = 2 * Int(parts) + 1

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
        entries.append(Entry(end: max(time + length, lastEnd ?? 0), tokens: tokens))
        let last: Int = entries.count - 1
        if last > 0, entries[last - 1].end == entries[last].end { return joinNext(last - 1) }
        guard entries.count > SlidingUsage.maximumCount else { return }
        let part: Int64 = length / SlidingUsage.parts
        joinNext((0..<last).first { entries[$0].end / part == entries[$0 + 1].end / part } ?? 0)
    }

    /// Takes back tokens that were taken at `time`, unless they have come back by themselves.
    package mutating func giveBack(_ tokens: Int64, takenAt time: Int64, for length: Int64, now: Int64) {
        let end: Int64 = time + length
        guard now < end, let at = entries.firstIndex(where: { $0.end >= end }),
            entries[at].end - end < length / SlidingUsage.parts
        else { return }
        entries[at].tokens -= tokens
        if entries[at].tokens <= 0 { entries.remove(at: at) }
    }

    package mutating func moveEnds(_ moved: (Int64) -> Int64) {
        for i in entries.indices { entries[i].end = moved(entries[i].end) }
    }

    private mutating func joinNext(_ at: Int) {
        let tokens: Int64 = entries.remove(at: at).tokens
        entries[at].tokens = (Amount(entries[at].tokens) + tokens).value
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
