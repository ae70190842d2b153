// Untrusted text, made safe for a terminal and cut to columns.

extension Unicode.Scalar {
    /// Whether a terminal could treat it as a command, show nothing for it, or change the order of the text.
    fileprivate var isHidden: Bool {
        switch properties.generalCategory {
        case .control, .format, .surrogate, .privateUse, .unassigned, .lineSeparator, .paragraphSeparator: true
        default: false
        }
    }

    /// The number of columns that it takes.
    fileprivate var columns: Int {
        switch properties.generalCategory {
        case .nonspacingMark, .enclosingMark: return 0
        default: break
        }
        switch value {
        case 0x1100...0x115F, 0x2E80...0xA4CF, 0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE30...0xFE6F, 0xFF00...0xFF60,
            0xFFE0...0xFFE6, 0x1F300...0x1FAFF, 0x20000...0x3FFFD:
            return 2
        default: return properties.isEmojiPresentation ? 2 : 1
        }
    }
}

extension String {
    /// The text with invisible characters shown as code points, such as `\u{1b}` for an escape.
    package var visible: String {
        var text = ""
        for scalar in unicodeScalars {
            if scalar.isHidden {
                text += "\\u{\(String(scalar.value, radix: 16))}"
            } else {
                text.unicodeScalars.append(scalar)
            }
        }
        return text
    }

    /// The number of columns that visible text takes.
    package var columns: Int { unicodeScalars.reduce(0) { $0 + $1.columns } }

    /// Exactly `width` columns of visible text: truncated with a mark, or padded with spaces.
    package func fitted(to width: Int, right: Bool = false) -> String {
        var text = self
        if text.columns > width {
            var kept = ""
            var used = 0
            for scalar in unicodeScalars {
                guard used + scalar.columns < width else { break }
                kept.unicodeScalars.append(scalar)
                used += scalar.columns
            }
            text = width > 0 ? kept + "…" : ""
        }
        let space = String(repeating: " ", count: max(0, width - text.columns))
        return right ? space + text : text + space
    }
}
