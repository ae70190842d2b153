import MillraceRuleFiles

/// The body of `POST /v1/slots`, such as `{"rule":"render","key":"gpu","client":"team-a","waitMs":5000}`.
struct SlotBody: Equatable {
    var rule: String
    var key: [UInt8]
    /// Empty if the callers of the key are not told apart.
    var client = ""
    var waitMs: Int64 = 0

    /// Accepts strict JSON (RFC 8259) without unknown or repeated fields. Throws the first problem.
    static func scan(_ body: Span<UInt8>) throws(ScanError) -> SlotBody {
        var json = JSONScanner()
        var (rule, key, client, waitMs): (String?, [UInt8]?, String?, Int64?)
        json.skipSpace(body)
        guard json.take(UInt8(ascii: "{"), body) else { throw json.error("expected a JSON object", body) }
        json.skipSpace(body)
        if !json.take(UInt8(ascii: "}"), body) {
            repeat {
                json.skipSpace(body)
                let start = json.offset
                let name = try json.name(body)
                let isRepeated: Bool
                switch name {
                case "rule":
                    isRepeated = rule != nil
                    rule = try json.string(body, field: "rule").string(in: body)
                case "key":
                    isRepeated = key != nil
                    key = try json.string(body, field: "key").bytes(in: body)
                case "client":
                    isRepeated = client != nil
                    client = try json.string(body, field: "client").string(in: body)
                case "waitMs":
                    isRepeated = waitMs != nil
                    waitMs = try json.integer(body, field: "waitMs")
                default:
                    throw ScanError(
                        offset: start,
                        message: "unknown field '\(String(name.prefix(40)))': a slot has rule, key, client and waitMs")
                }
                if isRepeated { throw ScanError(offset: start, message: "the field '\(name)' is given twice") }
                json.skipSpace(body)
            } while json.take(UInt8(ascii: ","), body)
            guard json.take(UInt8(ascii: "}"), body) else { throw json.error("expected ',' or '}'", body) }
        }
        let end = json.offset
        json.skipSpace(body)
        guard json.offset == body.count else { throw json.error("unexpected data after the object", body) }
        guard let rule else { throw ScanError(offset: end, message: "the field 'rule' is missing") }
        guard let key else { throw ScanError(offset: end, message: "the field 'key' is missing") }
        return SlotBody(rule: rule, key: key, client: client ?? "", waitMs: waitMs ?? 0)
    }
}
