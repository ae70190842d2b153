/// An operator's request about keys of one rule: to show one, or to change some, all or none.
public struct KeyRequest: Hashable, Sendable {
    /// What to do to a key.
    public enum Action: Hashable, Sendable {
        /// Changes nothing.
        case show
        /// Forgets the key's usage and what was granted to it, and ends its block.
        case reset
        /// Blocks the key for so many nanoseconds from now; nil ends its block.
        case block(Int64?)
        /// Stores the plan with this name; nil removes the stored plan.
        case plan(String?)
        /// Adds tokens to the current window of each of the key's quotas.
        case grant(Int64)
    }

    /// One action for one key.
    public struct Item: Hashable, Sendable {
        public var key: [UInt8]
        public var action: Action

        public init(key: [UInt8], action: Action) { (self.key, self.action) = (key, action) }
    }

    public var rule: String
    /// They act in this order.
    public var items: [Item]
    /// The plan that the key's requests name. It counts for grants and in the answer, unless the key has a stored one.
    public var plan: String?

    /// The maximum number of items.
    public static let maximumItems: Int = 20_000
    /// The maximum size of all keys and their plans' names together, in bytes. A request must fit into one log entry.
    public static let maximumKeyBytes: Int = 768 << 10

    public init(rule: String, items: [Item], plan: String? = nil) {
        (self.rule, self.items, self.plan) = (rule, items, plan)
    }

    /// A request about one key.
    public init(rule: String, key: [UInt8], action: Action, plan: String? = nil) {
        self.init(rule: rule, items: [Item(key: key, action: action)], plan: plan)
    }

    /// Whether it changes nothing.
    public var isReadOnly: Bool { items.allSatisfy { $0.action == .show } }

    /// The key, if all items have the same one.
    public var onlyKey: [UInt8]? { items.allSatisfy { $0.key == items[0].key } ? items.first?.key : nil }

    /// The size of all keys and their plans' names, in bytes.
    public var textBytes: Int {
        items.reduce(0) { sum, item in
            if case .plan(let name?) = item.action {
                sum + item.key.count + name.utf8.count
            } else {
                sum + item.key.count
            }
        }
    }

    /// Why no rule can take it; nil if there is no such reason.
    public var fault: String? {
        guard (1...KeyRequest.maximumItems).contains(items.count), textBytes <= KeyRequest.maximumKeyBytes else {
            return "a request can have 1 to \(KeyRequest.maximumItems) changes, with "
                + "\(KeyRequest.maximumKeyBytes >> 10) KiB of keys and plans: split it"
        }
        if let plan, !Rule.isName(plan) { return KeyRequest.fault(ofPlan: plan) }
        for item in items {
            guard (1...Rule.maximumKeyBytes).contains(item.key.count) else {
                return "a key must have 1 to \(Rule.maximumKeyBytes) bytes"
            }
            switch item.action {
            case .reset where items.count > 1: return "a reset must be a request of its own"
            case .block(let time?) where !Rule.blockTimes.contains(time):
                return "a block must last from 1 ms to 36 years"
            case .plan(let name?) where !Rule.isName(name): return KeyRequest.fault(ofPlan: name)
            case .grant(let tokens) where !(1...Quota.maximumTokens).contains(tokens):
                return "a grant must have 1 to \(Quota.maximumTokens) tokens, not \(tokens)"
            case .show, .reset, .block, .plan, .grant: continue
            }
        }
        return nil
    }

    private static func fault(ofPlan name: String) -> String {
        "there is no plan '\(name.prefix(80))': the names of plans have only a-z, 0-9, '.', '_' and '-'"
    }
}

/// The result of a ``KeyRequest``.
public enum KeyAnswer: Hashable, Sendable {
    /// The changes are committed, and act at this node. A request about one key gets the key's state afterwards, unless
    /// that could not be read in time.
    case done(KeyState?)
    case noSuchRule
    /// Nothing has changed, and trying again will not help. The text says why.
    case refused(String)
    /// The cluster could not be asked. Try again.
    case unavailable(String)
    /// No result came in time. The changes may still take effect.
    case unknown
}

/// Answers requests about keys: a node, or a stand-in in tests.
public protocol KeyHandler: Sendable {
    /// Safe to call from any thread. Each request gets exactly one answer. `author` is for the history of changes.
    func submit(_ request: KeyRequest, by author: String, reply: @escaping @Sendable (KeyAnswer) -> Void)
}
