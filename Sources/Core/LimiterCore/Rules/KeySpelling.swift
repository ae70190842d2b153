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
        guard isKnown(KeyFingerprint.name(of: "Bearer ".utf8 + key)) else { return nil }
        return refusal(of: key, for: "the key is known only with its scheme: write 'Bearer KEY'")
    }

    private static func mistake(in key: [UInt8], from source: KeySource) -> String? {
        let text: ArraySlice<UInt8> = key.drop(while: isBlank)
        if text.lazy.map(lowercased).starts(with: KeyFingerprint.prefix) {
            let meant: [UInt8]? = fingerprint(withDigits: text.dropFirst(KeyFingerprint.prefix.count))
            return "a fingerprint is 'sha256:' and the first 32 digits of the hash, in lower case"
                + (meant.map { ": write " + KeyText.text(of: $0) } ?? "")
        }
        guard case .header(let name) = source else { return nil }
        if text.count < key.count || key.last.map(isBlank) == true || key.contains(UInt8(ascii: ",")) {
            return "a key from \(name) ends before the first comma, and has no blanks around it: write only that part"
        }
        guard source.hasScheme, !hasUsualScheme(key) else { return nil }
        return "a key from \(name) is a capitalised scheme, one space and the credential: write 'Bearer KEY'"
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

    /// Whether it is spelt like `Bearer abc`, as the nodes spell a visitor's `Authorization`.
    private static func hasUsualScheme(_ key: [UInt8]) -> Bool {
        guard let gap = key.firstIndex(where: isBlank), gap > 0, gap + 1 < key.count else { return false }
        return key[gap] == UInt8(ascii: " ") && !isBlank(key[gap + 1])
            && !(UInt8(ascii: "a")...UInt8(ascii: "z")).contains(key[0])
            && key[1..<gap].allSatisfy { lowercased($0) == $0 }
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") }

    private static func lowercased(_ byte: UInt8) -> UInt8 {
        (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte) ? byte | 0x20 : byte
    }
}
