/// HTML and SVG as text that is well-formed XML too.
package enum Markup {
    /// `text` escaped for XML. Characters that XML 1.0 cannot represent become U+FFFD.
    package static func escaped(_ text: String) -> String {
        var result = ""
        for scalar in text.unicodeScalars {
            switch scalar.value {
            case 0x26: result += "&amp;"
            case 0x3C: result += "&lt;"
            case 0x3E: result += "&gt;"
            case 0x22: result += "&quot;"
            case 0x27: result += "&#39;"
            case 0x09, 0x0A, 0x0D: result.unicodeScalars.append(scalar)
            case 0x00...0x1F, 0x7F...0x9F, 0xFFFE, 0xFFFF: result += "\u{FFFD}"
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result
    }

    /// `text` in one line of at most `maximumLength` characters.
    static func short(_ text: String, _ maximumLength: Int) -> String {
        let line = String(text.map { $0.isNewline ? " " : $0 })
        return line.count > maximumLength ? String(line.prefix(max(1, maximumLength - 1))) + "…" : line
    }
}
