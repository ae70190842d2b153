import MillraceBasics
import MillraceLimiterCore

/// What a row had at the moments when the order of its payers was broken (docs/internals/log.md, "Rows").
///
/// Usually the quota pays first, then credits, and the rest is overage. So tokens that come back can take the overage
/// first, and then the credits. That is wrong for a call that came after a higher limit, or that has paid credits on
/// top of overage: it must leave alone what was there before it. The row notes those moments, so that calls need not.
struct RowMarks: Equatable, Sendable {
    /// The part of a row that its quota has not paid for, or has only forgiven.
    struct Level: Equatable, Sendable {
        var overage: Int64 = 0
        var credits: Int64 = 0
    }

    private struct Mark: Equatable, Sendable {
        var time: Int64
        var level: Level
        /// Whether the plan had no quota until then.
        let endsFreeTime: Bool
    }

    /// Oldest first.
    private var all: [Mark] = []

    /// Beyond that, the oldest one goes. Calls come back within an hour or so, and then need only the latest few.
    private static let maximumCount: Int = 16

    init() {}

    var allocatedBytes: Int { all.isEmpty ? 0 : 32 + all.count * MemoryLayout<Mark>.stride }

    /// What the row had before its latest tokens.
    var latest: Level { all.last?.level ?? Level() }

    /// What the row had before the tokens of this time, and keeps when they come back.
    func level(before time: Int64) -> Level { all.last { $0.time <= time }?.level ?? Level() }

    /// Whether the plan had no quota at this time; nil if it has not changed since.
    func wasFree(at time: Int64) -> Bool? { all.first { $0.time > time }?.endsFreeTime }

    mutating func add(_ level: Level, endsFreeTime: Bool, at time: Int64) {
        all.append(Mark(time: time, level: level, endsFreeTime: endsFreeTime))
        if all.count > RowMarks.maximumCount { all.removeFirst() }
    }

    /// Takes what tokens of this time have taken off the marks that came after them.
    mutating func lower(by taken: Level, after time: Int64) {
        let floor: Level = level(before: time)
        for i in all.indices where all[i].time > time {
            all[i].level.overage = max(floor.overage, all[i].level.overage - taken.overage)
            all[i].level.credits = max(floor.credits, all[i].level.credits - taken.credits)
        }
    }

    mutating func trim(to most: Level) {
        for i in all.indices {
            all[i].level.overage = min(all[i].level.overage, most.overage)
            all[i].level.credits = min(all[i].level.credits, most.credits)
        }
    }

    /// Follows a step of the clock.
    mutating func moveTimes(_ moved: (Int64) -> Int64) { for i in all.indices { all[i].time = moved(all[i].time) } }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: all) { writer, mark in
            writer.write(mark.time)
            writer.write(varying: mark.level.overage)
            writer.write(varying: mark.level.credits)
            writer.write(mark.endsFreeTime)
        }
    }

    init(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(limit: RowMarks.maximumCount, bytesEach: 11)) {
            all.append(
                try Mark(
                    time: reader.readTime(), level: Level(overage: reader.readVarying(), credits: reader.readVarying()),
                    endsFreeTime: reader.readBool()))
        }
    }
}
