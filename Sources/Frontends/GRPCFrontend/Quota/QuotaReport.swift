import MillraceDataPlaneShares
import MillraceEnvoyRateLimit
import MillraceGRPCMessages
import MillraceLimiterCore
import SwiftProtobuf

/// A data plane's report on one bucket, with the bucket's limit.
struct QuotaReport {
    var name: SubscriptionTable.Name
    var usage: QuotaUsage
    var target: DescriptorCheck.Target
    /// For a rule with quotas or plans: a rate with the numbers of its own limits, by which purchases are paced.
    var pace: Limit?
    /// Whether the bucket had no requests, and its data plane has too many buckets.
    var isSurplus = false

    /// A data plane whose reports are longer than this has too many buckets.
    static let crowdedBytes = 256 << 10

    init(name: SubscriptionTable.Name, usage: QuotaUsage, target: DescriptorCheck.Target) {
        self.name = name
        self.usage = usage
        self.target = target
    }

    init(
        _ message: RateLimitQuotaUsageReports.BucketQuotaUsage, domain: String, isCrowded: Bool = false,
        in directory: RuleDirectory
    ) {
        name = message.bucketID.bucket
        target = DescriptorCheck.target(ofQuota: name, domain: domain, in: directory)
        if case .bucket(let bucket, _) = target, bucket.isAccount {
            pace = directory.rule(of: bucket).map(Self.pace(of:))
        }
        // Envoy reports a new bucket at once, and all buckets every five seconds.
        usage = QuotaUsage(
            allowed: message.numRequestsAllowed, denied: message.numRequestsDenied,
            isFirst: message.timeElapsed.seconds == 0)
        isSurplus = isCrowded && message.numRequestsAllowed == 0 && message.numRequestsDenied == 0
    }

    /// The rule's rate, or else its smallest quota spread over its period.
    private static func pace(of rule: Rule) -> Limit {
        guard rule.hasAccounts, !rule.limitsRate else { return rule.limit }
        let smallest: Quota? = rule.quotas.min { $0.tokens < $1.tokens }
        let spread: Limit? = smallest.flatMap { try? Limit(tokens: $0.tokens, per: $0.period.length, burst: $0.tokens) }
        // Single tokens must count, so a faster rate will not do.
        return spread.flatMap { $0.unit == 1 ? $0 : nil } ?? fastestPace
    }

    private static let fastestPace: Limit = try! Limit(tokens: 10_000_000, per: 1_000_000_000, burst: 1_000_000_000)
}
