package import Basics
package import LimiterCore

// The encoding of operators' requests about keys, for log entries and for the messages of embedded clients.

extension ByteWriter {
    package mutating func write(_ request: KeyRequest) {
        write(request.rule)
        write(request.plan ?? "")
        write(each: request.items) { $0.write($1) }
    }

    mutating func write(_ item: KeyRequest.Item) {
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
        }
    }

    package mutating func write(_ answer: KeyAnswer) {
        switch answer {
        case .done(nil): write(UInt8(0))
        case .done(let state?):
            write(UInt8(1))
            write(state.plan ?? "")
            write(state.isPlanStored)
            write(varying: state.blockedUntil ?? 0)
            write(each: state.limits) { $0.write($1) }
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
        for number in [limit.limit, limit.used, limit.resetAfter, limit.window, limit.endsAt ?? 0, limit.previousUsed] {
            write(varying: max(0, number))
        }
        write(limit.unit?.rawValue ?? 0)
    }
}

extension ByteReader {
    package mutating func readKeyRequest() throws(DecodingFailure) -> KeyRequest {
        let (rule, plan) = (try readString(limit: Rule.maximumNameLength), try readName())
        let items: [KeyRequest.Item] = try readEach(limit: KeyRequest.maximumItems, bytesEach: 4) {
            (reader: inout ByteReader) throws(DecodingFailure) -> KeyRequest.Item in try reader.readKeyItem()
        }
        let request = KeyRequest(rule: rule, items: items, plan: plan)
        if let fault = request.fault { throw DecodingFailure(fault) }
        return request
    }

    mutating func readKeyItem() throws(DecodingFailure) -> KeyRequest.Item {
        let key: [UInt8] = Array(try read(rawCount: Int(try read(UInt16.self))))
        switch try read(UInt8.self) {
        case 0: return KeyRequest.Item(key: key, action: .show)
        case 1: return KeyRequest.Item(key: key, action: .reset)
        case 2: return KeyRequest.Item(key: key, action: .block(try readNumberOrNil()))
        case 3: return KeyRequest.Item(key: key, action: .plan(try readName()))
        case 4: return KeyRequest.Item(key: key, action: .grant(try readVarying()))
        case let kind: throw DecodingFailure("an unknown change \(kind) of a key")
        }
    }

    package mutating func readKeyAnswer() throws(DecodingFailure) -> KeyAnswer {
        switch try read(UInt8.self) {
        case 0: return .done(nil)
        case 1:
            let (plan, isStored, blockedUntil) = (try readName(), try readBool(), try readNumberOrNil())
            let limits: [LimitStanding] = try readEach(limit: 1 + Quota.maximumPeriods, bytesEach: 8) {
                (reader: inout ByteReader) throws(DecodingFailure) -> LimitStanding in try reader.readStanding()
            }
            return .done(KeyState(plan: plan, isPlanStored: isStored, blockedUntil: blockedUntil, limits: limits))
        case 2: return .noSuchRule
        case 3: return .refused(try readString())
        case 4: return .unavailable(try readString())
        case 5: return .unknown
        case let kind: throw DecodingFailure("an unknown answer \(kind) about a key")
        }
    }

    private mutating func readStanding() throws(DecodingFailure) -> LimitStanding {
        guard let kind = LimitStanding.Kind(rawValue: try read()) else { throw DecodingFailure("an unknown limit") }
        var limit = LimitStanding(
            kind: kind, limit: try readVarying(), used: try readVarying(), resetAfter: try readVarying(),
            window: try readVarying())
        (limit.endsAt, limit.previousUsed, limit.unit) = (try readNumberOrNil(), try readVarying(), try readUnit())
        return limit
    }

    private mutating func readName() throws(DecodingFailure) -> String? {
        let name: String = try readString(limit: Rule.maximumNameLength)
        return name.isEmpty ? nil : name
    }

    private mutating func readNumberOrNil() throws(DecodingFailure) -> Int64? {
        let number: Int64 = try readVarying()
        return number == 0 ? nil : number
    }
}
