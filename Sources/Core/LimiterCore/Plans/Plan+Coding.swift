package import MillraceBasics

// The encoding of a rule's quotas and plans, shared by log entries, snapshots and messages.

extension ByteWriter {
    mutating func write(accountsOf rule: Rule) {
        write(each: rule.quotas) { $0.write($1) }
        write(each: rule.plans) { writer, plan in
            writer.write(plan.name)
            writer.write(plan.isUnlimited)
            writer.write(plan.limit != nil)
            if let limit = plan.limit { writer.write(limit) }
            writer.write(plan.quotas != nil)
            if let quotas = plan.quotas { writer.write(each: quotas) { $0.write($1) } }
            writer.write(each: plan.addresses) { $0.write($1.description) }
        }
        write(rule.blockFor ?? 0)
        write(rule.planHeader ?? "")
    }

    private mutating func write(_ quota: Quota) {
        write(quota.tokens)
        write(quota.countsRefused)
        switch quota.period {
        case .duration, .aligned, .sliding: write(plain: quota.period)
        case .calendar(let unit, let zone, let startDay, let startMonth):
            write(unit.rawValue)
            write(varying: Int64(startDay + 32 * (startMonth - 1)))
            write(zone)
        }
    }

    package mutating func write(plain quotas: [Quota]) {
        write(each: quotas) { writer, quota in
            writer.write(varying: quota.tokens)
            writer.write(plain: quota.period)
        }
    }

    /// Writes a period without its time zone and start day.
    package mutating func write(plain period: Period) {
        switch period {
        case .calendar(let unit, _, _, _): return write(unit.rawValue)
        case .duration: write(UInt8(0))
        case .aligned: write(UInt8(7))
        case .sliding: write(UInt8(8))
        }
        write(period.length)
    }

    package mutating func write(_ zone: TimeZoneRules) {
        write(zone.name)
        write(zone.offset)
        write(each: zone.changes) { writer, change in
            writer.write(UInt32(change.time))
            writer.write(change.offset)
        }
    }
}

extension ByteReader {
    /// What ``Rule/with(quotas:plans:blockFor:planHeader:)`` needs.
    typealias AccountParts = (quotas: [Quota], plans: [Plan], blockFor: Int64?, planHeader: String?)

    mutating func readAccountParts() throws(DecodingFailure) -> AccountParts {
        let quotas: [Quota] = try readQuotas()
        let plans: [Plan] = try readEach(limit: Plan.maximumCount, bytesEach: 12) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Plan in try reader.readPlan()
        }
        let (blockFor, header) = (try read(Int64.self), try readString(limit: KeySource.maximumHeaderLength))
        return (quotas, plans, blockFor == 0 ? nil : blockFor, header.isEmpty ? nil : header)
    }

    private mutating func readPlan() throws(DecodingFailure) -> Plan {
        let (name, isUnlimited) = (try readString(limit: Rule.maximumNameLength), try readBool())
        let limit: Limit? = try readBool() ? try readLimit() : nil
        let quotas: [Quota]? = try readBool() ? try readQuotas() : nil
        let addresses: [AddressRange] = try readEach(limit: Plan.maximumAddresses, bytesEach: 6) {
            (reader: inout ByteReader) throws(DecodingFailure) -> AddressRange in
            guard let range = AddressRange(try reader.readCounted()) else {
                throw DecodingFailure("an invalid range of addresses")
            }
            return range
        }
        do {
            return try Plan(name: name, limit: limit, quotas: quotas, isUnlimited: isUnlimited, addresses: addresses)
        } catch {
            throw DecodingFailure("\(error)")
        }
    }

    private mutating func readQuotas() throws(DecodingFailure) -> [Quota] {
        try readEach(limit: Quota.maximumPeriods, bytesEach: 18) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Quota in
            let (tokens, countsRefused) = (try reader.read(Int64.self), try reader.readBool())
            let period: Period = try reader.readPeriod()
            do throws(RuleError) { return try Quota(tokens: tokens, per: period, countsRefused: countsRefused) } catch {
                throw DecodingFailure("\(error)")
            }
        }
    }

    private mutating func readPeriod() throws(DecodingFailure) -> Period {
        let plain: Period = try readPlainPeriod()
        guard let unit = plain.unit else { return plain }
        let (months, day) = Int(try readVarying(upTo: 12 * 32 - 1)).quotientAndRemainder(dividingBy: 32)
        return .calendar(unit, zone: try readZone(), startDay: day, startMonth: months + 1)
    }

    package mutating func readPlainQuotas() throws(DecodingFailure) -> [Quota] {
        try readEach(limit: Quota.maximumPeriods, bytesEach: 2) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Quota in
            let (tokens, period) = (try reader.readVarying(), try reader.readPlainPeriod())
            guard let quota = try? Quota(tokens: tokens, per: period) else { throw DecodingFailure("an invalid quota") }
            return quota
        }
    }

    package mutating func readPlainPeriod() throws(DecodingFailure) -> Period {
        let kind: UInt8 = try read()
        if let unit = CalendarUnit(rawValue: kind) { return .calendar(unit) }
        let length: Int64 = try read()
        guard kind <= 8, Period.lengths.contains(length) else { throw DecodingFailure("an unknown period \(kind)") }
        return kind == 0 ? .duration(length) : kind == 7 ? .aligned(length) : .sliding(length)
    }

    package mutating func readZone() throws(DecodingFailure) -> TimeZoneRules {
        let name: String = try readString(limit: TimeZoneRules.maximumNameLength)
        let offset: Int32 = try read()
        let changes: [TimeZoneRules.Change] = try readEach(limit: TimeZoneRules.maximumChanges, bytesEach: 8) {
            (reader: inout ByteReader) throws(DecodingFailure) -> TimeZoneRules.Change in
            TimeZoneRules.Change(time: Int64(try reader.read(UInt32.self)), offset: try reader.read())
        }
        do {
            return try TimeZoneRules(name: name, offset: offset, changes: changes)
        } catch {
            throw DecodingFailure("\(error)")
        }
    }
}
