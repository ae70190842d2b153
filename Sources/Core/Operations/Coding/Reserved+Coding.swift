package import MillraceBasics
import MillraceLimiterCore

extension ByteWriter {
    package mutating func write(_ reserved: Reserved) {
        write(reserved.id)
        write(varying: reserved.life)
        write(reserved.caller)
        write(varying: reserved.cost)
        write(each: reserved.parts) { writer, part in
            writer.write(part.account)
            writer.write(part.rule)
            writer.write(varying: part.cost)
            let flags: UInt8 = (part.limits == nil ? 0 : 1) | (part.isErased ? 2 : 0)
            writer.write(flags | (part.earlierOverage > 0 ? 4 : 0) | (part.windowsEndedAfter == nil ? 0 : 8))
            if part.earlierOverage > 0 { writer.write(varying: part.earlierOverage) }
            if let time = part.windowsEndedAfter { writer.write(varying: time) }
            if let limits = part.limits { writer.write(limits) }
            writer.write(part.time)
            writer.write(each: part.counters) { writer, id in
                writer.write(id != nil)
                if let id { writer.write(id) }
            }
            writer.write(varying: part.credits)
            writer.write(UInt16(part.watchedKey.count))
            writer.write(raw: part.watchedKey)
            writer.write(part.rate != nil)
            guard let rate = part.rate else { return }
            writer.write(rate.bucket)
            writer.write(rate.range.rawValue)
            writer.write(rate.takenAt.ns)
            writer.write(varying: rate.drainTime)
        }
    }

    /// What only a snapshot has of a reservation.
    package mutating func write(callAndProgressOf reserved: Reserved) {
        write(reserved.key != nil)
        reserved.key?.encode(into: &self)
        CallNote.write(reserved.note, into: &self)
        write(reserved.billsProgress)
        for part in reserved.parts where reserved.billsProgress { write(varying: part.progress) }
    }
}

extension ByteReader {
    /// Only a reservation that `isStored` in a snapshot can have erased keys, earlier overage, or ended windows.
    package mutating func readReserved(isStored: Bool = false) throws(DecodingFailure) -> Reserved {
        Reserved(
            id: try read(), life: try readVarying(upTo: JointCall.maximumClientLife), caller: try read(),
            cost: try readVarying(),
            parts: try readEach(limit: JointCall.maximumPermits, bytesEach: 41) {
                (reader: inout ByteReader) throws(DecodingFailure) -> Reserved.Part in try reader.readPart(isStored)
            })
    }

    package mutating func readCallAndProgress(of reserved: inout Reserved) throws(DecodingFailure) {
        if try readBool() { reserved.key = try IdempotencyKey(from: &self) }
        (reserved.note, reserved.billsProgress) = try (CallNote.read(from: &self), readBool())
        for i in reserved.parts.indices where reserved.billsProgress { reserved.parts[i].progress = try readVarying() }
    }

    private mutating func readPart(_ isStored: Bool) throws(DecodingFailure) -> Reserved.Part {
        var part = Reserved.Part(account: try readBucketID(), rule: try read(), cost: try readVarying())
        let flags: Int64 = try readVarying(upTo: isStored ? 15 : 1)
        part.isErased = flags & 2 != 0
        if flags & 4 != 0 { part.earlierOverage = try readVarying() }
        if flags & 8 != 0 { part.windowsEndedAfter = try readVarying() }
        if flags & 1 != 0 { part.limits = try readAccountLimits() }
        part.time = try readTime()
        part.counters = try readEach(limit: Quota.maximumPeriods, bytesEach: 1) {
            (reader: inout ByteReader) throws(DecodingFailure) -> BucketID? in
            try reader.readBool() ? reader.readBucketID() : nil
        }
        part.credits = try readVarying(upTo: Quota.maximumTokens)
        part.watchedKey = Array(try read(rawCount: Int(try read(UInt16.self))))
        if try readBool() {
            part.rate = Reserved.Rate(
                bucket: try readBucketID(), range: try readRange(), takenAt: AxisTime(ns: try read()),
                drainTime: try readVarying())
        }
        return part
    }
}
