import HTTPTypes
import NIOHTTP1

/// Notices whether a connection has sent bytes that are not UTF-8, and keeps such bytes out of ids.
///
/// NIO's decoder turns them into U+FFFD, so `café` and `cafè` in Latin-1 would be billed as one call. An id may also
/// contain a real U+FFFD. Only the bytes before the decoder tell the two apart.
struct EncodingCheck {
    private var isValid: Bool = true
    /// The last character so far, if it is not ASCII. It may go on in the next bytes.
    private var unfinished: [UInt8] = []

    /// Looks at the next bytes that the decoder gets.
    mutating func read(_ bytes: UnsafeRawBufferPointer) {
        guard isValid, !unfinished.isEmpty || bytes.reduce(0, |) >= 0x80 else { return }
        let all: [UInt8] = unfinished + bytes
        let end: Int = all.indices.suffix(3).last { all[$0] >= 0xC0 && all[all.count - 1] >= 0x80 } ?? all.count
        isValid = String(validating: all[..<end], as: UTF8.self) != nil
        unfinished = Array(all[end...])
    }

    /// Empties the ids that the decoder may have changed, so that the request is refused.
    func clearDamagedIDs(of part: inout HTTPServerRequestPart) {
        guard !isValid, case .head(var head) = part else { return }
        for name in [HTTPField.Name.idempotencyKey, .call, .attempt].map(\.rawName)
        where head.headers[name].contains(where: { $0.unicodeScalars.contains("\u{FFFD}") }) {
            head.headers.replaceOrAdd(name: name, value: "")
        }
        part = .head(head)
    }
}
