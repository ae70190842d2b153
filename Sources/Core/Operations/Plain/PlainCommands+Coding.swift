package import MillraceBasics
import MillraceLimiterCore

// The encoding of plain commands in log entries.

extension ByteWriter {
    package mutating func write(_ commands: PlainCommands) {
        write(varying: Int64(commands.room))
        write(each: commands.all) { writer, command in
            writer.write(command.key)
            writer.write(command.group)
            writer.write(command.action)
        }
    }

    private mutating func write(_ action: PlainCommand.Action) {
        switch action {
        case .read: write(kind: 0)
        case .set(let number, let condition, let expiry, let reads):
            write(kind: 1, number)
            write(condition)
            write(expiry)
            write(reads)
        case .add(let addition):
            write(kind: 2, addition.amount)
            write(addition.expiry)
            write(addition.style.rawValue)
            write(varying: addition.limit)
        case .expire(let expiry, let conditions):
            write(kind: 3)
            write(expiry)
            write(conditions.rawValue)
        case .delete: write(kind: 4)
        case .deleteGroup: write(kind: 5)
        case .increment(let window, let cost):
            write(kind: 6, cost)
            write(AccountLimits.window(window))
        case .bucket(let bucket):
            write(kind: 7)
            write(bucket)
        case .stamp(let time, let since, let cost, let limit, let life):
            write(kind: 8)
            write(time.bitPattern)
            write(since.bitPattern)
            write(varying: cost)
            write(varying: limit)
            write(life)
        case .countStamps(let since, let limit):
            write(kind: 9)
            write(since.bitPattern)
            write(varying: limit)
        case .slide(let counters):
            write(kind: 10)
            write(counters)
        case .period(let now, let start, let length, let counts):
            write(kind: 11)
            write(now.bitPattern)
            write(start)
            write(length)
            write(counts)
        }
    }

    private mutating func write(_ bucket: LibraryBucket) {
        write(bucket.style.rawValue)
        write(bucket.rate.bitPattern)
        write(bucket.capacity.bitPattern)
        write(bucket.cost.bitPattern)
        write(varying: bucket.time)
        write(bucket.longestWait.bitPattern)
        write(bucket.life)
    }

    private mutating func write(_ counters: SlidingCounters) {
        write(counters.style.rawValue)
        write(counters.previous)
        write(counters.length)
        write(counters.limit)
        write(counters.cost)
        write(counters.overlap.bitPattern)
    }

    private mutating func write(_ condition: PlainCommand.Condition) {
        switch condition {
        case .always: write(kind: 0)
        case .missing: write(kind: 1)
        case .present: write(kind: 2)
        case .equal(let number): write(kind: 3, number)
        case .different(let number): write(kind: 4, number)
        }
    }

    private mutating func write(_ expiry: PlainCommand.Expiry) {
        switch expiry {
        case .kept: write(kind: 0)
        case .never: write(kind: 1)
        case .after(let length): write(kind: 2, length)
        case .at(let time): write(kind: 3, time)
        }
    }

    private mutating func write(kind: UInt8, _ number: Int64? = nil) {
        write(kind)
        if let number { write(number) }
    }
}

extension ByteReader {
    package mutating func readPlainCommands() throws(DecodingFailure) -> PlainCommands {
        let room = Int(try readVarying(upTo: Int64(2 * PlainCommands.maximumCount)))
        let all: [PlainCommand] = try readEach(limit: PlainCommands.maximumCount, bytesEach: 21) {
            (reader: inout ByteReader) throws(DecodingFailure) -> PlainCommand in
            let (key, group): (BucketID, UInt32) = (try reader.readBucketID(), try reader.read())
            return PlainCommand(try reader.readAction(), key: key, group: group)
        }
        return PlainCommands(all, room: room)
    }

    private mutating func readAction() throws(DecodingFailure) -> PlainCommand.Action {
        switch try read(UInt8.self) {
        case 0: return .read
        case 1: return .set(try read(), try readCondition(), try readExpiry(), reads: try readBool())
        case 2: return .add(Addition(try read(), try readExpiry(), try readStyle(), limit: try readVarying()))
        case 3: return .expire(try readExpiry(), PlainCommand.ExpiryConditions(rawValue: try read()))
        case 4: return .delete
        case 5: return .deleteGroup
        case 6:
            let cost: Int64 = try read()
            guard cost.magnitude <= Quota.maximumTokens, case .window(let window) = try readAccountLimits() else {
                throw DecodingFailure("an invalid INCREX among plain commands")
            }
            return .increment(window, cost: cost)
        case 7: return .bucket(try readBucket())
        case 8:
            return .stamp(
                try readFinite(), since: try readFinite(), cost: try readVarying(),
                limit: try readVarying(upTo: PlainCommand.maximumStamps), life: try read())
        case 9: return .countStamps(since: try readFinite(), limit: try readVarying(upTo: PlainCommand.maximumStamps))
        case 10:
            return .slide(
                SlidingCounters(
                    try readStyle(), previous: try readBucketID(), length: try read(), limit: try read(),
                    cost: try read(), overlap: try readFinite()))
        case 11: return .period(now: try readFinite(), start: try read(), length: try read(), counts: try readBool())
        case let kind: throw DecodingFailure("an unknown plain command \(kind)")
        }
    }

    private mutating func readBucket() throws(DecodingFailure) -> LibraryBucket {
        let numbers: LibraryBucket? = LibraryBucket(
            try readStyle(), rate: try readFinite(), capacity: try readFinite(), cost: try readFinite())
        guard var bucket = numbers else { throw DecodingFailure("a script's bucket with invalid numbers") }
        (bucket.time, bucket.longestWait, bucket.life) = (try readVarying(), try readFinite(), try read())
        return bucket
    }

    private mutating func readCondition() throws(DecodingFailure) -> PlainCommand.Condition {
        switch try read(UInt8.self) {
        case 0: return .always
        case 1: return .missing
        case 2: return .present
        case 3: return .equal(try read())
        case 4: return .different(try read())
        case let kind: throw DecodingFailure("an unknown condition \(kind)")
        }
    }

    private mutating func readExpiry() throws(DecodingFailure) -> PlainCommand.Expiry {
        switch try read(UInt8.self) {
        case 0: return .kept
        case 1: return .never
        case 2: return .after(try read())
        case 3: return .at(try read())
        case let kind: throw DecodingFailure("an unknown kind \(kind) of expiry")
        }
    }

    private mutating func readStyle<Style: RawRepresentable<UInt8>>() throws(DecodingFailure) -> Style {
        guard let style = Style(rawValue: try read()) else { throw DecodingFailure("an unknown style of a script") }
        return style
    }

    package mutating func readFinite() throws(DecodingFailure) -> Double {
        let number = Double(bitPattern: try read())
        guard number.isFinite else { throw DecodingFailure("the number before offset \(consumed) is not finite") }
        return number
    }
}
