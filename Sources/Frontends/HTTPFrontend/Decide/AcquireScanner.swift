import MillraceLimiterCore
import MillraceRuleFiles

/// Parses the body of `POST /v1/acquire` in one pass. It accepts strict JSON (RFC 8259) without unknown or repeated
/// fields.
///
/// It only allocates memory for strings with escapes, labels, and several permits.
struct AcquireScanner {
    private var json = JSONScanner()

    /// Parses a request. Throws the first problem.
    static func scan(_ body: Span<UInt8>) throws(ScanError) -> AcquireBody {
        var scanner = AcquireScanner()
        let request = try scanner.object(body, isPermit: false)
        scanner.json.skipSpace(body)
        guard scanner.json.offset == body.count else {
            throw scanner.json.error("unexpected data after the object", body)
        }
        return request
    }

    /// Parses the body of a commit: `{"actual":812}`, or `{"actual":[812,24]}`. That of progress has another `field`.
    static func scanActual(_ body: Span<UInt8>, field: StaticString = "actual", takesLabels: Bool = false)
        throws(ScanError) -> (costs: ActualCosts, labels: [CallNote.Label]?)
    {
        var scanner = AcquireScanner()
        var (costs, labels): (ActualCosts?, [CallNote.Label]??) = (nil, takesLabels ? nil : .some(nil))
        scanner.json.skipSpace(body)
        guard scanner.json.take(UInt8(ascii: "{"), body) else {
            throw scanner.json.error("expected a JSON object", body)
        }
        repeat {
            scanner.json.skipSpace(body)
            let start: Int = scanner.json.offset
            let name: String = try scanner.json.string(body, field: "name").string(in: body)
            guard name == field.description && costs == nil || name == "labels" && labels == nil else {
                let known: String = "'\(field)'" + (takesLabels ? " and 'labels'" : "")
                throw ScanError(
                    offset: start, message: "unknown field '\(String(name.prefix(40)))': use only \(known), once")
            }
            scanner.json.skipSpace(body)
            guard scanner.json.take(UInt8(ascii: ":"), body) else { throw scanner.json.error("expected ':'", body) }
            scanner.json.skipSpace(body)
            if name == "labels" {
                labels = .some(try scanner.labels(body))
            } else {
                costs = try scanner.actualCosts(body, field: field)
            }
            scanner.json.skipSpace(body)
        } while scanner.json.take(UInt8(ascii: ","), body)
        guard scanner.json.take(UInt8(ascii: "}"), body) else { throw scanner.json.error("expected '}'", body) }
        scanner.json.skipSpace(body)
        guard scanner.json.offset == body.count else {
            throw scanner.json.error("unexpected data after the object", body)
        }
        guard let costs else {
            throw ScanError(offset: scanner.json.offset, message: "the field '\(field)' is missing")
        }
        return (costs, labels ?? nil)
    }

    private init() {}

    /// Parses the object of the request, or of one of its permits.
    private mutating func object(_ body: Span<UInt8>, isPermit: Bool) throws(ScanError) -> AcquireBody {
        var values = Values()
        json.skipSpace(body)
        guard json.take(UInt8(ascii: "{"), body) else { throw json.error("expected a JSON object", body) }
        json.skipSpace(body)
        if !json.take(UInt8(ascii: "}"), body) {
            repeat {
                try readField(body, into: &values, isPermit: isPermit)
                json.skipSpace(body)
            } while json.take(UInt8(ascii: ","), body)
            guard json.take(UInt8(ascii: "}"), body) else { throw json.error("expected ',' or '}'", body) }
        }
        return try values.permits == nil ? values.single(endingAt: json.offset) : values.several(endingAt: json.offset)
    }

    private mutating func readField(
        _ body: Span<UInt8>, into values: inout Values, isPermit: Bool
    ) throws(ScanError) {
        json.skipSpace(body)
        let start = json.offset
        let field = try field(body)
        // Check before reading the value, because nested permits could overflow the stack.
        if isPermit, ![.rule, .key, .cost, .plan].contains(field) {
            throw ScanError(
                offset: start,
                message: "field '\(field.rawValue)': a permit takes only 'rule', 'key', 'cost' and 'plan'"
                    + ([.priority, .onExpiry, .labels].contains(field) ? "; put '\(field)' next to 'permits'" : ""))
        }
        json.skipSpace(body)
        guard json.take(UInt8(ascii: ":"), body) else { throw json.error("expected ':'", body) }
        json.skipSpace(body)
        let isRepeated: Bool
        switch field {
        case .rule:
            isRepeated = values.rule != nil
            values.rule = try json.string(body, field: "rule")
        case .key:
            isRepeated = values.key != nil
            values.key = try json.string(body, field: "key")
        case .cost:
            isRepeated = values.cost != nil
            values.cost = try json.integer(body, field: "cost")
        case .plan:
            isRepeated = values.plan != nil
            values.plan = .some(try json.stringOrNull(body, field: "plan"))
        case .waitMs:
            isRepeated = values.waitMs != nil
            values.waitMs = try json.integer(body, field: "waitMs")
        case .ttlMs:
            isRepeated = values.ttlMs != nil
            values.ttlMs = try json.integer(body, field: "ttlMs")
        case .onExpiry:
            isRepeated = values.onExpiry != nil
            values.onExpiry = try onExpiry(body)
        case .labels:
            isRepeated = values.labels != nil
            values.labels = .some(try labels(body))
        case .priority:
            isRepeated = values.priority != nil
            values.priority = try priority(body)
        case .details:
            isRepeated = values.details != nil
            values.details = try json.boolean(body, field: "details")
        case .permits:
            isRepeated = values.permits != nil
            values.permits = try permits(body)
        }
        if isRepeated { throw ScanError(offset: start, message: "the field '\(field.rawValue)' is given twice") }
    }

    private mutating func permits(_ body: Span<UInt8>) throws(ScanError) -> [AcquireBody] {
        let start = json.offset
        guard json.take(UInt8(ascii: "["), body) else { throw json.error("field 'permits': expected a list", body) }
        var permits: [AcquireBody] = []
        repeat {
            json.skipSpace(body)
            guard permits.count < AcquireBody.maximumPermits else {
                throw ScanError(offset: start, message: "more than \(AcquireBody.maximumPermits) permits")
            }
            // The nesting ends here, because a permit has no permits.
            permits.append(try object(body, isPermit: true))
            json.skipSpace(body)
        } while json.take(UInt8(ascii: ","), body)
        guard json.take(UInt8(ascii: "]"), body) else { throw json.error("expected ',' or ']'", body) }
        return permits
    }

    // MARK: Fields

    /// The values of the fields that have been parsed.
    private struct Values {
        var rule: AcquireBody.Text?
        var key: AcquireBody.Text?
        var cost: Int64?
        /// The inner value is nil for `null`.
        var plan: AcquireBody.Text??
        var waitMs: Int64?
        var ttlMs: Int64?
        var onExpiry: AcquireBody.OnExpiry?
        /// The inner value is nil for `{}`.
        var labels: [CallNote.Label]??
        var priority: Priority?
        var details: Bool?
        var permits: [AcquireBody]?

        /// The request, if it is for one permit. `end` is the offset after its object.
        func single(endingAt end: Int) throws(ScanError) -> AcquireBody {
            guard let rule else { throw ScanError(offset: end, message: "the field 'rule' is missing") }
            guard let key else { throw ScanError(offset: end, message: "the field 'key' is missing") }
            return AcquireBody(
                rule: rule, key: key, cost: cost ?? 1, plan: plan ?? nil, priority: priority ?? .normal, waitMs: waitMs,
                ttlMs: ttlMs, onExpiry: onExpiry, labels: labels ?? nil, wantsDetails: details ?? false)
        }

        /// The request, if it is for several permits.
        func several(endingAt end: Int) throws(ScanError) -> AcquireBody {
            let given: [(String, Bool)] = [
                ("rule", rule != nil), ("key", key != nil), ("cost", cost != nil), ("plan", plan != nil),
            ]
            for (name, isGiven) in given where isGiven {
                throw ScanError(offset: end, message: "the field '\(name)' belongs in each of the permits")
            }
            if waitMs != nil { throw ScanError(offset: end, message: "several permits cannot wait: omit 'waitMs'") }
            return AcquireBody(
                rule: AcquireBody.Text(range: 0..<0), key: AcquireBody.Text(range: 0..<0), cost: 1,
                priority: priority ?? .normal, ttlMs: ttlMs, onExpiry: onExpiry, labels: labels ?? nil,
                wantsDetails: details ?? false, permits: permits ?? [])
        }
    }

    private enum Field: String {
        case rule, key, cost, plan, waitMs, ttlMs, onExpiry, labels, priority, details, permits
    }

    private mutating func field(_ body: Span<UInt8>) throws(ScanError) -> Field {
        let start = json.offset
        guard json.offset < body.count, body[json.offset] == UInt8(ascii: "\"") else {
            throw json.error("expected a field's name in double quotes", body)
        }
        let name = try json.string(body, field: "name")
        if name.is("key", in: body) { return .key }
        if name.is("rule", in: body) { return .rule }
        if name.is("cost", in: body) { return .cost }
        if name.is("plan", in: body) { return .plan }
        if name.is("labels", in: body) { return .labels }
        let text = name.string(in: body)
        if let field = Field(rawValue: text) { return field }
        throw ScanError(
            offset: start,
            message:
                "unknown field '\(text.prefix(40))': use rule, key, cost, plan, waitMs, ttlMs, onExpiry, labels, "
                + "priority, details or permits"
        )
    }

    // MARK: Values

    private mutating func actualCosts(_ body: Span<UInt8>, field: StaticString) throws(ScanError) -> ActualCosts {
        let start: Int = json.offset
        guard json.take(UInt8(ascii: "["), body) else { return .all(try json.integer(body, field: field)) }
        var list: [Int64] = []
        repeat {
            json.skipSpace(body)
            guard list.count < AcquireBody.maximumPermits else {
                throw ScanError(
                    offset: start, message: "field '\(field)': more than \(AcquireBody.maximumPermits) numbers")
            }
            list.append(try json.integer(body, field: field))
            json.skipSpace(body)
        } while json.take(UInt8(ascii: ","), body)
        guard json.take(UInt8(ascii: "]"), body) else { throw json.error("expected ',' or ']'", body) }
        return .each(list)
    }

    /// `{"model":"large"}`; nil if the object is empty.
    private mutating func labels(_ body: Span<UInt8>) throws(ScanError) -> [CallNote.Label]? {
        let start: Int = json.offset
        guard start < body.count, body[start] == UInt8(ascii: "{") else {
            throw json.error(#"field 'labels': expected an object such as {"model":"large"}"#, body)
        }
        var labels: [CallNote.Label] = []
        try json.list(body, from: "{", to: "}") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
            let name: [UInt8] = try json.string(body, field: "labels").bytes(in: body)
            json.skipSpace(body)
            guard json.take(UInt8(ascii: ":"), body) else { throw json.error("expected ':'", body) }
            json.skipSpace(body)
            labels.append((name, try json.string(body, field: "labels").bytes(in: body)))
        }
        if let fault = CallNote.fault(of: labels) { throw ScanError(offset: start, message: fault) }
        return labels.isEmpty ? nil : labels
    }

    private mutating func onExpiry(_ body: Span<UInt8>) throws(ScanError) -> AcquireBody.OnExpiry {
        let start: Int = json.offset
        let word: String = try json.string(body, field: "onExpiry").string(in: body)
        if let choice = AcquireBody.OnExpiry(rawValue: word) { return choice }
        throw ScanError(offset: start, message: "field 'onExpiry': found '\(word.prefix(40))': use all or progress")
    }

    private mutating func priority(_ body: Span<UInt8>) throws(ScanError) -> Priority {
        let start = json.offset
        let word = try json.string(body, field: "priority").string(in: body)
        guard let priority = Priority(name: word) else {
            throw ScanError(
                offset: start,
                message:
                    "field 'priority': '\(String(word.prefix(40)))' is not a priority: use normal or critical"
            )
        }
        return priority
    }
}
