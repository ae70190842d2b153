import MillraceLimiterCore
import MillraceRuleFiles

/// Parses the body of `POST /v1/changes`.
enum ChangesBody {
    /// The maximum length, in bytes. The longest keys fit even if every byte of them is escaped.
    static let maximumBytes: Int = 512 << 10
    static let example: String = #"{"changes":[{"rule":"api","key":"ann","plan":"pro"}]}"#

    static func request(_ body: Span<UInt8>) throws(ScanError) -> KeyRequest {
        var (json, parts): (JSONScanner, [KeyRequest]) = (JSONScanner(), [])
        var zones: [String: TimeZoneRules] = [:]
        try KeyBody.object(&json, body, fields: ["changes"]) {
            (json: inout JSONScanner, body: Span<UInt8>, _: String) throws(ScanError) in
            try json.list(body, from: "[", to: "]") { (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                guard parts.count < KeyRequest.maximumParts else {
                    throw ScanError(
                        offset: json.offset, message: "at most \(KeyRequest.maximumParts) changes can go together",
                        isOfMeaning: true)
                }
                parts.append(try part(&json, body, zones: &zones))
            }
        }
        try KeyBody.end(&json, body)
        guard !parts.isEmpty else { throw ScanError(offset: json.offset, message: "the list of changes is empty") }
        return KeyRequest(together: parts)
    }

    private static func part(_ json: inout JSONScanner, _ body: Span<UInt8>, zones: inout [String: TimeZoneRules])
        throws(ScanError) -> KeyRequest
    {
        let start: Int = json.offset
        var (rule, key, erases): (String?, [UInt8]?, Bool) = (nil, nil, false)
        let actions: [KeyRequest.Action] = try KeyBody.actions(
            &json, body, zones: &zones, beside: ["rule", "key", "erase"]
        ) { (json: inout JSONScanner, body: Span<UInt8>, name: String) throws(ScanError) in
            switch name {
            case "rule": rule = try json.string(body, field: "rule").string(in: body)
            case "key": key = try json.string(body, field: "key").bytes(in: body)
            default: erases = try json.boolean(body, field: "erase")
            }
        }
        guard let rule, let key else {
            throw ScanError(offset: start, message: "the field '\(rule == nil ? "rule" : "key")' is missing")
        }
        guard erases == actions.isEmpty else {
            throw ScanError(
                offset: start, message: #"a change needs either "erase":true, or fields such as 'plan'"#,
                isOfMeaning: true)
        }
        return KeyRequest(
            rule: rule, items: (erases ? [.erase] : actions).map { KeyRequest.Item(key: key, action: $0) })
    }
}
