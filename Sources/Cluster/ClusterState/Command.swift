public import MillraceAccounts
public import MillraceBasics
public import MillraceDescriptors
public import MillraceLimiterCore
public import MillraceSlots

/// The identity of a request. A process uses it to recognise its own requests when they are applied.
public struct RequestID: Hashable, Sendable {
    public var incarnation: UInt64
    public var number: UInt64

    public init(incarnation: UInt64, number: UInt64) {
        self.incarnation = incarnation
        self.number = number
    }
}

/// The start of the cluster. It is agreed once: the first proposal that is applied counts.
public struct Genesis: Hashable, Sendable {
    /// The secret of the hash that gives buckets their identity.
    public var secretHigh: UInt64
    public var secretLow: UInt64
    /// A random number that distinguishes this cluster from all others.
    public var cluster: UInt64
    public var parameters: ClusterParameters

    public init(secretHigh: UInt64, secretLow: UInt64, cluster: UInt64, parameters: ClusterParameters) {
        self.secretHigh = secretHigh
        self.secretLow = secretLow
        self.cluster = cluster
        self.parameters = parameters
    }
}

/// A change of one rule.
public enum RuleChange: Hashable, Sendable {
    case put(Rule)
    case delete(String)
    /// Rolls the rules whose names begin with `prefix` back to an earlier version.
    case rollBack(to: UInt64, prefix: String)
    /// Adds or replaces a domain of Envoy's rate limit service, with the rules for its limits. Rules that only the old
    /// domain had are deleted.
    case putDomain(Domain, rules: [Rule])
    /// Deletes a domain with its rules.
    case deleteDomain(String)
    /// Replaces the offsets of these time zones for all keys that have one of them as their own. It must be a change of
    /// its own.
    case renewZones([TimeZoneRules])
    /// Says that a call of the change's author has moved this rule to the log. It needs ``Format/audit``.
    case attributeMove(String)

    /// The most zones of one change. They fit into an entry.
    public static let maximumZones: Int = 64
}

/// The assignment of one range to a new owner.
public struct Assignment: Hashable, Sendable {
    public var range: RangeID
    /// The epoch that this ends. The assignment is ignored unless that is the current one.
    public var replaces: UInt64
    public var node: NodeID
    /// The process that becomes the owner. After a restart the node owns nothing until it is assigned again.
    public var incarnation: UInt64

    public init(range: RangeID, replaces: UInt64, node: NodeID, incarnation: UInt64) {
        self.range = range
        self.replaces = replaces
        self.node = node
        self.incarnation = incarnation
    }
}

/// The virtual time up to which the log covers a bucket.
public struct Bound: Hashable, Sendable, BitwiseCopyable {
    public var id: BucketID
    public var time: AxisTime
    /// The limit in whose virtual time the bound is written.
    public var tag: LimitTag

    public init(id: BucketID, time: AxisTime, tag: LimitTag = .none) {
        self.id = id
        self.time = time
        self.tag = tag
    }
}

/// A reading that a range's axis has reached in an epoch.
public struct Stamp: Hashable, Sendable {
    public var range: RangeID
    public var epoch: UInt64
    public var axis: AxisTime

    public init(range: RangeID, epoch: UInt64, axis: AxisTime) {
        self.range = range
        self.epoch = epoch
        self.axis = axis
    }
}

/// What an owner asks the log to cover in one range.
public struct Cover: Hashable, Sendable {
    public var range: RangeID
    public var epoch: UInt64
    /// A lower limit of what the range's axis reads.
    public var stamp: AxisTime
    /// The axis time until which slack may be handed out.
    public var horizon: AxisTime
    /// Buckets that may run further ahead, each up to its bound. The covers of a batch share one array.
    public var bounds: ArraySlice<Bound>
    /// How many bounds the tenure has proposed before these. Bounds can fall, so they count only in this order, and
    /// once. Otherwise a late copy of a lowering could undo a raise, and tokens would pass twice.
    public var firstBound: UInt64
    /// It counts only in a tenure's first cover. Nil if the owner does not know it.
    package var axisLag: AxisLag?
    /// They count together with the bounds, from log format 12 on. Each has a bound of its own.
    package var queues: [LoggedQueue] = []
    /// See ``RangeState/followed``; 0 before log format 12.
    package var followed: LogIndex = 0

    public init(
        range: RangeID, epoch: UInt64, stamp: AxisTime, horizon: AxisTime, bounds: [Bound], firstBound: UInt64 = 0
    ) {
        self.firstBound = firstBound
        self.range = range
        self.epoch = epoch
        self.stamp = stamp
        self.horizon = horizon
        self.bounds = bounds[...]
    }
}

extension [Cover] {
    /// Gives each cover its part of `bounds`, which ends where `ends` says.
    package mutating func share(_ bounds: [Bound], ends: [Int]) {
        for i in indices { self[i].bounds = bounds[(i == 0 ? 0 : ends[i - 1])..<ends[i]] }
    }
}

/// A part of a range's exact state, from an owner that gives the range back.
public struct ReleaseChunk: Hashable, Sendable {
    public var range: RangeID
    public var epoch: UInt64
    /// The number of this part, from 0, and the number of parts.
    public var chunk: UInt32
    public var count: UInt32
    public var stamp: AxisTime
    /// The `tat` of each key whose bound is not exact. A tenure from before log format 11 has listed all buckets that
    /// were ahead of the stamp.
    public var tats: [Bound]
    /// Where forgotten buckets start, by tolerance class. Only in the last part; empty if none were forgotten.
    public var floors: [AxisTime]
    /// Only in the last part, and from log format 12 on.
    package var handover: Handover?

    public init(
        range: RangeID, epoch: UInt64, chunk: (number: UInt32, of: UInt32), stamp: AxisTime, tats: [Bound],
        floors: [AxisTime]
    ) {
        self.range = range
        self.epoch = epoch
        self.chunk = chunk.number
        count = chunk.of
        self.stamp = stamp
        self.tats = tats
        self.floors = floors.contains { $0 != .never } ? floors : []
    }
}

/// An entry of the log, as the state machine reads it (docs/internals/log.md, "Entries").
public enum Command: Hashable, Sendable {
    case genesis(Genesis)
    case rules([RuleChange], RequestID, by: ChangeOrigin = .unknown, when: RuleCondition = .always)
    /// Rule changes that release d699631 logged. They are applied as that release applied them.
    case rulesOfFormat3([RuleChange], RequestID)
    case assign([Assignment])
    /// A batch of an owner's covers. The request identity tells the owner which of its batches was applied.
    case covers([Cover], RequestID)
    case release(ReleaseChunk)
    case members([MemberChange], RequestID)
    /// A batch of slot operations from one node's callers or from the leader.
    case slots([SlotOperation], RequestID)
    /// A batch of operations on accounts from one node's callers and clients.
    case accounts(AccountBatch)
    /// Switches on a format.
    case upgrade(to: Format)
    /// Sets how many live keys fit into the memory of the smallest node.
    case budget(keys: Int)
    /// How far the axes have come during an outage, as a node has measured it. That is certain if its machine kept
    /// running.
    case outage([Stamp], by: NodeID, isCertain: Bool, RequestID)

    /// The maximum number of bounds in a batch of covers, and of `tat`s in one part of a release.
    public static let maximumBounds = 8_192
    /// The maximum number of membership changes in one entry: enough to replace every member.
    public static let maximumMemberChanges = 2 * ClusterMembers.maximumCount
    /// The maximum number of rule changes in one entry.
    public static let maximumRuleChanges = RuleDirectory.maximumRules
}
