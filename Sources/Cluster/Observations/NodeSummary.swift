/// The few figures that a node sends to all others once a second, whether anybody watches or not.
public struct NodeSummary: Equatable, Sendable {
    /// The node's requests under all rules in force.
    public var traffic = TrafficTotals()
    /// The used part of the budget in the fullest of the node's ranges, or of that for accounts; 1 is all of it.
    public var keyBudgetUsed: Double = 0
    /// Whether it has recently refused a new key because a budget was used up.
    public var refusesNewKeys = false
    /// Whether its vote counts, as far as it knows.
    public var votes = true
    /// Why it cannot decide for every key; nil if it can.
    public private(set) var problem: String?

    /// The maximum length of ``problem``, in bytes. A longer text is cut off.
    static let maximumProblemBytes: Int = 512

    public init(problem: String? = nil) {
        self.problem = problem?.shortened(toBytes: NodeSummary.maximumProblemBytes)
    }
}
