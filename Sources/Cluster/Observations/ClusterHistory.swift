public import MillraceBasics
public import MillraceLimiterCore

/// The latest summary of each node, and the cluster's traffic of the last minutes.
///
/// Every node keeps the sums itself. So the history still has the requests of a node that has died since.
public struct ClusterHistory: Sendable {
    /// The cluster's traffic in one second.
    public struct Sample: Equatable, Sendable {
        /// Counts the samples of this process, from 1.
        public var number: Int
        /// How long ago it was taken, in nanoseconds.
        public var age: Int64
        /// How many nodes the traffic includes.
        public var nodes: Int
        public var traffic: TrafficTotals

        public init(number: Int, age: Int64, nodes: Int, traffic: TrafficTotals) {
            self.number = number
            self.age = age
            self.nodes = nodes
            self.traffic = traffic
        }
    }

    /// The maximum number of samples: a quarter of an hour.
    public static let maximumSamples: Int = 900
    /// How long a node's summary counts, in nanoseconds. One message may be late or lost.
    static let lifetime: Int64 = 2_500_000_000

    private var heard: [NodeID: (summary: NodeSummary, at: ClockTime)] = [:]
    private var taken: [(at: ClockTime, nodes: Int, traffic: TrafficTotals)] = []
    /// The number of samples that have made room for newer ones.
    private var dropped: Int = 0

    public init() {}

    /// Takes a node's summary. If there are too many nodes, the one that has been silent longest is forgotten.
    public mutating func hear(_ summary: NodeSummary, from node: NodeID, now: ClockTime) {
        heard[node] = (summary, now)
        guard heard.count > Watch.maximumNodes,
            let oldest = heard.min(by: { ($0.value.at, $0.key) < ($1.value.at, $1.key) })
        else { return }
        heard[oldest.key] = nil
    }

    /// A node's summary; nil if it has sent none recently.
    public func summary(of node: NodeID, now: ClockTime) -> NodeSummary? {
        heard[node].flatMap { now - $0.at < ClusterHistory.lifetime ? $0.summary : nil }
    }

    /// Adds a sample from the current summaries.
    public mutating func sample(now: ClockTime) {
        let current: [NodeSummary] = heard.keys.sorted().compactMap { summary(of: $0, now: now) }
        var traffic = TrafficTotals()
        for summary in current { traffic.add(summary.traffic) }
        if taken.count == ClusterHistory.maximumSamples {
            taken.removeFirst()
            dropped += 1
        }
        taken.append((now, current.count, traffic))
    }

    /// All samples, oldest first.
    public func samples(now: ClockTime) -> [Sample] {
        taken.enumerated().map { index, sample in
            Sample(number: dropped + index + 1, age: now - sample.at, nodes: sample.nodes, traffic: sample.traffic)
        }
    }
}
