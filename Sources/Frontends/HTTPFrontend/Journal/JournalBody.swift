import MillraceLimiterCore
import MillraceRuleFiles

/// Parses the bodies of requests about the journal, as strictly as ``KeyBody`` does.
enum JournalBody {
    /// `{"through":"CURSOR"}`, perhaps with a reader.
    static func acknowledgement(_ body: Span<UInt8>) throws(ScanError) -> (cursor: String, reader: String) {
        var json = JSONScanner()
        var (cursor, reader): (String?, String) = (nil, JournalChange.defaultReader)
        try KeyBody.object(&json, body, fields: ["through", "reader"]) {
            (json: inout JSONScanner, body: Span<UInt8>, name: String) throws(ScanError) in
            if name == "through" {
                cursor = try json.string(body, field: "through").string(in: body)
            } else {
                reader = try json.string(body, field: "reader").string(in: body)
            }
        }
        try KeyBody.end(&json, body)
        return (try present(cursor, "through", at: json.offset), reader)
    }

    /// `{"whenFull":"drop"}`
    static func settings(_ body: Span<UInt8>) throws(ScanError) -> JournalChange.WhenFull {
        var (json, text): (JSONScanner, String) = (JSONScanner(), "")
        try KeyBody.object(&json, body, fields: ["whenFull"]) {
            (json: inout JSONScanner, body: Span<UInt8>, _: String) throws(ScanError) in
            text = try json.string(body, field: "whenFull").string(in: body)
        }
        try KeyBody.end(&json, body)
        guard let choice = JournalChange.WhenFull(rawValue: text) else {
            throw ScanError(offset: json.offset, message: "field 'whenFull': write refuse or drop", isOfMeaning: true)
        }
        return choice
    }

    /// `{"rule":"api","key":"ann","lines":[…]}`. Texts have the form that lines give them.
    static func replay(_ body: Span<UInt8>) throws(ScanError) -> KeyRequest {
        var json = JSONScanner()
        var (rule, key, lines): (String?, [UInt8]?, [LostLine]) = (nil, nil, [])
        try KeyBody.object(&json, body, fields: ["rule", "key", "lines"]) {
            (json: inout JSONScanner, body: Span<UInt8>, name: String) throws(ScanError) in
            switch name {
            case "rule": rule = try json.string(body, field: "rule").string(in: body)
            case "key": key = KeyText.key(of: try json.string(body, field: "key").string(in: body))
            default:
                try json.list(body, from: "[", to: "]") {
                    (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                    guard lines.count < LostLine.maximumCount else {
                        throw ScanError(
                            offset: json.offset, message: "more than \(LostLine.maximumCount) lines: split them")
                    }
                    lines.append(try line(&json, body))
                }
            }
        }
        try KeyBody.end(&json, body)
        let bytes: [UInt8] = try present(key, "key", at: json.offset)
        guard !lines.isEmpty else { throw ScanError(offset: json.offset, message: "'lines' must have a line") }
        return KeyRequest(
            rule: try present(rule, "rule", at: json.offset),
            items: lines.map { KeyRequest.Item(key: bytes, action: .replay($0)) })
    }

    private static func line(_ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) -> LostLine {
        let start: Int = json.offset
        var line = LostLine(window: 0)
        var (window, id, labels): (Int64?, [UInt8]?, [CallNote.Label]) = (nil, nil, [])
        var details = DetailFields()
        let fields: [String] = ["window", "at", "plan", "tokens", "credits", "id", "labels"] + DetailFields.names
        try KeyBody.object(&json, body, fields: fields) {
            (json: inout JSONScanner, body: Span<UInt8>, name: String) throws(ScanError) in
            switch name {
            case "window": window = try time(&json, body, field: "window")
            case "at": line.at = try time(&json, body, field: "at")
            case "plan": line.row = .ofPlan(try KeyBody.plan(&json, body, field: "plan"))
            case "tokens": line.tokens = try json.integer(body, field: "tokens", mayBeNegative: true)
            case "credits": line.credits = try json.integer(body, field: "credits", mayBeNegative: true)
            case "id": id = KeyText.key(of: try json.string(body, field: "id").string(in: body))
            case "newWindow": line.beginsWindows = try json.boolean(body, field: "newWindow")
            case _ where DetailFields.names.contains(name): try details.read(name, &json, body)
            default:
                try json.list(body, from: "{", to: "}") {
                    (json: inout JSONScanner, body: Span<UInt8>) throws(ScanError) in
                    let label: [UInt8] = KeyText.key(of: try json.name(body))
                    labels.append((label, KeyText.key(of: try json.string(body, field: "labels").string(in: body))))
                }
            }
        }
        line.window = try present(window, "window", at: start)
        line.details = try details.row(from: line.window, at: start)
        guard id != nil || !labels.isEmpty else { return line }
        // A note drops one pair of quotes, and the id's own quotes must stay.
        let quoted: [UInt8] = [0x22] + (try present(id, "id", at: start)) + [0x22]
        do { line.note = try CallNote(id: quoted, labels: labels) } catch {
            throw ScanError(offset: start, message: "\(error)")
        }
        return line
    }

    /// The fields of a lost line that make its ``LostLine/details``.
    private struct DetailFields {
        static let names: [String] = ["windowEnd", "leftAt", "limit", "overage", "fromCredits", "granted", "newWindow"]

        private var row: JournalLine.Row?
        private var end: Int64?

        mutating func read(_ name: String, _ json: inout JSONScanner, _ body: Span<UInt8>) throws(ScanError) {
            var new: JournalLine.Row = row ?? JournalLine.Row(start: 0, end: 0, limit: nil)
            switch name {
            case "windowEnd": end = try time(&json, body, field: "windowEnd")
            case "leftAt": new.leftAt = try time(&json, body, field: "leftAt")
            case "limit": new.limit = json.take(word: "null", body) ? nil : try json.integer(body, field: "limit")
            case "overage": new.overage = try json.integer(body, field: "overage", mayBeNegative: true)
            case "fromCredits": new.fromCredits = try json.integer(body, field: "fromCredits", mayBeNegative: true)
            default: new.granted = try json.integer(body, field: "granted", mayBeNegative: true)
            }
            row = new
        }

        /// Nil if the line has none of them.
        func row(from start: Int64, at offset: Int) throws(ScanError) -> JournalLine.Row? {
            guard var row else { return nil }
            row.start = start
            row.end = try present(end, "windowEnd", at: offset)
            return row
        }
    }

    private static func time(_ json: inout JSONScanner, _ body: Span<UInt8>, field: StaticString) throws(ScanError)
        -> Int64
    {
        let start: Int = json.offset
        return try KeyBody.read(
            json.string(body, field: field).string(in: body), of: "\(field)", at: start, TermsText.time)
    }

    private static func present<Value>(_ value: Value?, _ field: String, at offset: Int) throws(ScanError) -> Value {
        guard let value else { throw ScanError(offset: offset, message: "the field '\(field)' is missing") }
        return value
    }
}
