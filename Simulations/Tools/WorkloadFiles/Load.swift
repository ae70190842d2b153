package import MillraceSimulator

/// An entry of a scenario's `load`.
package struct Load: Sendable, Equatable {
    /// When requests arrive, and how they spread over the nodes.
    package enum Pattern: Sendable, Equatable {
        /// `perSecond` requests a second, evenly.
        case steady
        /// In addition to `perSecond` steady requests, `of` requests at once over all nodes, about every `every`
        /// nanoseconds.
        case bursts(every: Int64, of: Int64)
        /// The same as ``steady``, but the requests stay at one node while that answers.
        case hot
    }

    /// Where requests arrive.
    package enum Arrival: Sendable, Equatable {
        /// At every node, evenly (``Pattern/hot`` says otherwise).
        case all
        /// All of them at one node.
        case one
        /// All of them at this node, counted from 1.
        case node(Int)
    }

    /// The rule's name.
    package var rule: String
    /// The number of different keys.
    package var keys: Int
    /// Requests a second over all nodes and keys; 0 for bursts only.
    package var perSecond: Double
    /// The range of the cost of a request, in tokens. All values are equally likely.
    package var cost: ClosedRange<Int64>
    package var pattern: Pattern
    package var at: Arrival
    /// The percentage of critical requests.
    package var criticalPercent = 0
    /// The plan that its requests name.
    package var plan: String?
    /// The name of its only key, such as that of an override.
    package var key: String?
    /// How long a caller keeps its slot, in nanoseconds; nil if the rule has no slots.
    package var work: Int64?
    /// Its further permits, its reservations and its embedded clients.
    package var service = Workload.Load.Service()
    /// Whether `perSecond` and the bursts are those of each node, as in saved schedules.
    package var isPerNode: Bool = false
    /// Whether it would use up an ideal bucket, so that a healed cluster must grant nearly the whole rate.
    package var isOverDemand: Bool = false

    package init(
        rule: String, keys: Int = 1, perSecond: Double, cost: ClosedRange<Int64> = 1...1, pattern: Pattern = .steady,
        at: Arrival = .all
    ) {
        self.rule = rule
        self.keys = keys
        self.perSecond = perSecond
        self.cost = cost
        self.pattern = pattern
        self.at = at
    }

    /// The maximum number of requests in this many seconds. Each permit of a call is one.
    package func requests(in seconds: Int, nodes: Int) -> Int64 {
        // This cannot overflow, because every factor has a limit.
        var requests = Int64((perSecond * Double(seconds)).rounded(.up))
        if case .bursts(let every, let of) = pattern {
            requests += (Int64(seconds) * 1_000_000_000 / every + 1) * of
        }
        return requests * Int64(isPerNode ? arrivals(of: nodes) : simulated.parts.count)
    }

    /// The number of nodes at which its requests arrive.
    func arrivals(of nodes: Int) -> Int { at != .all || pattern == .hot ? 1 : nodes }
}
