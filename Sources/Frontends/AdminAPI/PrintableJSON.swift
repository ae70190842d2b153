#if canImport(FoundationEssentials)
    package import FoundationEssentials
#else
    package import Foundation
#endif

/// Encodes answers as JSON. Fields are sorted by name, so equal values have equal texts.
package enum PrintableJSON {
    /// The value on one line, with nothing in it that a terminal would act on.
    package static func data(of value: some Encodable) -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // Only a number that is not finite can fail, and no answer has one.
        guard let data = try? encoder.encode(value) else { return Data("null".utf8) }
        return printable(data)
    }

    /// The same JSON, with escapes for the characters that a terminal would act on.
    package static func printable(_ data: Data) -> Data {
        guard data.contains(where: { $0 >= 0x7F }) else { return data }
        // JSON allows these characters in strings, and the encoder leaves them as they are.
        var text: String = ""
        for scalar in String(decoding: data, as: UTF8.self).unicodeScalars {
            switch scalar.value {
            case 0x7F...0xA0, 0x2028...0x202E, 0x2066...0x2069, 0xFEFF, 0xFFFE, 0xFFFF:
                text += "\\u" + String(0x10000 + scalar.value, radix: 16).dropFirst()
            default: text.unicodeScalars.append(scalar)
            }
        }
        return Data(text.utf8)
    }
}
