import MillraceLimiterCore

extension Holder {
    /// Whether a holder belongs to a node or to an embedded client, and the limits that depend on that.
    public enum Role: Hashable, Sendable {
        /// A node in a cluster of the given size. Its weight differs from key to key: it is the sum of its clients'
        /// weights.
        case node(ofCluster: Int)
        /// An embedded client. It names its buckets to its node, which looks up the rest.
        case client(weight: UInt32 = 1)

        public var isClient: Bool {
            switch self {
            case .node: false
            case .client: true
            }
        }

        /// The number of keys whose demand it tracks.
        var hotKeys: Int { isClient ? HotKeys.clientCapacity : HotKeys.capacity }

        /// The maximum number of buckets with usage in one report. A client names each with its key.
        var maximumUsage: Int { isClient ? 1_024 : Report.maximumItems / 2 }

        /// An allowance is at most the bucket's size divided by this. Clients get less, because their node has already
        /// held the span for a while.
        var allowanceDivisor: Int64 { isClient ? 8 : 2 }

        /// The holder's shares under `onIsolation: share`. Only nodes have shares, since the number of clients is not
        /// known.
        var shares: IsolationShares {
            switch self {
            case .node(let count): IsolationShares(nodes: count, capacity: IsolationShares.capacity)
            case .client: IsolationShares(nodes: 1, capacity: 1)
            }
        }
    }
}
