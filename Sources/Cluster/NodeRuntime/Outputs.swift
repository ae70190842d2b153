public import MillraceAccounts
public import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore
public import MillraceOwners
public import MillraceSlots
public import Raft

/// A message from one node to another.
public enum PeerMessage: Equatable, Sendable {
    case raft(Message)
    case coordination(CoordinationMessage)
    /// From a node without a log.
    case formation(FormationNotice)
    /// Asks the leader to hand over to the given node, or else to the most up-to-date one.
    case transferLeadership(to: NodeID?)
}

/// An event that operators want to see in the log.
public enum NodeEvent: Equatable, Sendable {
    case roleChanged(Role, term: Term)
    /// Nil means that this node knows no leader.
    case leaderChanged(NodeID?, term: Term)
    case formed(cluster: UInt64)
    case rulesChanged(count: Int, index: LogIndex)
    /// A call has moved this rule to the log.
    case ruleMoved(String, MoveCause)
    case membersChanged([ClusterMember])
    /// The log is written in a newer format from now on.
    case upgraded(Format)
    /// This node no longer belongs to the cluster.
    case removed
    /// This node took over these ranges.
    case tookOver([RangeID])
    /// This node no longer owns these ranges.
    case lost([RangeID])
    /// This node leads, and assigns these ranges.
    case assigning([Assignment])
    case compacted(LogIndex, bytes: Int)
    case adoptedSnapshot(LogIndex)
    /// This node's state at an entry that the leader has named. The driver compares it with those of the other nodes.
    case digested(StateDigest)
    /// A committed entry could not be read: this version is older than the cluster's data.
    case unreadable(String)
}

/// The outcome of a rule change that this process proposed.
public struct Completion: Equatable, Sendable {
    public enum Result: Equatable, Sendable {
        /// The change was committed and applied at this index.
        case applied(LogIndex)
        /// The change was refused for this reason, and trying again will not help. Nothing changed.
        case refused(String)
        /// The change was not proposed, because there is no leader or there are too many proposals. Try again.
        case notProposed(String)
        /// No result came in time. The change may or may not still take effect.
        case unknown
    }

    public var number: UInt64
    public var result: Result
}

/// A message on its way to a peer.
public struct Outgoing: Equatable, Sendable {
    public var to: NodeID
    public var message: PeerMessage

    /// Whether the message may be lost or reordered. This is true of reports, answers and verdicts, which are repeated
    /// until acknowledged.
    public var mayGetLost: Bool {
        switch message {
        case .coordination(.report), .coordination(.answer), .coordination(.verdicts): true
        case .coordination(.handOver), .coordination(.mayStop), .coordination(.readAxes), .coordination(.axes), .raft,
            .formation, .transferLeadership:
            false
        }
    }

    var isOfLog: Bool { if case .raft = message { true } else { false } }

    init(_ message: PeerMessage, to: NodeID) {
        self.message = message
        self.to = to
    }
}

/// The outputs of one batch of events, which the driver carries out.
public struct Outputs: Sendable {
    /// Writes to make durable, in this order. Call ``NodeRuntime/written(_:now:)`` when one is durable.
    public var writes: [Write] = []
    /// A copy of this node's state. Encode it on another thread, and pass the result to
    /// ``NodeRuntime/encoded(_:)``.
    public var image: StateImage? {
        get { images.first }
        set { images = newValue.map { [$0] } ?? [] }
    }
    /// At most one. An image is too large to lie in the outputs of every batch.
    private var images: [StateImage] = []
    package var hasImage: Bool { !images.isEmpty }
    /// A snapshot of this node's own state. Save it when there is time.
    public var snapshot: Snapshot?
    /// Whether the log's current file should end with that snapshot, so that it can be deleted in time.
    package var renewsFolder: Bool = false
    /// Whether to store ``NodeRuntime/savedAxes(at:)`` when there is time, in place of the last ones.
    public var savesAxes = false
    /// Messages to send now, in this order.
    public var messages: [Outgoing] = []
    /// Decisions for callers.
    public var decided: [Holder.Decided] = []
    /// The rules in force from now on, if they have changed.
    public var directory: RuleDirectory?
    /// The nodes to connect to from now on, with their addresses; nil if unchanged.
    public var peers: [Contact]?
    public var completions: [Completion] = []
    /// Answers to requests for slots, by number.
    public var slotAnswers: [(number: UInt64, answer: SlotAnswer)] = []
    /// Answers to requests about keys, by number.
    public var keyAnswers: [(number: UInt64, answer: KeyAnswer)] = []
    /// Answers to the journal's reader, by number.
    public var journalAnswers: [(number: UInt64, answer: JournalAnswer)] = []
    /// Answers to lists of plain commands.
    package var plainAnswers: [(sink: Int, number: UInt64, answer: PlainAnswer)] = []
    /// Keys that were blocked, to send now to all connected clients that know accounts.
    public var blockedKeys: [KeyRequest] = []
    public var events: [NodeEvent] = []
    /// Admissions by this owner, if ``NodeRuntime/traceAdmissions()`` was called.
    public var admissions: [Owner.Admission] = []
    /// Allowances that this owner has lent, if ``NodeRuntime/traceAdmissions()`` was called.
    package var lentAllowances: [Owner.LentAllowance] = []
    /// The buckets to which this owner has taken spans back, if ``NodeRuntime/traceAdmissions()`` was called.
    package var returnedTo: [BucketID] = []
    /// The keys that this owner has reset, if ``NodeRuntime/traceAdmissions()`` was called.
    package var resets: [BucketID] = []
    /// Messages to send now to embedded clients, in this order, if they are still connected.
    public var clientMessages: [(to: ClientID, message: ClientMessage)] = []
    /// The changed rules, to send now to all connected clients.
    public var clientRules: RulesForClients?
    /// Whether to tell all connected clients to go to another node.
    public var sendsGoodbye = false
    /// Admissions of clients' requests from this node's allowances, if ``NodeRuntime/traceAdmissions()`` was called.
    public var clientAdmissions: [Lender.ClientAdmission] = []
    /// Other admissions that clients were told of, for the simulator's trace.
    package var passedOn: [(name: AdmissionID, decided: Holder.Decided)] = []
    /// How many calls the doors have refused, by the hash of their rule.
    package var overloads: [(rule: UInt64, calls: Int)] = []
    /// Whether calls could pass a door now. Read the sockets, and then call ``NodeRuntime/finish(now:)`` again.
    public var hasMoreWork: Bool = false
    /// How many ticks the driver may let pass, and then count one after the other. More than 1 if the node rests.
    public var ticksAtOnce = 1
    private let inPlace = InPlace()

    public init() {}

    mutating func send(_ message: CoordinationMessage, to peer: NodeID) {
        messages.append(Outgoing(.coordination(message), to: peer))
    }

    mutating func complete(_ number: UInt64, _ result: Completion.Result) {
        completions.append(Completion(number: number, result: result))
    }

    /// Removes everything. The arrays keep their capacity for the next batch.
    package mutating func removeAll() {
        writes.clear()
        images = []
        snapshot = nil
        renewsFolder = false
        savesAxes = false
        returnedTo.clear()
        messages.clear()
        decided.clear()
        directory = nil
        peers = nil
        completions.clear()
        slotAnswers.clear()
        keyAnswers.clear()
        journalAnswers.clear()
        plainAnswers.clear()
        blockedKeys.clear()
        resets.clear()
        events.clear()
        admissions.clear()
        lentAllowances.clear()
        clientMessages.clear()
        clientRules = nil
        sendsGoodbye = false
        clientAdmissions.clear()
        passedOn.clear()
        overloads.clear()
    }
}
