/// The kind of the two rules of `millrace bench overload`. Their limits are so high that no key reaches them.
enum FloodLimit: CaseIterable, Sendable {
    case rate, meter

    enum Rule: String, CaseIterable, Sendable {
        case flooded, quiet
    }

    var title: String { self == .rate ? "a rate" : "a meter" }

    /// A power of ten. A rate has so many keys that none gets busy. A meter has so few that the warm-up reaches most of
    /// them, since a key's first call costs more.
    var keys: Int { self == .rate ? 100_000 : 10_000 }

    /// The rules file. Over gRPC, each rule is a descriptor of Envoy's.
    func rules(for way: FloodWay) -> String {
        guard way == .grpc else {
            let fields: String = self == .rate ? "rate: 1000/s" : "rate: 1000/s, quota: 1000000/month, journal: month"
            return "rules:\n" + Rule.allCases.map { "  - {name: \($0), \(fields)}\n" }.joined()
        }
        let counting: String = self == .rate ? "buckets" : "windows"
        let limit: String = self == .rate ? "second, requests_per_unit: 1000" : "month, requests_per_unit: 1000000"
        return "domain: bench\ncounting: \(counting)\ndescriptors:\n"
            + Rule.allCases.map { "  - {key: \($0), rate_limit: {unit: \(limit)}}\n" }.joined()
    }
}
