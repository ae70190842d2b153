/// A domain of Envoy's rate limit service: a tree of descriptors that says which limit applies to a request.
///
/// The limits themselves are rules like any others. The tree only names them.
///
/// A new kind of limit would need versions, history and buckets of its own. A request's descriptors are one call for
/// several permits, so a refused request uses nothing of its other limits. A rate that a request brings is always
/// counted in the log, since any request may ask for it together with others.
public struct Domain: Hashable, Sendable {
    public var name: String
    /// The tree, in the order of its file: each descriptor follows its parent.
    public var descriptors: [Descriptor]
    /// Nil in a file that leaves this to the cluster. A stored domain always has a way of counting.
    public var counting: Counting?

    /// The maximum length of a domain's name, in bytes.
    public static let maximumNameBytes = 256
    /// The maximum number of descriptors of a domain.
    public static let maximumDescriptors = 16_384
    /// The maximum number of levels of a tree.
    public static let maximumDepth = 32
    /// The maximum number of domains of a cluster.
    public static let maximumDomains = 256

    public init(name: String, descriptors: [Descriptor], counting: Counting? = .separateBuckets) {
        self.name = name
        self.counting = counting
        self.descriptors = descriptors
    }

    /// The names of the rules that limit its requests, in the order of the tree.
    public var ruleNames: [String] {
        descriptors.compactMap { if case .rule(let name) = $0.limit?.amount { name } else { nil } }
    }
}

/// A node in the tree of a ``Domain``. It matches one entry of a request.
public struct Descriptor: Hashable, Sendable {
    /// The index of the parent in ``Domain/descriptors``; nil at the top of the tree.
    public var parent: Int?
    /// The key that an entry must have. With a `*` in it, key and value are one pattern for the entry's `key_value`.
    public var key: String
    /// The value that an entry must have, where each `*` stands for any text. If it is empty, any value matches.
    public var value: String
    /// Nil if requests that end here have no limit.
    public var limit: DescriptorLimit?
    /// Whether all values that match the pattern in ``value`` share one bucket. Otherwise each has its own.
    public var sharesBucket: Bool

    /// The maximum length of a key or a value, in bytes.
    public static let maximumTextBytes = 4096

    public init(
        parent: Int? = nil, key: String, value: String = "", limit: DescriptorLimit? = nil, sharesBucket: Bool = false
    ) {
        self.parent = parent
        self.key = key
        self.value = value
        self.limit = limit
        self.sharesBucket = sharesBucket
    }

    var hasKeyPattern: Bool { key.utf8.contains(UInt8(ascii: "*")) }
    var isPattern: Bool { value.utf8.contains(UInt8(ascii: "*")) }
}

/// The limit of a ``Descriptor``, and how it combines with the other limits of a request.
public struct DescriptorLimit: Hashable, Sendable {
    /// How much is allowed.
    public enum Amount: Hashable, Sendable {
        /// As much as the rule with this name says.
        case rule(String)
        case unlimited
        /// Nothing is allowed. The unit comes from the file and is used only in the response.
        case nothing(per: TimeUnit)
    }

    public var amount: Amount
    /// The name that other limits use to replace this one; empty if it has none.
    public var name: String
    /// The names of the limits to ignore when this one applies to a request.
    public var replaces: [String]
    /// Whether a request may pass although this limit is used up, as long as another quota is not.
    public var isQuota: Bool

    /// The maximum number of names in ``replaces``.
    public static let maximumReplaced = 64

    public init(_ amount: Amount, name: String = "", replaces: [String] = [], isQuota: Bool = false) {
        self.amount = amount
        self.name = name
        self.replaces = replaces
        self.isQuota = isQuota
    }
}
