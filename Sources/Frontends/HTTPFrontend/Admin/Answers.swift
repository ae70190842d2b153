import MillraceAdminAPI
import MillraceLimiterCore
import MillraceObservations

/// The bodies of admin answers and events that only the server writes. `AdminAPI` has those that commands read too.
enum Answers {
    /// A measured number. JSON has no infinities, so they become 0.
    struct Figure: Encodable {
        let value: Double

        init(_ value: Double) { self.value = value.isFinite ? value : 0 }

        func encode(to encoder: any Encoder) throws { try value.encode(to: encoder) }
    }

    struct RuleSet: Encodable {
        let name: String
        let version: UInt64
        /// Nil if there are none.
        let warnings: [String]?
    }

    struct Deleted: Encodable {
        let name: String
        let deleted: Bool = true
    }

    struct Key: Encodable {
        let key, rule: String
        let tokens, limit: Int64
        let holders, range: Int
        let admittedPerSecond, refusedPerSecond: Figure
        let owner: Nullable<Int>

        init(_ hot: HotKey) {
            (key, rule, tokens, limit) = (hot.key, hot.rule, hot.tokens, hot.limit)
            (holders, range, owner) = (hot.holders, hot.range, Nullable(wrappedValue: hot.owner))
            (admittedPerSecond, refusedPerSecond) = (Figure(hot.admittedPerSecond), Figure(hot.refusedPerSecond))
        }
    }

    /// The event `traffic`.
    struct Traffic: Encodable {
        let nodes: [Int]
        let rules: [RuleFigures]
        let medianMs, p99Ms: Nullable<Double>
        let keys, trialKeys: [Key]
        let timeline: [Event]

        init(_ traffic: ClusterTraffic) {
            nodes = traffic.nodes
            rules = traffic.rules.map(RuleFigures.init)
            medianMs = Nullable(wrappedValue: traffic.medianDelay.map { Double($0) / 1e6 })
            p99Ms = Nullable(wrappedValue: traffic.p99Delay.map { Double($0) / 1e6 })
            (keys, trialKeys) = (traffic.keys.map(Key.init), traffic.trialKeys.map(Key.init))
            timeline = traffic.timeline.map { Event(atMs: $0.wallTimeMs, kind: $0.kind.name, text: $0.text) }
        }
    }

    struct RuleFigures: Encodable {
        let rule: String
        let tries: String?
        let allowedPerSecond, limitedPerSecond, shadowedPerSecond, unavailablePerSecond: Figure
        let inPlacePerSecond, clientTokensPerSecond: Figure

        init(_ traffic: RuleTraffic) {
            (rule, tries) = (traffic.rule, traffic.tries)
            (allowedPerSecond, limitedPerSecond) = (Figure(traffic.allowed), Figure(traffic.limited))
            (shadowedPerSecond, unavailablePerSecond) = (Figure(traffic.shadowed), Figure(traffic.unavailable))
            (inPlacePerSecond, clientTokensPerSecond) = (Figure(traffic.decidedInPlace), Figure(traffic.clientTokens))
        }
    }

    struct Event: Encodable {
        let atMs: Int64
        let kind, text: String
    }

    /// An item of the event `history`. It has an age instead of a time, so the reader's clock may differ from the
    /// node's.
    struct Sample: Encodable {
        let ageMs: Int64
        let nodes: Int
        let allowedPerSecond, limitedPerSecond, unavailablePerSecond: Figure

        init(_ sample: ClusterHistory.Sample) {
            func short(_ value: Double) -> Figure { Figure((10 * value).rounded() / 10) }
            (ageMs, nodes) = (sample.age / 1_000_000, sample.nodes)
            (allowedPerSecond, limitedPerSecond) = (short(sample.traffic.allowed), short(sample.traffic.limited))
            unavailablePerSecond = short(sample.traffic.unavailable)
        }
    }
}
