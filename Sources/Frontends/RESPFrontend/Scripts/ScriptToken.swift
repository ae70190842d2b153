/// A word or a sign of a Lua script.
enum ScriptToken: Equatable {
    case name(String)
    case number(String)
    case string([UInt8])
    case sign(String)

    private static let longSigns: [String] = ["...", "..", "==", "~=", "<=", ">="]

    /// The tokens of a script, without white space and comments. Nil if a string or a comment does not end, or if a
    /// string has an escape other than for a quote or a backslash.
    static func all(in source: [UInt8]) -> [ScriptToken]? {
        var rest = source[...]
        var tokens: [ScriptToken] = []
        if rest.skip("#!lua") { rest = rest.drop { $0 != UInt8(ascii: "\n") } }
        while let first = rest.first {
            if first == UInt8(ascii: " ") || (0x09...0x0d).contains(first) {
                rest.removeFirst()
            } else if rest.skip("--") {
                if let end = rest.takeLongBracket() {
                    guard rest.takeLongString(upTo: end) != nil else { return nil }
                } else {
                    rest = rest.drop { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
                }
            } else if let end = rest.takeLongBracket() {
                guard let text = rest.takeLongString(upTo: end) else { return nil }
                tokens.append(.string(text))
            } else if first == UInt8(ascii: "'") || first == UInt8(ascii: "\"") {
                guard let text = rest.takeQuotedString() else { return nil }
                tokens.append(.string(text))
            } else if isDigit(first) {
                tokens.append(.number(rest.take { isDigit($0) || isLetter($0) || $0 == UInt8(ascii: ".") }))
            } else if isLetter(first) {
                tokens.append(.name(rest.take { isLetter($0) || isDigit($0) }))
            } else if let sign = longSigns.first(where: { rest.starts(with: $0.utf8) }) {
                rest.removeFirst(sign.utf8.count)
                tokens.append(.sign(sign))
            } else {
                tokens.append(.sign(String(Unicode.Scalar(rest.removeFirst()))))
            }
        }
        return tokens
    }

    /// One spelling for all scripts with these tokens: a space between any two, and strings in double quotes.
    ///
    /// The fingerprints in ``ScriptVersions`` and in operators' settings are hashes of it, so it must not change.
    static func plainText(of tokens: [ScriptToken]) -> [UInt8] {
        let (quote, backslash): (UInt8, UInt8) = (UInt8(ascii: "\""), UInt8(ascii: "\\"))
        var text: [UInt8] = []
        for token in tokens {
            if !text.isEmpty { text.append(UInt8(ascii: " ")) }
            switch token {
            case .name(let word), .number(let word), .sign(let word): text.append(contentsOf: word.utf8)
            case .string(let bytes):
                text.append(quote)
                for byte in bytes {
                    if byte == quote || byte == backslash { text.append(backslash) }
                    text.append(byte)
                }
                text.append(quote)
            }
        }
        return text
    }

    private static func isDigit(_ byte: UInt8) -> Bool { byte &- UInt8(ascii: "0") <= 9 }

    private static func isLetter(_ byte: UInt8) -> Bool {
        (byte | 0x20) &- UInt8(ascii: "a") < 26 || byte == UInt8(ascii: "_")
    }
}

extension ArraySlice<UInt8> {
    /// Removes `text` from the beginning. False if it is not there.
    fileprivate mutating func skip(_ text: String) -> Bool {
        guard starts(with: text.utf8) else { return false }
        removeFirst(text.utf8.count)
        return true
    }

    fileprivate mutating func take(while belongs: (UInt8) -> Bool) -> String {
        let taken = prefix(while: belongs)
        removeFirst(taken.count)
        return String(decoding: taken, as: UTF8.self)
    }

    /// Removes a bracket such as `[[` or `[==[`, and returns the one that closes it. Nil if there is none.
    fileprivate mutating func takeLongBracket() -> String? {
        guard first == UInt8(ascii: "[") else { return nil }
        let level = String(repeating: "=", count: dropFirst().prefix { $0 == UInt8(ascii: "=") }.count)
        return skip("[\(level)[") ? "]\(level)]" : nil
    }

    /// Removes everything up to and including `end`, and returns what came before it. Lua skips a first line break.
    fileprivate mutating func takeLongString(upTo end: String) -> [UInt8]? {
        _ = skip("\r\n") || skip("\n")
        var text: [UInt8] = []
        while !skip(end) {
            guard let byte = popFirst() else { return nil }
            text.append(byte)
        }
        return text
    }

    /// Removes a string with its quotes, and returns its text.
    fileprivate mutating func takeQuotedString() -> [UInt8]? {
        let quote = removeFirst()
        var text: [UInt8] = []
        while var byte = popFirst() {
            if byte == quote { return text }
            if byte == UInt8(ascii: "\\") {
                guard let escaped = popFirst(), #"\'""#.utf8.contains(escaped) else { return nil }
                byte = escaped
            }
            text.append(byte)
        }
        return nil
    }
}
