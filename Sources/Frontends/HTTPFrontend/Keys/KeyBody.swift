import LimiterCore
import RuleFiles

/// Parses the bodies of requests that change keys. It accepts strict JSON without unknown or repeated fields.
enum KeyBody {
    /// The maximum length of a body with many keys, in bytes. The largest ``KeyRequest`` fits even if every byte of
    /// its keys is escaped.
    static let maximumBytes: Int = 8 << 20

    /// `{"plan":"pro","blockFor":"1h"}`, with one of the fields or both.
    static func actions(_ body: Span<UInt8>) throws(ScanError) -> [KeyRequest.Action] {
        var json = JSONScanner()
        let actions: [KeyRequest.Action] = try actions(&json, body)
        try end(&json, body)
        return actions
    }

    /// `{"tokens":500}`.
    static func grant(_ body: Span<UInt8>) throws(ScanError) -> Int64 {
        var (json, tokens): (JSONScanner, Int64) = (JSONScanner(), 0)
        try object(&json, body, fields: ["tokens"]) {
            (json: inout JSONScanner, body: Span<UInt8>, _: String) throws(ScanError) in
            tokens = try json.integer(body, field: "tokens")
        }
        try end(&json, body)
        return tokens
    }

    /// `{"keys":{"a":{"plan":"pro"},"b":{"plan":null}}}`. `keys` is their number.
    static func items(_ body: Span<UInt8>) throws(ScanError) -> (items: [KeyRequest.Item], keys: Int) {
        var json = JSONScanner()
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
                for action in try actions(&json, body) { items.append(KeyRequest.Item(key: key, action: action)) }
                guard items.count <= KeyRequest.maximumItems else {
                    throw ScanError(offset: start, message: "more than \(KeyRequest.maximumItems) changes: split them")
                }
            }
        }
        try end(&json, body)
        return (items, seen.count)
    }

    private static func actions(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) -> [KeyRequest.Action]
    {
        var actions: [KeyRequest.Action] = []
        try object(&json, body, fields: ["plan", "blockFor"]) {
            (json: inout JSONScanner, body: Span<UInt8>, name: String) throws(ScanError) in
            if name == "plan" {
                return actions.append(.plan(try json.stringOrNull(body, field: "plan")?.string(in: body)))
            }
            let start: Int = json.offset
            guard let text = try json.stringOrNull(body, field: "blockFor")?.string(in: body) else {
                return actions.append(.block(nil))
            }
            guard let time = DurationText.parse(clamping: text) else {
                throw ScanError(offset: start, message: "field 'blockFor': expected \(DurationText.shape)")
            }
            actions.append(.block(time))
        }
        return actions
    }

    /// Reads an object that has at least one of `fields`. `value` reads the value of each.
    private static func object(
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

    private static func end(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) {
        json.skipSpace(body)
        guard json.offset == body.count else { throw json.error("unexpected data after the object", body) }
    }
}
