public import MillraceClient

/// What ``RateLimitMiddleware`` asks of its limiter for one request.
public struct PermitCall: Sendable {
    /// At least one permit. The limiter takes all or none.
    public let permits: [MillraceClient.Permit]
    /// The priority of all permits.
    public let priority: MillraceClient.Priority
    /// How long a single permit may wait for its turn; nil if the rule decides that.
    public let maximumWait: Duration?
    /// Nil unless the response decides whether the call stays counted.
    public let idempotencyKey: String?
    /// Whether a later middleware may stop the request. The limiter then makes the call undoable if it can be billed.
    public let mayBeUndone: Bool
    /// The labels for the journal.
    public let labels: [String: String]

    private static let maximumLabelBytes: Int = 512

    /// Omits values that are nil, and cuts the longest ones until names and values fit into a call.
    static func fitted(_ labels: [String: String?]) -> [String: String] {
        var fitted: [String: String] = labels.compactMapValues { $0 }
        var room: Int = max(0, maximumLabelBytes - fitted.keys.reduce(0) { $0 + $1.utf8.count })
        let shortestFirst: [(key: String, value: String)] = fitted.sorted {
            ($0.value.utf8.count, $0.key) < ($1.value.utf8.count, $1.key)
        }
        for (done, (name, value)) in shortestFirst.enumerated() {
            let share: Int = room / (shortestFirst.count - done)
            var cut: String = ""
            for scalar in value.unicodeScalars {
                guard cut.utf8.count + scalar.utf8.count <= share else { break }
                cut.unicodeScalars.append(scalar)
            }
            fitted[name] = cut
            room -= cut.utf8.count
        }
        return fitted
    }
}
