import NIOCore

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Encodes the answers of the admin routes. Fields are sorted by name, so equal values have equal texts.
enum AdminJSON {
    /// The value on one line, with nothing in it that a terminal would act on.
    static func encode(_ value: some Encodable) -> ByteBuffer {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // Only a number that is not finite can fail, and `Figure` has none.
        guard let data = try? encoder.encode(value) else { return ByteBuffer(string: "null") }
        guard data.contains(where: { $0 >= 0x7F }) else { return ByteBuffer(bytes: data) }
        // JSON allows these characters in strings, and the encoder leaves them as they are.
        var text: String = ""
        for scalar in String(decoding: data, as: UTF8.self).unicodeScalars {
            switch scalar.value {
            case 0x7F...0xA0, 0x2028, 0x2029, 0xFEFF, 0xFFFE, 0xFFFF:
                text += "\\u" + String(0x10000 + scalar.value, radix: 16).dropFirst()
            default: text.unicodeScalars.append(scalar)
            }
        }
        return ByteBuffer(string: text)
    }

    /// A server-sent event. It has exactly one line of data, whatever the keys contain.
    static func event(_ name: String, _ value: some Encodable) -> ByteBuffer {
        var buffer = ByteBuffer(string: "event: \(name)\ndata: ")
        buffer.writeImmutableBuffer(encode(value))
        buffer.writeStaticString("\n\n")
        return buffer
    }
}
