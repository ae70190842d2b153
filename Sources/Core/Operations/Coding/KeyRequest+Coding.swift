package import MillraceBasics
package import MillraceLimiterCore

// The encoding of operators' requests about keys, for log entries and for the messages of embedded clients.

extension ByteWriter {
    package mutating func write(_ request: KeyRequest) {
        guard !request.others.isEmpty else { return write(own: request) }
        // No rule lacks a name.
        write("")
        write(each: [request] + request.others) { $0.write(own: $1) }
    }

    private mutating func write(own request: KeyRequest) {
        write(request.rule)
        write(request.plan ?? "")
        if let key = request.idempotencyKey {
            // No request has no items.
            write(UInt32(0))
            key.encode(into: &self)
            if request.note != nil {
                write(UInt32(0))
                CallNote.write(request.note, into: &self)
            }
        }
        var zones: [String: Int64] = [:]
        write(each: request.items) { $0.write($1, zones: &zones) }
    }

    package mutating func write(_ item: KeyRequest.Item) {
        var zones: [String: Int64] = [:]
        write(item, zones: &zones)
    }

    /// A time zone is long, so later items only have its number.
    private mutating func write(_ item: KeyRequest.Item, zones: inout [String: Int64]) {
        write(UInt16(item.key.count))
        write(raw: item.key)
        switch item.action {
        case .show: write(UInt8(0))
        case .reset: write(UInt8(1))
        case .block(let time):
            write(UInt8(2))
            write(varying: time ?? 0)
        case .plan(let name):
            write(UInt8(3))
            write(name ?? "")
        case .grant(let tokens):
            write(UInt8(4))
            write(varying: tokens)
        case .credit(let tokens):
            write(UInt8(tokens < 0 ? 13 : 5))
            write(varying: abs(tokens))
        case .setCredits(let tokens):
            write(UInt8(12))
            write(varying: tokens)
        case .startDay(let day):
            write(UInt8(6))
            write(varying: Int64(day ?? 0))
        case .startMonth(let month):
            write(UInt8(26))
            write(varying: Int64(month ?? 0))
        case .timeZone(let zone?) where zones[zone.name] == nil:
            zones[zone.name] = Int64(zones.count + 1)
            write(UInt8(7))
            write(zone)
        case .timeZone(let zone):
            write(UInt8(8))
            write(varying: zone.flatMap { zones[$0.name] } ?? 0)
        case .quotas(let quotas):
            write(UInt8(9))
            write(plain: quotas)
        case .used(let tokens, let period):
            write(UInt8(period == nil ? 10 : 11))
            write(varying: tokens)
            if let period { write(plain: period) }
        case .paid(let tokens, let payer, let period):
            write(UInt8(27))
            write(varying: tokens)
            write(payer.rawValue)
            write(period != nil)
            if let period { write(plain: period) }
        case .until(let time, let then):
            let (kind, number): (UInt8, Int64?) =
                switch time {
                case nil: (14, nil)
                case .after(let length)?: (15, length)
                case .at(let time)?: (16, time)
                case .windowEnd?: (17, nil)
                case .date(let date)?: (21, date)
                }
            write(kind)
            if let number { write(varying: number) }
            write(then ?? "")
        case .thenNewWindow: write(UInt8(22))
        case .thenSameWindow: write(UInt8(23))
        case .cap(let tokens):
            write(UInt8(24))
            write(varying: tokens.map { $0 + 1 } ?? 0)
        case .newWindow: write(UInt8(18))
        case .refund(let tokens):
            write(UInt8(19))
            write(varying: tokens)
        case .erase: write(UInt8(20))
        case .replay(let line):
            write(UInt8(25))
            line.encode(into: &self)
        }
    }

    package mutating func write(_ answer: KeyAnswer) {
        switch answer {
        case .done(nil): write(UInt8(0))
        case .done(var state?) where state.hasOverage:
            write(UInt8(11))
            write(varying: state.terms.cap.map { $0 + 1 } ?? 0)
            write(each: state.limits) { $0.write(overage: $1.overage) }
            state.terms.cap = nil
            for i in state.limits.indices { state.limits[i].overage = nil }
            write(KeyAnswer.done(state))
        case .done(let state?):
            write(UInt8(!state.hasParticulars ? 1 : state.planEnd == nil ? 6 : 9))
            write(state.plan ?? "")
            write(state.isPlanStored)
            write(varying: state.blockedUntil ?? 0)
            write(each: state.limits) { $0.write($1) }
            guard state.hasParticulars else { return }
            write(state.terms)
            for limit in state.limits { for number in [limit.fromCredits, limit.credits] { write(varying: number) } }
            guard let end = state.planEnd else { return }
            write(varying: end.until)
            write(end.then ?? "")
        case .refunded(let tokens, let isReplayed):
            write(UInt8(10))
            write(varying: tokens)
            write(isReplayed)
        // A client gets no state after a change.
        case .replayed: write(UInt8(7))
        case .conflict: write(UInt8(8))
        case .listed: preconditionFailure("no message can ask for a list")
        case .noSuchRule: write(UInt8(2))
        case .refused(let reason):
            write(UInt8(3))
            write(reason)
        case .unavailable(let reason):
            write(UInt8(4))
            write(reason)
        case .unknown: write(UInt8(5))
        }
    }

    private mutating func write(_ limit: LimitStanding) {
        write(limit.kind.rawValue)
        for number in [
            limit.limit, limit.counted, limit.resetAfter, limit.window, limit.endsAt ?? 0, limit.previousUsed,
        ] {
            write(varying: max(0, number))
        }
        write(limit.unit?.rawValue ?? 0)
    }
}

extension ByteReader {
    package mutating func readKeyRequest() throws(DecodingFailure) -> KeyRequest {
        if let rule = try readName() { return try readKeyRequest(ofRule: rule) }
        let parts: [KeyRequest] = try readEach(limit: KeyRequest.maximumParts, bytesEach: 12) {
            (reader: inout ByteReader) throws(DecodingFailure) -> KeyRequest in
            try reader.readKeyRequest(ofRule: reader.readString(limit: Rule.maximumNameLength))
        }
        guard parts.count > 1, case let whole = KeyRequest(together: parts), whole.others[...] == parts.dropFirst(),
            whole.fault == nil
        else { throw DecodingFailure("requests about keys that cannot go together") }
        return whole
    }

    private mutating func readKeyRequest(ofRule rule: String) throws(DecodingFailure) -> KeyRequest {
        let plan: String? = try readName()
        var (request, zones): (KeyRequest, [TimeZoneRules]) = (KeyRequest(rule: rule, items: [], plan: plan), [])
        var count: Int = try readCount(limit: KeyRequest.maximumItems, bytesEach: 4)
        if count == 0 {
            request.idempotencyKey = try IdempotencyKey(from: &self)
            count = try readCount(limit: KeyRequest.maximumItems, bytesEach: 4)
        }
        if count == 0 {
            request.note = try CallNote.read(from: &self)
            count = try readCount(limit: KeyRequest.maximumItems, bytesEach: 4)
        }
        for _ in 0..<count { request.items.append(try readKeyItem(zones: &zones)) }
        if let fault = request.fault { throw DecodingFailure(fault) }
        return request
    }

    package mutating func readKeyItem() throws(DecodingFailure) -> KeyRequest.Item {
        var zones: [TimeZoneRules] = []
        return try readKeyItem(zones: &zones)
    }

    private mutating func readKeyItem(zones: inout [TimeZoneRules]) throws(DecodingFailure) -> KeyRequest.Item {
        let key: [UInt8] = Array(try read(rawCount: Int(try read(UInt16.self))))
        switch try read(UInt8.self) {
        case 0: return KeyRequest.Item(key: key, action: .show)
        case 1: return KeyRequest.Item(key: key, action: .reset)
        case 2: return KeyRequest.Item(key: key, action: .block(try readNumberOrNil()))
        case 3: return KeyRequest.Item(key: key, action: .plan(try readName()))
        case 4: return KeyRequest.Item(key: key, action: .grant(try readVarying()))
        case 5: return KeyRequest.Item(key: key, action: .credit(try readVarying()))
        case 6: return KeyRequest.Item(key: key, action: .startDay(try readNumberOrNil().map { Int($0) }))
        case 7:
            zones.append(try readZone())
            return KeyRequest.Item(key: key, action: .timeZone(zones.last))
        case 8:
            let number = Int(try readVarying(upTo: Int64(zones.count)))
            return KeyRequest.Item(key: key, action: .timeZone(number == 0 ? nil : zones[number - 1]))
        case 9: return KeyRequest.Item(key: key, action: .quotas(try readPlainQuotas()))
        case 10: return KeyRequest.Item(key: key, action: .used(try readVarying(), per: nil))
        case 11: return KeyRequest.Item(key: key, action: .used(try readVarying(), per: try readPlainPeriod()))
        case 12: return KeyRequest.Item(key: key, action: .setCredits(try readVarying()))
        case 13: return KeyRequest.Item(key: key, action: .credit(-(try readVarying())))
        case 14: return KeyRequest.Item(key: key, action: try .until(nil, then: readName()))
        case 15: return KeyRequest.Item(key: key, action: try .until(.after(readVarying()), then: readName()))
        case 16: return KeyRequest.Item(key: key, action: try .until(.at(readVarying()), then: readName()))
        case 17: return KeyRequest.Item(key: key, action: try .until(.windowEnd, then: readName()))
        case 18: return KeyRequest.Item(key: key, action: .newWindow)
        case 19: return KeyRequest.Item(key: key, action: .refund(try readVarying()))
        case 20: return KeyRequest.Item(key: key, action: .erase)
        case 21: return KeyRequest.Item(key: key, action: try .until(.date(readVarying()), then: readName()))
        case 22: return KeyRequest.Item(key: key, action: .thenNewWindow)
        case 23: return KeyRequest.Item(key: key, action: .thenSameWindow)
        case 24: return KeyRequest.Item(key: key, action: .cap(try readNumberOrNil().map { $0 - 1 }))
        case 25: return KeyRequest.Item(key: key, action: .replay(try LostLine(from: &self)))
        case 26: return KeyRequest.Item(key: key, action: .startMonth(try readNumberOrNil().map { Int($0) }))
        case 27:
            let tokens: Int64 = try readVarying()
            guard let payer = Payer(rawValue: try read()) else { throw DecodingFailure("an unknown payer") }
            let period: Period? = try readBool() ? try readPlainPeriod() : nil
            return KeyRequest.Item(key: key, action: .paid(tokens, by: payer, per: period))
        case let kind: throw DecodingFailure("an unknown change \(kind) of a key")
        }
    }

    package mutating func readKeyAnswer() throws(DecodingFailure) -> KeyAnswer {
        switch try read(UInt8.self) {
        case 0: return .done(nil)
        case let kind where kind == 1 || kind == 6 || kind == 9: return .done(try readKeyState(kind: kind))
        case 11: return .done(try readKeyStateWithOverage())
        case 10: return try .refunded(readVarying(), isReplayed: readBool())
        case 2: return .noSuchRule
        case 3: return .refused(try readString())
        case 4: return .unavailable(try readString())
        case 5: return .unknown
        case 7: return .replayed(nil)
        case 8: return .conflict
        case let kind: throw DecodingFailure("an unknown answer \(kind) about a key")
        }
    }

    private mutating func readKeyState(kind: UInt8) throws(DecodingFailure) -> KeyState {
        let (plan, isStored, blockedUntil) = (try readName(), try readBool(), try readNumberOrNil())
        let limits: [LimitStanding] = try readEach(limit: 1 + Quota.maximumPeriods, bytesEach: 8) {
            (reader: inout ByteReader) throws(DecodingFailure) -> LimitStanding in try reader.readStanding()
        }
        var state = KeyState(plan: plan, isPlanStored: isStored, blockedUntil: blockedUntil, limits: limits)
        guard kind != 1 else { return state }
        state.terms = try readKeyTerms()
        for i in limits.indices {
            (state.limits[i].fromCredits, state.limits[i].credits) = try (readVarying(), readVarying())
        }
        if kind == 9 { state.planEnd = try PlanEnd(until: readVarying(), then: readName()) }
        return state
    }

    /// Its cap and the overage of each limit come before the rest of the state.
    private mutating func readKeyStateWithOverage() throws(DecodingFailure) -> KeyState {
        let cap: Int64? = try readNumberOrNil().map { $0 - 1 }
        let overages: [Overage?] = try readEach(limit: 1 + Quota.maximumPeriods, bytesEach: 1) {
            (reader: inout ByteReader) throws(DecodingFailure) -> Overage? in try reader.readOverage()
        }
        let kind: UInt8 = try read()
        guard [1, 6, 9].contains(kind) else { throw DecodingFailure("overage without the state of its key") }
        var state: KeyState = try readKeyState(kind: kind)
        state.terms.cap = cap
        for (i, overage) in zip(state.limits.indices, overages) { state.limits[i].overage = overage }
        guard state.hasOverage, overages.count == state.limits.count else {
            throw DecodingFailure("overage that does not match the limits of its key")
        }
        return state
    }

    private mutating func readStanding() throws(DecodingFailure) -> LimitStanding {
        guard let kind = LimitStanding.Kind(rawValue: try read()) else { throw DecodingFailure("an unknown limit") }
        var limit = LimitStanding(
            kind: kind, limit: try readVarying(), used: try readVarying(), resetAfter: try readVarying(),
            window: try readVarying())
        (limit.endsAt, limit.previousUsed, limit.unit) = (try readNumberOrNil(), try readVarying(), try readUnit())
        return limit
    }

    package mutating func readName() throws(DecodingFailure) -> String? {
        let name: String = try readString(limit: Rule.maximumNameLength)
        return name.isEmpty ? nil : name
    }

    private mutating func readNumberOrNil() throws(DecodingFailure) -> Int64? {
        let number: Int64 = try readVarying()
        return number == 0 ? nil : number
    }
}
