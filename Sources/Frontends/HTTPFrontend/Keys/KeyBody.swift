import MillraceLimiterCore
import MillraceRuleFiles

/// Parses the bodies of requests that change keys. It accepts strict JSON without unknown or repeated fields.
enum KeyBody {
    /// The maximum length of a body with many keys, in bytes. The largest ``KeyRequest`` fits even if every byte of
    /// its keys is escaped.
    static let maximumBytes: Int = 8 << 20

    /// `{"plan":"pro","blockFor":"1h"}`, with at least one of ``fields``.
    static func actions(_ body: Span<UInt8>) throws(ScanError) -> [KeyRequest.Action] {
        var json = JSONScanner()
        var zones: [String: TimeZoneRules] = [:]
        let actions: [KeyRequest.Action] = try actions(&json, body, zones: &zones)
        try end(&json, body)
        return actions
    }

    /// `{"tokens":500}`, with `"lasting":true` for credits. Only credits can be negative.
    static func grant(_ body: Span<UInt8>) throws(ScanError) -> KeyRequest.Action {
        var json = JSONScanner()
        var (tokens, isLasting): (Int64?, Bool) = (nil, false)
        try object(&json, body, fields: ["tokens", "lasting"]) {
            (json: inout JSONScanner, body: Span<UInt8>, name: String) throws(ScanError) in
            if name == "tokens" {
                tokens = try json.integer(body, field: "tokens", mayBeNegative: true)
            } else {
                isLasting = try json.boolean(body, field: "lasting")
            }
        }
        try end(&json, body)
        guard let tokens else { throw ScanError(offset: json.offset, message: "the field 'tokens' is missing") }
        guard tokens >= 0 || isLasting else {
            throw ScanError(
                offset: json.offset, message: #"only credits can be taken back: add "lasting":true"#, isOfMeaning: true)
        }
        return isLasting ? .credit(tokens) : .grant(tokens)
    }

    /// `{"rule":"api","key":"ann","cost":5}`, perhaps with a plan.
    static func refund(_ body: Span<UInt8>) throws(ScanError) -> KeyRequest {
        var json = JSONScanner()
        var (rule, key, plan, cost): (String?, [UInt8]?, String?, Int64) = (nil, nil, nil, 1)
        try object(&json, body, fields: ["rule", "key", "cost", "plan"]) {
            (json: inout JSONScanner, body: Span<UInt8>, name: String) throws(ScanError) in
            switch name {
            case "rule": rule = try json.string(body, field: "rule").string(in: body)
            case "key": key = try json.string(body, field: "key").bytes(in: body)
            case "cost": cost = try json.integer(body, field: "cost")
            default: plan = try Self.plan(&json, body, field: "plan")
            }
        }
        try end(&json, body)
        guard let rule, let key else {
            throw ScanError(offset: json.offset, message: "the field '\(rule == nil ? "rule" : "key")' is missing")
        }
        return KeyRequest(rule: rule, key: key, action: .refund(cost), plan: plan)
    }

    /// `{"keys":{"a":{"plan":"pro"},"b":{"plan":null}}}`. A key may have a list of changes, which act in order.
    /// `keys` is the number of keys.
    static func items(_ body: Span<UInt8>) throws(ScanError) -> (items: [KeyRequest.Item], keys: Int) {
        var json = JSONScanner()
        var zones: [String: TimeZoneRules] = [:]
        var (items, seen): ([KeyRequest.Item], Set<[UInt8]>) = ([], [])
        try object(&json, body, fields: ["keys"]) {
            (json: inout JSONScanner, body: Span<UInt8>, _: String) throws(ScanError) in
            try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                let start: Int = json.offset
                let key: [UInt8] = try json.string(body, field: "keys").bytes(in: body)
                guard (1...Rule.maximumKeyBytes).contains(key.count) else {
                    throw ScanError(offset: start, message: "a key must have 1 to \(Rule.maximumKeyBytes) bytes")
                }
                guard seen.insert(key).inserted else {
                    let name: String = KeyText.text(of: Array(key.prefix(80)))
                    throw ScanError(offset: start, message: "the key '\(name)' is given twice")
                }
                json.skipSpace(body)
                guard json.take(UInt8(ascii: ":"), body) else { throw json.error("expected ':'", body) }
                func add(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) {
                    items += try actions(&json, body, zones: &zones).map { KeyRequest.Item(key: key, action: $0) }
                    guard items.count <= KeyRequest.maximumItems else {
                        throw ScanError(
                            offset: start, message: "more than \(KeyRequest.maximumItems) changes: split them")
                    }
                }
                json.skipSpace(body)
                guard isNext("[", json, body) else { return try add(&json, body) }
                try json.list(body, from: "[", to: "]") {
                    (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                    try add(&json, body)
                }
                guard items.last?.key == key else {
                    throw ScanError(offset: start, message: "a key's list has no change")
                }
            }
        }
        try end(&json, body)
        return (items, seen.count)
    }

    /// The fields of a change in the order in which they act. A usage belongs to the window that the others choose.
    private static let fields: [String] = [
        "plan", "startMonth", "startDay", "timeZone", "quota", "cap", "newWindow", "until", "then", "thenNewWindow",
        "used", "fromCredits", "overage", "credits", "blockFor",
    ]

    /// `zones` are those that the body has named so far. Finding one reads a file. `other` reads the fields `beside`
    /// those of a change, and with those the list may be empty.
    static func actions(
        _ json: inout JSONScanner, _ body: Span<UInt8>, zones: inout [String: TimeZoneRules], beside: [String] = [],
        other: (inout JSONScanner, Span<UInt8>, String) throws(ScanError) -> Void = { _, _, _ in }
    ) throws(ScanError) -> [KeyRequest.Action] {
        var found: [String: [KeyRequest.Action]] = [:]
        var (until, then, thenNewWindow): (PlanEnd.Time??, String??, Bool?) = (nil, nil, nil)
        try object(&json, body, fields: beside + fields) {
            (json: inout JSONScanner, body: Span<UInt8>, name: String) throws(ScanError) in
            guard !beside.contains(name) else { return try other(&json, body, name) }
            switch name {
            case "used": found[name] = try usage(&json, body, field: "used") { .used($0, per: $1) }
            case "fromCredits":
                found[name] = try usage(&json, body, field: "fromCredits") { .paid($0, by: .credits, per: $1) }
            case "overage": found[name] = try usage(&json, body, field: "overage") { .paid($0, by: .overage, per: $1) }
            case "newWindow": found[name] = try json.boolean(body, field: "newWindow") ? [.newWindow] : []
            case "thenNewWindow": thenNewWindow = try json.boolean(body, field: "thenNewWindow")
            case "until": until = .some(try planEnd(&json, body))
            case "then": then = .some(try plan(&json, body, field: "then"))
            default: found[name] = [try action(name, &json, body, zones: &zones)]
            }
        }
        if let until {
            found["until"] = [.until(until, then: then ?? nil)]
        } else if then != nil {
            throw ScanError(
                offset: json.offset, message: "'then' needs 'until': say when the plan ends", isOfMeaning: true)
        }
        let endsPlan: Bool = (until ?? nil) != nil
        if thenNewWindow == true { found["thenNewWindow"] = [.thenNewWindow] }
        if thenNewWindow == false, endsPlan { found["thenNewWindow"] = [.thenSameWindow] }
        let actions: [KeyRequest.Action] = fields.flatMap { found[$0] ?? [] }
        guard actions.isEmpty, beside.isEmpty else { return actions }
        let name: String = found["newWindow"] == nil ? "thenNewWindow" : "newWindow"
        throw ScanError(offset: json.offset, message: #""\#(name)":false alone changes nothing"#, isOfMeaning: true)
    }

    /// The name of a plan, or null.
    static func plan(_ json: inout JSONScanner, _ body: Span<UInt8>, field: StaticString) throws(ScanError)
        -> String?
    {
        json.take(word: "null", body) ? nil : try json.string(body, field: field).string(in: body)
    }

    private static func planEnd(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) -> PlanEnd.Time? {
        let start: Int = json.offset
        if json.take(word: "null", body) { return nil }
        return try read(json.string(body, field: "until").string(in: body), of: "until", at: start, TermsText.planEnd)
    }

    private static func action(
        _ name: String, _ json: inout JSONScanner, _ body: Span<UInt8>, zones: inout [String: TimeZoneRules]
    ) throws(ScanError) -> KeyRequest.Action {
        let start: Int = json.offset
        let isNull: Bool = json.take(word: "null", body)
        switch name {
        case "plan": return .plan(isNull ? nil : try json.string(body, field: "plan").string(in: body))
        case "startDay": return .startDay(isNull ? nil : Int(clamping: try json.integer(body, field: "startDay")))
        case "startMonth":
            return .startMonth(isNull ? nil : Int(clamping: try json.integer(body, field: "startMonth")))
        case "credits":
            if isNull { throw ScanError(offset: start, message: "field 'credits': write 0 to remove them") }
            return .setCredits(try json.integer(body, field: "credits"))
        case "cap": return .cap(isNull ? nil : try json.integer(body, field: "cap", mayBeNegative: true))
        case "quota": return .quotas(isNull ? [] : try quotas(&json, body))
        case "timeZone":
            if isNull { return .timeZone(nil) }
            let text: String = try json.string(body, field: "timeZone").string(in: body)
            if zones[text] == nil { zones[text] = try read(text, of: name, at: start, TermsText.timeZone) }
            return .timeZone(zones[text])
        default:
            if isNull { return .block(nil) }
            guard let time = DurationText.parse(clamping: try json.string(body, field: "blockFor").string(in: body))
            else {
                throw ScanError(offset: start, message: "field 'blockFor': expected \(DurationText.shape)")
            }
            return .block(time)
        }
    }

    /// `"50000/month"`, or a list of such texts.
    private static func quotas(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) -> [Quota] {
        var quotas: [Quota] = []
        func one(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) {
            let start: Int = json.offset
            guard isNext("\"", json, body) else {
                throw json.error(#"field 'quota': expected a text such as "50000/month""#, body)
            }
            quotas += try read(
                json.string(body, field: "quota").string(in: body), of: "quota", at: start, TermsText.quotas)
            guard quotas.count <= Quota.maximumPeriods else {
                throw ScanError(offset: start, message: "too many quotas")
            }
        }
        if isNext("[", json, body) {
            try json.list(body, from: "[", to: "]") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                try one(&json, body)
            }
        } else {
            try one(&json, body)
        }
        if quotas.isEmpty {
            throw ScanError(offset: json.offset, message: "field 'quota': name a quota, or write null for the plan's")
        }
        return quotas
    }

    /// `1234`, or `{"month":1234}`.
    private static func usage(
        _ json: inout JSONScanner, _ body: Span<UInt8>, field: StaticString,
        _ action: (_ tokens: Int64, Period?) -> KeyRequest.Action
    ) throws(ScanError) -> [KeyRequest.Action] {
        guard isNext("{", json, body) else { return [action(try json.integer(body, field: field), nil)] }
        var (actions, seen): ([KeyRequest.Action], Set<Period>) = ([], [])
        try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            let start: Int = json.offset
            let period: Period = try read(json.name(body), of: "\(field)", at: start, TermsText.period)
            guard seen.insert(period).inserted, seen.count <= Quota.maximumPeriods else {
                throw ScanError(
                    offset: start, message: "field '\(field)': name each of the rule's periods at most once")
            }
            actions.append(action(try json.integer(body, field: field), period))
        }
        if actions.isEmpty {
            throw ScanError(offset: json.offset, message: "field '\(field)': name a period, such as month")
        }
        return actions
    }

    private static func isNext(_ sign: Unicode.Scalar, _ json: borrowing JSONScanner, _ body: Span<UInt8>) -> Bool {
        let offset: Int = json.offset
        return offset < body.count && body[offset] == UInt8(ascii: sign)
    }

    static func read<Value>(
        _ text: String, of field: String, at offset: Int, _ parse: (String) throws(TermsText.Fault) -> Value
    ) throws(ScanError) -> Value {
        do { return try parse(text) } catch {
            throw ScanError(offset: offset, message: "field '\(field)': \(error.message)", isOfMeaning: true)
        }
    }

    /// Reads an object that has at least one of `fields`. `value` reads the value of each.
    static func object(
        _ json: inout JSONScanner, _ body: Span<UInt8>, fields: [String],
        value: (inout JSONScanner, Span<UInt8>, String) throws(ScanError) -> Void
    ) throws(ScanError) {
        var choices: String { fields.map { "'\($0)'" }.joined(separator: " or ") }
        var seen: [String] = []
        try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            let start: Int = json.offset
            let name: String = try json.name(body)
            guard fields.contains(name) else {
                throw ScanError(offset: start, message: "unknown field '\(name.prefix(40))': use \(choices)")
            }
            if seen.contains(name) { throw ScanError(offset: start, message: "the field '\(name)' is given twice") }
            seen.append(name)
            try value(&json, body, name)
        }
        if seen.isEmpty { throw ScanError(offset: json.offset, message: "the field \(choices) is missing") }
    }

    static func end(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) {
        json.skipSpace(body)
        guard json.offset == body.count else { throw json.error("unexpected data after the object", body) }
    }
}
