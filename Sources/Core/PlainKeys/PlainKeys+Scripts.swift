import MillraceJudge
import MillraceLimiterCore

// The operations of libraries' scripts that keep more than one counter.

extension PlainKeys {
    mutating func take(
        from bucket: LibraryBucket, _ key: inout PlainKey, room: inout Int
    ) throws(PlainFailure) -> PlainResult {
        let now: Int64 = bucket.time > 0 ? bucket.time : clock.time / 1_000
        var result = PlainResult()
        switch key.value?.content {
        case nil: result.level = bucket.capacity
        case .bucket(let level, let then, _)?: result.level = bucket.tokens(level: level, then: then, now: now)
        default: throw .wrongType
        }
        result.isDone = bucket.taken(from: result.level) != nil
        guard let (level, life) = bucket.stored(from: result.level) else { return result }
        guard abs(level) < 1e100 else { throw .overflow }
        try write(.bucket(level: level, at: now, isByCaller: bucket.time > 0), .after(life), to: &key, room: &room)
        return result
    }

    private func stamps(of key: PlainKey) throws(PlainFailure) -> StampLog {
        guard let content = key.value?.content else { return StampLog() }
        guard case .stamps = content else { throw .wrongType }
        return plain[log: key.id]
    }

    mutating func stamp(
        _ key: inout PlainKey, with time: Double, since: Double, cost: Int64, limit: Int64, life: Int64,
        room: inout Int
    ) throws(PlainFailure) -> PlainResult {
        guard cost <= limit, try stamps(of: key)[limit - cost] ?? -.infinity < since else { return PlainResult() }
        guard cost > 0 || key.value != nil else { return PlainResult(isDone: true) }
        if cost > 0, try stamps(of: key).grows(under: limit) {
            guard room > 0 else { throw .noRoom }
            room -= 1
        }
        // This replica may still have stamps that have expired.
        if key.value == nil { delete(&key) }
        try write(.stamps(key.id), .after(life), to: &key, room: &room)
        if key.value != nil { plain[log: key.id].add(time, cost: cost, limit: limit) }
        return PlainResult(isDone: true)
    }

    func countStamps(of key: PlainKey, since: Double, limit: Int64) throws(PlainFailure) -> PlainResult {
        let log: StampLog = try stamps(of: key)
        var result = PlainResult(number: log.count(since: since, limit: limit))
        result.level = log[result.number - 1] ?? 0
        return result
    }

    /// The result has both counters as they were before the request was added.
    mutating func slide(
        _ counters: SlidingCounters, current: inout PlainKey, previous earlier: PlainKey, room: inout Int
    ) throws(PlainFailure) -> PlainResult {
        if counters.style == .rolling, counters.cost > counters.limit { return PlainResult() }
        var previous: PlainKey = earlier
        let (count, left): (Int64, Int64) = (try current.value?.integer() ?? 0, result(current.value).left)
        if counters.style != .named, left > 0, left < counters.length {
            try write(.integer(count), .after(left), to: &previous, room: &room)
            try write(.integer(0), .after((Amount(left) + counters.length).value), to: &current, room: &room)
        }
        var found: PlainResult = result(current.value)
        (found.other, found.otherLeft) = (try previous.value?.integer() ?? 0, result(previous.value).left)
        let used: Double = counters.weight(of: found.other, left: found.otherLeft) + Double(found.number)
        found.isDone =
            used + Double(counters.cost) <= Double(counters.limit) || counters.style == .named && counters.cost == 0
        guard found.isDone, counters.style != .rollingLook else { return found }
        let life: Int64 = (Amount(counters.length) * (counters.style == .named ? 3 : 2)).value
        _ = try add(Addition(counters.cost, .after(life), .ifNew), to: &current, room: &room)
        return found
    }

    /// The result is new if the time lies in no period.
    mutating func period(
        of key: inout PlainKey, now: Double, start: Int64, length: Int64, counts: Bool, room: inout Int
    ) throws(PlainFailure) -> PlainResult {
        var (result, first): (PlainResult, Int64) = (PlainResult(), start)
        switch key.value?.content {
        case .period(let count, let start, let end)? where Double(start) <= now && now <= Double(end):
            (result.number, first, result.end) = (count, start, end)
        case .period?, nil: (result.isNew, result.end) = (true, (Amount(start) + length).value)
        default: throw .wrongType
        }
        guard counts else { return result }
        result.number = (Amount(result.number) + 1).value
        let expiry: PlainCommand.Expiry = result.isNew ? .after((Amount(length) * 2_000).value) : .kept
        try write(.period(count: result.number, start: first, end: result.end), expiry, to: &key, room: &room)
        return result
    }
}
