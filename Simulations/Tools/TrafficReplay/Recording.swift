package import MillraceHolders
package import MillraceLimiterCore

/// Requests that a real cluster has decided.
package struct Recording: Equatable, Sendable {
    /// A key under one limit. Its number is its index in ``Recording/keys``.
    package struct Key: Equatable, Sendable {
        /// The rule's index in ``Recording/rules``; nil if the callers supplied the limit.
        package var rule: Int?
        /// The limit of this key: the rule's, that of an override, or the callers' own.
        package var limit: Limit
        /// The tokens in its bucket before the first request. Negative if the bucket is in debt.
        package var tokens: Double
        /// Its plan, its quotas and its block before the first request.
        package var account = RecordedAccount(plan: nil, windows: [])

        package init(rule: Int?, limit: Limit, tokens: Double) {
            self.rule = rule
            self.limit = limit
            self.tokens = tokens
        }
    }

    package struct Request: Equatable, Sendable {
        /// When it arrived, in nanoseconds since the start.
        package var at: Int64
        package var key: Int
        package var cost: Int64
        /// The number of the node that decided it, or that lent to the client that did.
        package var node: Int
        package var isCritical: Bool
        /// Whether it reported tokens that were already used. Such a request always counts, and may take the bucket
        /// into debt.
        package var isCharge = false
        package var outcome: Outcome
        /// The plan that has decided it.
        package var plan: String?

        package init(at: Int64, key: Int, cost: Int64, node: Int, isCritical: Bool = false, outcome: Outcome) {
            self.at = at
            self.key = key
            self.cost = cost
            self.node = node
            self.isCritical = isCritical
            self.outcome = outcome
        }
    }

    /// What became of a request.
    package enum Outcome: UInt8, Sendable {
        case allowed
        /// It was over the limit.
        case refused
        /// It was over the limit of a shadow rule, which admitted it.
        case shadowed
        /// The key's owner could not be reached, and the rule's `onIsolation` admitted the request.
        case admittedAlone
        /// Nobody could decide in time.
        case unanswered
    }

    /// When the recording began, as the recorder's clock showed it.
    package var started: String
    /// How long it lasted, in nanoseconds.
    package var duration: Int64
    /// The number of nodes of the cluster.
    package var nodes: Int
    /// The fraction of the keys that was recorded, up to 1.
    package var part: Double
    /// Requests that the recorder missed.
    package var lost: Int64
    /// The rules that were in force, without overrides.
    package var rules: [Rule]
    package var keys: [Key]
    /// Sorted by time.
    package var requests: [Request]

    /// For each key, the time of its first request; nil if it has none.
    var firstTimes: [Int64?] {
        var first: [Int64?] = Array(repeating: nil, count: keys.count)
        for request in requests where first[request.key] == nil { first[request.key] = request.at }
        return first
    }

    /// The maximum length of a recording, in seconds.
    package static let maximumSeconds = 3_600.0
    /// The maximum number of keys.
    package static let maximumKeys = 100_000
    /// The maximum number of requests. Replaying that many takes minutes.
    package static let maximumRequests = 2_000_000
    /// The maximum number of nodes.
    package static let maximumNodes = 7
}
