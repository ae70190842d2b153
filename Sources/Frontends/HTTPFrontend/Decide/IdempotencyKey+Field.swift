import HTTPTypes
import MillraceLimiterCore

extension IdempotencyKey {
    static let fieldName = HTTPField.Name("Idempotency-Key")!
    static let replayedName = HTTPField.Name("Idempotent-Replayed")!

    /// The key in a request's header, if any. Never ask this of a proxy's check: its fields are a visitor's.
    init?(of head: HTTPRequest) throws(Problem) {
        let values: [String] = head.headerFields[values: IdempotencyKey.fieldName]
        guard let text = values.first else { return nil }
        let remedy: String = "send one id of 1 to \(IdempotencyKey.maximumBytes) bytes, such as a UUID"
        guard values.count == 1 else { throw .malformed("'Idempotency-Key' is given twice", remedy: remedy) }
        guard IdempotencyKey.wasValidUTF8(text) else {
            throw .malformed("'Idempotency-Key' is not valid UTF-8", remedy: remedy)
        }
        guard let key = IdempotencyKey(field: text) else {
            throw .malformed("'Idempotency-Key' is empty or too long", remedy: remedy)
        }
        self = key
    }

    /// The key in a field's value. The parameters of a quoted id do not count, so `"abc";x=1` is `"abc"`.
    init?(field text: String) { self.init(StructuredString.withoutParameters(text) ?? text) }

    /// Whether a field's bytes were valid UTF-8. The decoder replaces others, so different ids would look the same.
    static func wasValidUTF8(_ text: String) -> Bool { !text.unicodeScalars.contains("\u{FFFD}") }
}
