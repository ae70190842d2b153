/// A word or a sign of a Lua script.
enum ScriptToken: Equatable {
    case name(String)
    case number(String)
    case string([UInt8])
    case sign(Unicode.Scalar)

    /// The tokens of a script, without white space and comments. Nil if a string or a comment does not end, or if a
    /// string has an escape other than for a quote or a backslash.
    static func all(in source: [UInt8]) -> [ScriptToken]? {
        var rest = source[...]
        var tokens: [ScriptToken] = []
        if rest.skip("#!lua") { rest = rest.drop { $0 != UInt8(ascii: "\n") } }
        while let first = rest.first {
            if first == UInt8(ascii: " ") || (0x09...0x0d).contains(first) {
                rest.removeFirst()
            } else if rest.skip("--[[") {
                guard rest.takeLongString() != nil else { return nil }
            } else if rest.skip("--") {
                rest = rest.drop { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
            } else if rest.skip("[[") {
                guard let text = rest.takeLongString() else { return nil }
                tokens.append(.string(text))
            } else if first == UInt8(ascii: "'") || first == UInt8(ascii: "\"") {
                guard let text = rest.takeQuotedString() else { return nil }
                tokens.append(.string(text))
            } else if isDigit(first) {
                tokens.append(.number(rest.take { isDigit($0) || $0 == UInt8(ascii: ".") }))
            } else if isLetter(first) {
                tokens.append(.name(rest.take { isLetter($0) || isDigit($0) }))
            } else {
                tokens.append(.sign(Unicode.Scalar(rest.removeFirst())))
            }
        }
        return tokens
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

    /// Removes everything up to and including `]]`, and returns what came before it.
    fileprivate mutating func takeLongString() -> [UInt8]? {
        var text: [UInt8] = []
        while !skip("]]") {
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
