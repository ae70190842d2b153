import MillraceBasics
import MillraceOperations

/// A caller's time for each token that a moving window has admitted, in the order of arrival.
struct StampLog: Sendable {
    /// The stamps of one request. `end` counts the tokens up to its last one, and may wrap around.
    private struct Run {
        var time: Double
        var end: Int64
    }

    private var runs: ArraySlice<Run> = []
    /// The number of stamps. The first run may have lost some of its own.
    private(set) var count: Int64 = 0

    private static let runsPerPlace: Int = 4

    /// What it takes of the budget, beside its key's place.
    var places: Int { (runs.count + StampLog.runsPerPlace - 1) / StampLog.runsPerPlace }

    /// Whether another request needs another place.
    func grows(under limit: Int64) -> Bool { runs.count % StampLog.runsPerPlace == 0 && runs.count < limit }

    /// The stamp at a position; 0 is the latest.
    subscript(position: Int64) -> Double? {
        guard position >= 0, position < count, let last = runs.last?.end else { return nil }
        var (low, high): (Int, Int) = (runs.startIndex, runs.endIndex - 1)
        while low < high {
            let middle: Int = (low + high) / 2
            if last &- runs[middle].end <= position { high = middle } else { low = middle + 1 }
        }
        return runs[low].time
    }

    /// How many of the latest `limit` stamps are from `time` on. It takes them to be sorted, as the library does.
    func count(since time: Double, limit: Int64) -> Int64 {
        var (inside, outside): (Int64, Int64) = (0, limit)
        while inside < outside {
            let middle: Int64 = (inside + outside - 1) / 2
            if self[middle] ?? -.infinity >= time { inside = middle + 1 } else { outside = middle }
        }
        return inside
    }

    /// Adds stamps, and keeps the latest `limit`, which is at least `cost`.
    mutating func add(_ time: Double, cost: Int64, limit: Int64) {
        let last: Int64 = (runs.last?.end ?? 0) &+ cost
        if cost > 0 { runs.append(Run(time: time, end: last)) }
        count = min(limit, count + cost)
        while let first = runs.first, last &- first.end >= count { runs.removeFirst() }
        // A slice keeps the memory of what it has dropped.
        if runs.startIndex > runs.count { runs = Array(runs)[...] }
    }

    func encode(into writer: inout ByteWriter) {
        var before: Int64 = (runs.last?.end ?? 0) &- count
        writer.write(each: runs) { writer, run in
            writer.write(run.time.bitPattern)
            writer.write(varying: run.end &- before - 1)
            before = run.end
        }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 9)) {
            let time: Double = try reader.readFinite()
            add(time, cost: try reader.readVarying(upTo: PlainCommand.maximumStamps - count - 1) + 1, limit: .max)
        }
    }
}
