package import MillraceBasics
import MillraceLimiterCore

// A list of bounds has each one's identity and time. From format 11 on, the tags follow: those that occur, in the order
// of their first bounds, and then each bound's index among them, unless there is only one.

extension ByteWriter {
    mutating func write(_ bounds: [Bound]) { write(bounds[...]) }

    mutating func write(_ bounds: ArraySlice<Bound>) {
        write(UInt32(bounds.count))
        for bound in bounds {
            write(bound.id)
            write(bound.time.ns)
        }
        guard let first = bounds.first else { return }
        guard bounds.contains(where: { $0.tag != first.tag }) else {
            write(UInt32(1))
            return write(first.tag)
        }
        var tags = LimitTags()
        let indexes = bounds.map { tags.add($0.tag) }
        write(each: (0...indexes.max()!).map { tags[$0] }) { $0.write($1) }
        for index in indexes { write(index) }
    }

    private mutating func write(_ tag: LimitTag) {
        write(tag.limit)
        write(tag.emissionInterval)
        write(tag.unit)
        write(tag.plan)
    }

    package mutating func write(_ stamps: [Stamp]) {
        write(each: stamps) { writer, stamp in
            writer.write(stamp.range.rawValue)
            writer.write(stamp.epoch)
            writer.write(stamp.axis.ns)
        }
    }
}

extension ByteReader {
    mutating func readBounds(_ format: Format, limit: Int = .max) throws(DecodingFailure) -> [Bound] {
        var bounds: [Bound] = []
        try readBounds(format, limit: limit, appendingTo: &bounds)
        return bounds
    }

    mutating func readBounds(_ format: Format, limit: Int, appendingTo bounds: inout [Bound]) throws(DecodingFailure) {
        let new: Range<Int> = try bounds.count..<bounds.count + readCount(limit: limit, bytesEach: 24)
        bounds.reserveCapacity(new.upperBound)
        for _ in new { bounds.append(Bound(id: try readBucketID(), time: try readPoint())) }
        guard format >= .keys, !new.isEmpty else { return }
        let count: Int = try readCount(limit: new.count, bytesEach: 24)
        if count == 1 {
            let tag: LimitTag = try readTag(format)
            for i in new { bounds[i].tag = tag }
            return
        }
        var tags: [LimitTag] = []
        for _ in 0..<count { tags.append(try readTag(format)) }
        var used = 0
        for i in new {
            let index = Int(try read(UInt32.self))
            guard index < tags.count, index <= used else {
                throw DecodingFailure("a bound names the wrong limit, at offset \(consumed)")
            }
            used = max(used, index + 1)
            bounds[i].tag = tags[index]
        }
        guard used == tags.count, Set(tags).count == used else {
            throw DecodingFailure("a limit is listed that no bound needs, before offset \(consumed)")
        }
    }

    private mutating func readTag(_ format: Format) throws(DecodingFailure) -> LimitTag {
        var tag = LimitTag(limit: try read(), emissionInterval: try read(), unit: try read())
        if format >= .calls { tag.plan = try read() }
        guard tag.emissionInterval > 0, tag.unit > 0 else {
            throw DecodingFailure("a bound's limit has no rate, before offset \(consumed)")
        }
        return tag
    }

    package mutating func readStamps() throws(DecodingFailure) -> [Stamp] {
        try readEach(limit: RangeID.count, bytesEach: 17) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Stamp in
            let stamp = Stamp(range: try reader.readRange(), epoch: try reader.read(), axis: try reader.readPoint())
            guard stamp.axis.isReading else { throw DecodingFailure("no axis can read \(stamp.axis)") }
            return stamp
        }
    }
}
