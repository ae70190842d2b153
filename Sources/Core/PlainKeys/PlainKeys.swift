package import MillraceBasics
package import MillraceJudge
package import MillraceLimiterCore

/// The windows of `INCREX`, whose keys the plain commands share.
package protocol CallerWindows {
    var clock: ClusterClock { get }

    /// Nil if the key has no counter.
    func window(_ id: BucketID) -> Counter?
    mutating func removeWindow(_ id: BucketID)
    mutating func decide(_ request: AccountRequest, drift: DriftBound) -> AccountAnswer
}

/// The keys of Redis's plain commands and of libraries' scripts, and those commands.
package struct PlainKeys: Sendable {
    var plain = PlainTable()
    /// These two belong to the command that is being executed: its time, and the windows that it has replaced.
    var clock = ClusterClock()
    var replacedWindows: [BucketID] = []

    package init() {}

    /// What they take of the budget.
    package var count: Int { plain.count }

    package func contains(_ key: BucketID, at clock: ClusterClock) -> Bool { plain.value(key, at: clock) != nil }

    package mutating func sweep(_ steps: Int, at clock: ClusterClock) { plain.sweep(steps, at: clock) }
    package mutating func move(by step: Int64, from clock: ClusterClock) { plain.move(by: step, from: clock) }
    package func encode(into writer: inout ByteWriter, at clock: ClusterClock) {
        plain.encode(into: &writer, at: clock)
    }
    package mutating func read(from reader: inout ByteReader) throws(DecodingFailure) { try plain.read(from: &reader) }

    // MARK: Commands

    /// One key while a command is executed.
    struct PlainKey {
        let id: BucketID
        let group: UInt32
        var value: PlainValue?
        /// Whether the value is that of a window of `INCREX`.
        var isWindow: Bool = false
    }

    /// Executes all commands, and returns their results; nil if none is executed, because one must wait for allowances.
    package mutating func execute(_ commands: PlainCommands, in windows: inout some CallerWindows, drift: DriftBound)
        -> [PlainResult]?
    {
        clock = windows.clock
        guard !recallAllowances(for: commands.all, in: windows) else { return nil }
        plain.sweep(2 * commands.all.count, at: clock)
        var room: Int = commands.room
        return commands.all.map { command in
            defer { for id in replacedWindows.takeAll() { windows.removeWindow(id) } }
            do throws(PlainFailure) { return try execute(command, in: &windows, room: &room, drift: drift) } catch {
                return PlainResult(failure: error)
            }
        }
    }

    private mutating func execute(
        _ command: PlainCommand, in windows: inout some CallerWindows, room: inout Int, drift: DriftBound
    ) throws(PlainFailure) -> PlainResult {
        var key: PlainKey = plainKey(command.key, group: command.group, in: windows)
        switch command.action {
        case .read: return result(key.value)
        case .set(let number, let condition, let expiry, let reads):
            if reads { _ = try key.value?.integer() }
            let result: PlainResult = result(key.value, isDone: try condition.holds(for: key.value))
            if result.isDone { try write(.integer(number), expiry, to: &key, room: &room) }
            return result
        case .add(let addition): return try add(addition, to: &key, room: &room)
        case .expire(let expiry, let conditions):
            guard let value = key.value, conditions.hold(from: value.expiry, to: time(of: expiry, for: value)) else {
                return PlainResult()
            }
            try write(value.content, expiry, to: &key, room: &room)
            return PlainResult(isDone: true)
        case .delete:
            defer { delete(&key) }
            return result(key.value)
        case .deleteGroup: return PlainResult(number: Int64(plain.delete(group: command.group, at: clock)))
        case .increment(let window, let cost):
            return try increment(key, by: cost, in: window, of: &windows, room: &room, drift: drift)
        case .bucket(let bucket): return try take(from: bucket, &key, room: &room)
        case .stamp(let time, let since, let cost, let limit, let life):
            return try stamp(&key, with: time, since: since, cost: cost, limit: limit, life: life, room: &room)
        case .countStamps(let since, let limit): return try countStamps(of: key, since: since, limit: limit)
        case .slide(let counters):
            let previous: PlainKey = plainKey(counters.previous, group: key.group, in: windows)
            return try slide(counters, current: &key, previous: previous, room: &room)
        case .period(let now, let start, let length, let counts):
            return try period(of: &key, now: now, start: start, length: length, counts: counts, room: &room)
        }
    }

    mutating func add(_ addition: Addition, to key: inout PlainKey, room: inout Int) throws(PlainFailure) -> PlainResult
    {
        guard let sum = try addition.applied(to: key.value?.integer(), expires: key.value?.expiry ?? 0 > 0) else {
            return result(key.value)
        }
        try write(.integer(sum.total), sum.expiry, to: &key, room: &room)
        var result: PlainResult = result(key.value, isDone: true)
        (result.number, result.isNew) = (sum.total, sum.isNew)
        return result
    }

    // MARK: One key

    func result(_ value: PlainValue?, isDone: Bool = false) -> PlainResult {
        var result = PlainResult(isDone: isDone)
        guard let value else { return result }
        result.left = value.expiry > 0 ? value.expiry - clock.milliseconds : -1
        result.end = value.expiry > 0 ? max(0, (Amount(value.expiry) - clock.millisecondsAhead).value) : -1
        switch value.content {
        case .integer(let number): (result.kind, result.number) = (.integer, number)
        case .bucket(let level, let time, false):
            (result.kind, result.level) = (.bucket, level)
            result.number = (time / 1_000 - clock.millisecondsAhead) / 1_000
        case .bucket, .period, .stamps, .recalled: result.kind = .other
        }
        return result
    }

    /// An expiry as ``PlainValue/expiry`` has it.
    private func time(of expiry: PlainCommand.Expiry, for value: PlainValue?) -> Int64 {
        switch expiry {
        case .kept: value?.expiry ?? 0
        case .never: 0
        case .after(let length): max(1, (Amount(clock.milliseconds) + length).value)
        case .at(let time): max(1, (Amount(time) + clock.millisecondsAhead).value)
        }
    }

    /// Stores a value. An expiry that has come already deletes the key.
    mutating func write(
        _ content: PlainValue.Content, _ expiry: PlainCommand.Expiry, to key: inout PlainKey, room: inout Int
    ) throws(PlainFailure) {
        let end: Int64 = time(of: expiry, for: key.value)
        if end > 0, end <= clock.milliseconds, expiry != .kept { return delete(&key) }
        if key.value == nil {
            guard room > 0 else { throw .noRoom }
            room -= 1
        }
        if key.isWindow { delete(&key) }
        key.value = PlainValue(expiry: end, content: content, group: key.group)
        plain.set(key.id, to: key.value)
    }

    mutating func delete(_ key: inout PlainKey) {
        if key.isWindow { replacedWindows.append(key.id) }
        plain.set(key.id, to: nil)
        (key.value, key.isWindow) = (nil, false)
    }
}

extension PlainCommand.Condition {
    fileprivate func holds(for value: PlainValue?) throws(PlainFailure) -> Bool {
        switch self {
        case .always: true
        case .missing: value == nil
        case .present: value != nil
        case .equal(let number): try value?.integer() == number
        case .different(let number): try value?.integer() != number
        }
    }
}

extension PlainCommand.ExpiryConditions {
    /// No expiry is later than any other.
    fileprivate func hold(from old: Int64, to new: Int64) -> Bool {
        var facts: Self = old > 0 ? .hasOne : [.hasNone, .isEarlier]
        if old > 0, new != old { facts.insert(new > old ? .isLater : .isEarlier) }
        return isSubset(of: facts)
    }
}
