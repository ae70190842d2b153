package import MillraceAccounts
public import MillraceBasics
public import MillraceClusterState

/// What a node says about itself with every answer to a heartbeat.
public struct NodeStatus: Hashable, Sendable {
    public var incarnation: UInt64
    public var applied: LogIndex
    /// The ranges that it serves or is giving back, one bit each.
    public var served: UInt64
    /// Whether it is about to stop and wants to be asked for its ranges.
    public var isDraining: Bool
    /// The newest format of the log that it knows.
    public var newestFormat: Format
    /// Where the other nodes reach it.
    public var address: Address?
    /// How many requests a second its allowance table cannot decide.
    public var misses: UInt32 = 0
    /// How many live keys fit into its memory; 0 if it does not say.
    public var maximumKeys: UInt32 = 0
    /// Whether it has yet to tell the log how long an outage lasted, which it can do only after the log's switch. A
    /// tenure that began before would miss that.
    public var isMeasuring = false
    /// Its wall clock when it answered, in nanoseconds since 1970; nil if it does not say.
    public var wallClock: Int64?
    /// How far that clock has leapt ahead of its monotonic one, if that is too far to follow.
    public var wallLeap: Int64 = 0
    /// How far the clock of rates has come, as far as it can tell.
    package var refill: [RefillClock.Estimate] = []

    public init(
        incarnation: UInt64, applied: LogIndex, served: UInt64, isDraining: Bool, newestFormat: Format = .newest,
        address: Address? = nil
    ) {
        self.incarnation = incarnation
        self.applied = applied
        self.served = served
        self.isDraining = isDraining
        self.newestFormat = newestFormat
        self.address = address
    }
}
