/// The value of the header field `Idempotency-Key`.
///
/// It is usually the id itself. But HTTP libraries change spaces at its ends and bytes beyond ASCII, and quotes around
/// it do not count. So any id can also be written as `"";text=%"f%c3%bcr"`: an empty string, with the id as a display
/// string (RFC 9651) in its parameter. A node that does not know this form refuses the empty id, so a call that is
/// repeated at nodes of two releases never counts under two ids.
enum IdempotencyField {
    private static let opening: String = "\"\";text=%\""

    /// The id in the form that `IdempotencyKey` takes; nil if its encoding is invalid.
    static func text(of field: String) -> String? {
        guard field.utf8.starts(with: opening.utf8) else { return field }
        var encoded: Substring.UTF8View = field.utf8.dropFirst(opening.utf8.count)
        guard encoded.popLast() == UInt8(ascii: "\""), let bytes = RequestTarget.bytes(encoded, plusIsSpace: false)
        else { return nil }
        return String(validating: bytes, as: UTF8.self).map { "\"\($0)\"" }
    }
}
