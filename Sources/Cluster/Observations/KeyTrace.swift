public import MillraceLimiterCore

/// What nodes know of a key under one rule. Each node knows a part, so an inquiry asks all of them.
public struct KeyTrace: Equatable, Sendable {
    /// Nil if it has not been refused.
    public var refusals: RefusalHistory?
    /// Whether it has usage, slots, a plan, terms or a block.
    public var hasState: Bool
    /// The names of the parties that hold or wait for its slots. The log has only their hashes.
    public var partyNames: [UInt64: String]

    public init(refusals: RefusalHistory? = nil, hasState: Bool = false, partyNames: [UInt64: String] = [:]) {
        (self.refusals, self.hasState, self.partyNames) = (refusals, hasState, partyNames)
    }

    /// What several nodes know together.
    init(merging parts: [KeyTrace]) {
        self.init(
            refusals: RefusalHistory(merging: parts.compactMap(\.refusals)), hasState: parts.contains(where: \.hasState)
        )
        for part in parts { partyNames.merge(part.partyNames) { first, _ in first } }
    }

    public var isBlank: Bool { refusals == nil && !hasState }

    /// The same by a clock that is so many nanoseconds ahead.
    public func moved(by time: Int64) -> KeyTrace {
        KeyTrace(refusals: refusals?.moved(by: time), hasState: hasState, partyNames: partyNames)
    }
}
