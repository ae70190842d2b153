/// Finds an operator's mistakes in the name of a secret key.
///
/// Any text has a fingerprint, so a change under a wrong name would succeed and reach nobody. Such names are refused
/// and not corrected, since an application may count under that very text. A fingerprint is always accepted, and each
/// refusal names it. No refusal quotes the key.
package enum KeySpelling {
    /// What is wrong with a key whose rule takes its keys from `source`, and what to write; nil if nothing is.
    package static func fault(of key: [UInt8], from source: KeySource) -> String? {
        mistake(in: key, from: source).flatMap { refusal(of: key, for: $0) }
    }

    /// The same for a key that the rule does not know, although it knows another form of it. `isKnown` gets
    /// fingerprints.
    package static func fault(of key: [UInt8], isKnown: ([UInt8]) -> Bool) -> String? {
        guard key.withUnsafeBytes(KeyFingerprint.replaces), !isKnown(KeyFingerprint.name(of: key)) else { return nil }
        if let meant = fingerprint(withDigits: key), isKnown(meant) {
            return refusal(of: key, for: "the key is the hash of a known key: write \(KeyText.text(of: meant))")
        }
        if isKnown(KeyFingerprint.name(of: "Bearer ".utf8 + key)) {
            return refusal(of: key, for: "the key is known only with its scheme: write 'Bearer KEY'")
        }
        // As when a scheme or a header's name is copied with it.
        let words: [ArraySlice<UInt8>] = key.split(maxSplits: 2, whereSeparator: isBlank)
        let ends: [[UInt8]] = words.map { KeyFingerprint.name(of: Array(trimmed(key[$0.startIndex...]))) }
        return ends.first(where: isKnown).flatMap {
            refusal(of: key, for: "only a part of the text is a known key: write \(KeyText.text(of: $0))")
        }
    }

    /// One spelling, such as `Bearer abc`, for all values of `Authorization` that HTTP takes for the same.
    package static func withUsualScheme(_ value: [UInt8]) -> [UInt8] {
        guard let gap = value.firstIndex(where: isBlank), gap > 0 else { return value }
        var spelled: [UInt8] = value[..<gap].map(lowercased)
        if (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(spelled[0]) { spelled[0] &= ~0x20 }
        return spelled + [UInt8(ascii: " ")] + trimmed(value[gap...])
    }

    private static func mistake(in key: [UInt8], from source: KeySource) -> String? {
        let text: ArraySlice<UInt8> = key.drop(while: isBlank)
        if text.lazy.map(lowercased).starts(with: KeyFingerprint.prefix) {
            let meant: [UInt8]? = fingerprint(withDigits: text.dropFirst(KeyFingerprint.prefix.count))
            return "a fingerprint is 'sha256:' and the first 32 digits of the hash, in lower case"
                + (meant.map { ": write " + KeyText.text(of: $0) } ?? "")
        }
        guard case .header(let name) = source else {
            guard key.last.map(isLineEnd) == true else { return nil }
            return "the key ends with a line break: write it without"
        }
        let label: [UInt8] = Array((name.lowercased() + ":").utf8)
        let field: ArraySlice<UInt8> =
            text.lazy.map(lowercased).starts(with: label) ? text.dropFirst(label.count) : text
        let value: [UInt8] = Array(trimmed(field.prefix { $0 != UInt8(ascii: ",") }))
        let counted: [UInt8] = source.hasScheme ? withUsualScheme(value) : value
        if counted != key {
            return "a key from \(name) is its value up to the first comma, without blanks or line breaks around it"
                + (source.hasScheme ? ", and only its scheme's first letter is a capital, as in 'Apikey KEY'" : "")
                + ": write " + KeyText.text(of: KeyFingerprint.name(of: counted))
        }
        guard source.hasScheme, !key.contains(where: isBlank) else { return nil }
        return "a key from \(name) is a scheme, one space and the credential: write 'Bearer KEY'"
    }

    /// Nil for the keys that need no fingerprint, since those name themselves.
    private static func refusal(of key: [UInt8], for mistake: String) -> String? {
        guard key.withUnsafeBytes(KeyFingerprint.replaces) else { return nil }
        return "\(mistake). If calls count under the very text that you gave, write its fingerprint, "
            + KeyText.text(of: KeyFingerprint.name(of: key))
    }

    /// Nil unless the text begins with enough hexadecimal digits.
    private static func fingerprint(withDigits text: some Sequence<UInt8>) -> [UInt8]? {
        let name: [UInt8] = KeyFingerprint.prefix + text.prefix(32).map(lowercased)
        return KeyFingerprint.isFingerprint(name) ? name : nil
    }

    private static func trimmed(_ text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        var rest: ArraySlice<UInt8> = text.drop(while: isBlank)
        while rest.last.map(isBlank) == true { rest.removeLast() }
        return rest
    }

    private static func isBlank(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") || isLineEnd(byte)
    }

    private static func isLineEnd(_ byte: UInt8) -> Bool { byte == UInt8(ascii: "\r") || byte == UInt8(ascii: "\n") }

    private static func lowercased(_ byte: UInt8) -> UInt8 {
        (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte) ? byte | 0x20 : byte
    }
}
