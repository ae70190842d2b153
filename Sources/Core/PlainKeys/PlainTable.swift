import MillraceTables
import MillraceJudge
import MillraceBasics
import MillraceLimiterCore

/// The keys that plain commands and libraries' scripts have written. A copy shares its memory.
struct PlainTable: Sendable {
    private var values: ShardedTable<PlainValue> = ShardedTable()
    /// In many parts, so that a change after a snapshot copies few. Empty until the first is needed.
    private var logs: [[BucketID: StampLog]] = []
    private var placesOfLogs: Int = 0

    private static func part(of key: BucketID) -> Int { Int(key.high >> 54) }

    /// What it takes of the budget.
    var count: Int { values.count + placesOfLogs }

    func value(_ key: BucketID, at clock: ClusterClock) -> PlainValue? {
        values[key].flatMap { $0.isOver(at: clock) ? nil : $0 }
    }

    /// Stores or removes a value. The key's stamps stay only if it still holds stamps.
    mutating func set(_ key: BucketID, to value: PlainValue?) {
        guard case .stamps? = values.set(key, to: value)?.content else { return }
        if case .stamps? = value?.content { return }
        removeLog(key)
    }

    subscript(log key: BucketID) -> StampLog {
        get { logs.isEmpty ? StampLog() : logs[PlainTable.part(of: key)][key] ?? StampLog() }
        _modify {
            if logs.isEmpty { logs = Array(repeating: [:], count: 1_024) }
            placesOfLogs -= self[log: key].places
            defer { placesOfLogs += self[log: key].places }
            yield &logs[PlainTable.part(of: key)][key, default: StampLog()]
        }
    }

    private mutating func removeLog(_ key: BucketID) {
        let part: Int = PlainTable.part(of: key)
        placesOfLogs -= logs[part].removeValue(forKey: key)?.places ?? 0
        if logs[part].isEmpty { logs[part] = [:] }
    }

    /// Returns the number of keys that the group had.
    mutating func delete(group: UInt32, at clock: ClusterClock) -> Int {
        var keys: [BucketID] = []
        values.forEach { key, value in if value.group == group, !value.isOver(at: clock) { keys.append(key) } }
        for key in keys.reversed() { set(key, to: nil) }
        return keys.count
    }

    mutating func sweep(_ steps: Int, at clock: ClusterClock) {
        var freed: [BucketID] = []
        values.sweep(
            steps, where: { $0.isOver(at: clock) }, removed: { if case .stamps(let id) = $0.content { freed += [id] } })
        for key in freed { removeLog(key) }
    }

    /// The clock is set, by `step` nanoseconds. All keys keep the time that they have left.
    mutating func move(by step: Int64, from clock: ClusterClock) {
        let milliseconds: Int64 = clock.time.moved(by: step) / 1_000_000 - clock.milliseconds
        var freed: [BucketID] = []
        values.replaceAll { key, old in
            guard !old.isOver(at: clock) else {
                if case .stamps = old.content { freed.append(key) }
                return nil
            }
            var value: PlainValue = old
            if old.expiry > 0 { value.expiry = max(1, (Amount(old.expiry) + milliseconds).value) }
            if case .bucket(let level, let time, false) = old.content {
                value.content = .bucket(
                    level: level, at: max(0, (Amount(time) + step / 1_000).value), isByCaller: false)
            }
            return value
        }
        for key in freed { removeLog(key) }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        let start: Int = writer.count
        var kept: UInt32 = 0
        writer.write(kept)
        values.forEach { key, value in
            guard !value.isOver(at: clock) else { return }
            kept += 1
            writer.write(key)
            writer.write(varying: value.expiry)
            writer.write(value.group)
            encode(value.content, into: &writer)
        }
        writer.patch(kept, at: start)
    }

    private func encode(_ content: PlainValue.Content, into writer: inout ByteWriter) {
        switch content {
        case .integer(let number):
            writer.write(UInt8(0))
            writer.write(number)
        case .bucket(let level, let time, let isByCaller):
            writer.write(UInt8(1))
            writer.write(level.bitPattern)
            writer.write(varying: time)
            writer.write(isByCaller)
        case .period(let count, let start, let end):
            writer.write(UInt8(2))
            for number in [count, start, end] { writer.write(number) }
        case .stamps(let key):
            writer.write(UInt8(3))
            self[log: key].encode(into: &writer)
        case .recalled: writer.write(UInt8(4))
        }
    }

    /// Reads what ``encode(into:at:)`` has written into an empty table.
    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        let count: Int = try reader.readCount(bytesEach: 22)
        values.reserve(count)
        for _ in 0..<count {
            let key: BucketID = try reader.readBucketID()
            var value = PlainValue(expiry: try reader.readVarying(), content: .recalled, group: try reader.read())
            switch try reader.read(UInt8.self) {
            case 0: value.content = .integer(try reader.read())
            case 1:
                value.content = .bucket(
                    level: try reader.readFinite(), at: try reader.readVarying(), isByCaller: try reader.readBool())
            case 2: value.content = .period(count: try reader.read(), start: try reader.read(), end: try reader.read())
            case 3:
                value.content = .stamps(key)
                try self[log: key].read(from: &reader)
            case 4: break
            case let kind: throw DecodingFailure("an unknown kind \(kind) of a plain key")
            }
            set(key, to: value)
        }
    }
}
