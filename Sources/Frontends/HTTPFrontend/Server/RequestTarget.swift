import HTTPTypes
import MillraceLimiterCore
import MillraceRuleFiles

/// The path and the query of a request, split and percent-decoded.
struct RequestTarget: Equatable {
    /// The parts of the path between slashes.
    var segments: [String]
    /// The key in `/v1/rules/{rule}/keys/{key}` or `/v1/key?key=…`. It may be any bytes, so its part in ``segments``
    /// or its value in ``query`` is empty.
    var key: [UInt8] = []
    /// The query parameters in their order. A parameter without `=` has an empty value.
    var query: [(name: String, value: String)]

    /// The header fields that stand for parameters of the query. Proxies log URLs, and a key may be a credential.
    static let fields: [(field: HTTPField.Name, parameter: String)] = [
        (HTTPField.Name("Millrace-Key")!, "key"), (HTTPField.Name("Millrace-Prefix")!, "prefix"),
    ]

    /// Nil if the percent-encoding or the UTF-8 is invalid, or a part has too many combining marks.
    init?(_ target: String) {
        let end = target.utf8.firstIndex(of: UInt8(ascii: "#")) ?? target.endIndex
        let text = target[..<end]
        let mark = text.utf8.firstIndex(of: UInt8(ascii: "?")) ?? text.endIndex
        (segments, query) = ([], [])
        for part in text[..<mark].split(separator: "/", omittingEmptySubsequences: false).dropFirst() {
            guard let bytes = RequestTarget.bytes(part.utf8, plusIsSpace: false) else { return nil }
            let isKey: Bool = segments.count == 4 && segments[1] == "rules" && segments[3] == "keys"
            if isKey { key = bytes }
            guard let segment = isKey ? "" : String(plainText: bytes) else { return nil }
            segments.append(segment)
        }
        guard mark < text.endIndex else { return }
        for pair in text[text.utf8.index(after: mark)...].split(separator: "&") {
            let equals = pair.utf8.firstIndex(of: UInt8(ascii: "=")) ?? pair.endIndex
            guard let name = RequestTarget.decode(pair[..<equals].utf8),
                let bytes = RequestTarget.bytes(pair[equals...].utf8.dropFirst(), plusIsSpace: true),
                add(name, bytes)
            else { return nil }
        }
    }

    /// The key that it names, with its rule; nil unless it names both.
    var subject: (rule: String, key: [UInt8])? {
        if segments.count > 4, segments[1] == "rules" { return (segments[2], key) }
        guard let rule = query.last(where: { $0.name == "rule" }), let text = query.last(where: { $0.name == "key" })
        else { return nil }
        return (rule.value, key.isEmpty ? KeyText.key(of: text.value) : key)
    }

    /// Adds the parameters that a request has in header fields. There, a `+` stands for itself.
    mutating func add(from headers: HTTPFields) throws(Problem) {
        for (field, name) in Self.fields {
            for value in headers[values: field] {
                guard !query.contains(where: { $0.name == name }), name != "key" || key.isEmpty else {
                    throw .malformed(
                        "the \(name) is given twice", remedy: "give it once, in the header field '\(field)'")
                }
                guard let bytes = Self.bytes(value[...].utf8, plusIsSpace: false), add(name, bytes) else {
                    throw .malformed(
                        "the header field '\(field)' is not percent-encoded UTF-8", remedy: "write %25 for a '%'")
                }
            }
        }
    }

    /// False if the value must be text, and is not.
    private mutating func add(_ name: String, _ bytes: [UInt8]) -> Bool {
        let isKey: Bool = name == "key" && segments.starts(with: ["v1", "key"])
        if isKey { key = bytes }
        guard let value = isKey ? "" : String(plainText: bytes) else { return false }
        query.append((name, value))
        return true
    }

    /// Removes the parameters `rule` and `key`, and returns the rule. Throws unless the query has each of them once.
    mutating func takeRule() throws(Problem) -> String {
        let subject: [(name: String, value: String)] = query.filter { $0.name == "rule" || $0.name == "key" }
            .sorted { $0.name < $1.name }
        guard subject.map(\.name) == ["key", "rule"] else {
            throw .malformed(
                "the request must name one rule and one key",
                remedy: "add a query such as ?rule=api, and a header field such as 'Millrace-Key: ann'")
        }
        query.removeAll { $0.name == "rule" || $0.name == "key" }
        return subject[1].value
    }

    static func == (a: RequestTarget, b: RequestTarget) -> Bool {
        a.segments == b.segments && a.key == b.key && a.query.elementsEqual(b.query) { $0 == $1 }
    }

    private static func decode(_ parameter: Substring.UTF8View) -> String? {
        bytes(parameter, plusIsSpace: true).flatMap { String(plainText: $0) }
    }

    /// The bytes of a percent-encoded text; nil if its encoding is invalid.
    static func bytes(_ text: Substring.UTF8View, plusIsSpace: Bool) -> [UInt8]? {
        var bytes: [UInt8] = []
        var rest = text
        while let byte = rest.popFirst() {
            switch byte {
            case UInt8(ascii: "%"):
                guard let high = rest.popFirst()?.hexDigit, let low = rest.popFirst()?.hexDigit else {
                    return nil
                }
                bytes.append(high << 4 | low)
            case UInt8(ascii: "+") where plusIsSpace: bytes.append(0x20)
            default: bytes.append(byte)
            }
        }
        return bytes
    }
}
