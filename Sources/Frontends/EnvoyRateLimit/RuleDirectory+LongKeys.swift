package import MillraceLimiterCore

extension RuleDirectory {
    /// A visitor's key within ``Rule/maximumKeyBytes``. The tail of an overlong key is replaced by a hash with the
    /// cluster's secret.
    ///
    /// A proxy may let a request pass if its call fails. So an error would let a long path or header field bypass all
    /// limits.
    package func shortened(_ key: [UInt8]) -> [UInt8] {
        guard key.count > Rule.maximumKeyBytes else { return key }
        let tail = Array(String(hash.hash(rule: 0, key: key.span.bytes), radix: 16).utf8)
        return Array(key.prefix(Rule.maximumKeyBytes - tail.count)) + tail
    }
}
