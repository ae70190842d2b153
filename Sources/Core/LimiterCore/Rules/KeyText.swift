/// Keys as text for operators. A key may be any bytes, and no two keys have the same text.
///
/// `\xff` stands for one byte. Plain text stays as it is, except for a backslash that would be read that way.
package enum KeyText {
    package static func text(of key: [UInt8]) -> String {
        let isText = String(plainText: key) != nil
        var text: [UInt8] = []
        for (i, byte) in key.enumerated() {
            if isText || (0x20...0x7E).contains(byte), escapedByte(in: key, at: i) == nil {
                text.append(byte)
            } else {
                text += "\\x\(byte < 16 ? "0" : "")\(String(byte, radix: 16))".utf8
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    package static func key(of text: String) -> [UInt8] {
        let text = Array(text.utf8)
        var key: [UInt8] = []
        var i = 0
        while i < text.count {
            let escaped = escapedByte(in: text, at: i)
            key.append(escaped ?? text[i])
            i += escaped == nil ? 1 : 4
        }
        return key
    }

    private static func escapedByte(in text: [UInt8], at i: Int) -> UInt8? {
        guard i + 3 < text.count, text[i] == UInt8(ascii: "\\"), text[i + 1] == UInt8(ascii: "x"),
            let high = Character(Unicode.Scalar(text[i + 2])).hexDigitValue,
            let low = Character(Unicode.Scalar(text[i + 3])).hexDigitValue
        else { return nil }
        return UInt8(high << 4 | low)
    }
}
