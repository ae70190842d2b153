/// The result of an inquiry about some keys.
public struct KeyFindings: Equatable, Sendable {
    /// One for each key, in the order of the question.
    public var traces: [KeyTrace]
    /// Whether all nodes have answered.
    public var isComplete: Bool

    public init(traces: [KeyTrace], isComplete: Bool) { (self.traces, self.isComplete) = (traces, isComplete) }

    /// Nothing is known about so many keys.
    public init(unknown count: Int) { self.init(traces: Array(repeating: KeyTrace(), count: count), isComplete: false) }
}
