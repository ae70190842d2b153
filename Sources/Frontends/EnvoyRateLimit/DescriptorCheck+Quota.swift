import MillraceDescriptors
package import MillraceLimiterCore

/// How a bucket of the quota service finds its limit.
extension DescriptorCheck {
    /// The maximum number of entries in the name of a quota's bucket.
    static let maximumEntries = 16

    /// The limit for a bucket with this name. Its entries have no order.
    ///
    /// Names come from untrusted requests, so an overlong name must not end Envoy's stream. Its requests are denied
    /// instead.
    package static func target(ofQuota name: [String: String], domain: String, in directory: RuleDirectory) -> Target {
        let bytes = name.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        guard name.count <= maximumEntries, bytes <= Rule.maximumKeyBytes else { return .banned }
        let entries = name.map { DescriptorTree.Entry(key: $0.key, value: $0.value) }
        guard let match = directory.domain(named: domain)?.match(unordered: entries) else { return .free }
        return DescriptorCheck.domain(match, hits: 1, in: directory).target
    }
}
