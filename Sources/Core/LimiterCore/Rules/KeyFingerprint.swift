import MillraceBasics

/// What stands for a key under a rule that ``Rule/hasSecretKeys``: `sha256:` and the first 32 digits of its hash.
///
/// It does not depend on the cluster or the rule. So an application can join a bill with its own table of hashed API
/// keys, and an export can be loaded elsewhere.
package enum KeyFingerprint {
    static let prefix: [UInt8] = Array("sha256:".utf8)
    private static let digits: [UInt8] = Array("0123456789abcdef".utf8)

    /// The fingerprint of any bytes, even of another fingerprint.
    package static func hashing(_ key: UnsafeRawBufferPointer) -> [UInt8] {
        let words: [UInt32] = SHA256.hash(key)
        return prefix + (0..<32).lazy.map { (i: Int) -> UInt8 in digits[Int(words[i / 8] >> (28 - 4 * (i % 8))) & 15] }
    }

    package static func isFingerprint(_ key: some Collection<UInt8>) -> Bool {
        key.count == prefix.count + 32 && key.starts(with: prefix)
            && key.dropFirst(prefix.count).allSatisfy { (0x30...0x39).contains($0) || (0x61...0x66).contains($0) }
    }

    /// Whether a key must be replaced. Fingerprints and the keys of visitors' addresses stay as they are.
    package static func replaces(_ key: UnsafeRawBufferPointer) -> Bool {
        !key.isEmpty && !isFingerprint(key) && !key.starts(with: "address:".utf8) && AddressRange(key) == nil
    }

    /// The name of a key.
    package static func name(of key: [UInt8]) -> [UInt8] { key.withUnsafeBytes { replaces($0) ? hashing($0) : key } }

    package static func name(of key: KeyBytes) -> KeyBytes {
        key.withBytes { replaces($0) ? KeyBytes(hashing($0)) : key }
    }
}

extension RequestedBucket {
    /// The name under which a caller's key is counted. All requests get it when they are made.
    @inline(__always)
    func name(of key: [UInt8]) -> [UInt8] { hasSecretKey ? KeyFingerprint.name(of: key) : key }
}

extension RuleDirectory {
    /// Whether the rule with this name counts its keys by their fingerprints.
    package func hasSecretKeys(rule name: String) -> Bool {
        rules.place(ofRule: name).map { compiled[$0].hasSecretKeys } ?? false
    }

    /// The name under which a rule counts a key.
    package func name(of key: [UInt8], inRule rule: String) -> [UInt8] {
        hasSecretKeys(rule: rule) ? KeyFingerprint.name(of: key) : key
    }
}

extension [VersionedRule] {
    /// Whether a rule counts by fingerprints. A trial gets the keys of the rule that it tries. These must be sorted.
    package func hasSecretKeys(_ rule: Rule) -> Bool {
        rule.tries.flatMap(place(ofRule:)).map { self[$0].rule.hasSecretKeys } ?? rule.hasSecretKeys
    }
}

extension [Rule.Override] {
    /// The same limits under the keys' fingerprints. A key that is named in both ways keeps one.
    package var withFingerprints: [Rule.Override] {
        let named: [(key: [UInt8], limit: Limit)] = map { (KeyFingerprint.name(of: [UInt8]($0.key.utf8)), $0.limit) }
        var seen: Set<[UInt8]> = []
        return named.filter { seen.insert($0.key).inserted }.sorted { $0.key.lexicographicallyPrecedes($1.key) }.map {
            Rule.Override(key: String(decoding: $0.key, as: UTF8.self), limit: $0.limit)
        }
    }
}
