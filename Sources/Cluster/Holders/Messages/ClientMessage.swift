public import MillraceBasics
public import MillraceLimiterCore
public import MillraceOperations
public import MillraceSlots

/// The number that a node gives to the connection of an embedded client. A new connection has a new number.
public struct ClientID: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable, CustomStringConvertible {
    public let rawValue: UInt64

    public init(rawValue: UInt64) { self.rawValue = rawValue }

    public init(_ value: UInt64) { rawValue = value }

    public static func < (a: ClientID, b: ClientID) -> Bool { a.rawValue < b.rawValue }

    public var description: String { String(rawValue) }
}

/// The rules in force, with what a client must know to hash keys and to compute with limits. If there are many rules,
/// this is one part of them.
public struct ClientRules: Hashable, Sendable {
    /// The values that never change during the life of a cluster.
    public struct Cluster: Hashable, Sendable {
        /// The random number of the cluster: a client never mixes the spans of two clusters.
        public var id: UInt64
        public var secretHigh: UInt64
        public var secretLow: UInt64
        /// `rho`, in parts per billion.
        public var rho: Int64

        public init(id: UInt64, secretHigh: UInt64, secretLow: UInt64, rho: Int64) {
            self.id = id
            self.secretHigh = secretHigh
            self.secretLow = secretLow
            self.rho = rho
        }
    }

    /// The node's process, to which the client's requests go.
    public var node: NodeProcessID
    public var cluster: Cluster
    /// The newest log entry that the rules reflect. Rules with a higher version replace those with a lower one.
    public var version: UInt64
    /// The number of this part, from 0, and the number of parts.
    public var part: UInt16
    public var parts: UInt16
    public var rules: [VersionedRule]

    public init(
        node: NodeProcessID, cluster: Cluster, version: UInt64,
        part: UInt16, parts: UInt16, rules: [VersionedRule]
    ) {
        self.node = node
        self.cluster = cluster
        self.version = version
        self.part = part
        self.parts = parts
        self.rules = rules
    }

    /// A part is full when it has this many bytes of rules.
    package static let bytesPerPart = 256 << 10
    /// The maximum number of rules in one part. Rules are usually small, even with overrides.
    package static let maximumRulesPerPart = 512
}

/// The answer to a client's operation on an account.
public struct NumberedAnswer: Hashable, Sendable {
    public var number: UInt64
    public var answer: AccountAnswer

    public init(number: UInt64, answer: AccountAnswer) { (self.number, self.answer) = (number, answer) }
}

/// A message between an embedded client and its node.
public enum ClientMessage: Hashable, Sendable {
    /// From the node: when a client has connected, and when rules change.
    case rules(ClientRules)
    /// From the client; its items are named.
    case report(Report)
    /// From the node.
    case answer(Answer)
    /// From the node: verdicts that became known between two reports, sent at once and again with the next answer.
    case verdicts(conversation: UInt64, VerdictBatch)
    /// From the client. The answer has the same number.
    case slotRequest(number: UInt64, SlotRequest)
    /// From the node.
    case slotAnswer(number: UInt64, SlotAnswer)
    /// From the node: another caller is waiting for a slot of this key. The client should give this one back once it is
    /// idle.
    case slotWanted(SlotID)
    /// From the node: record the keys whose sample number is at most `sampled`. Nil stops the recording.
    case record(sampled: UInt32?)
    /// From the client: a ``RecordedBatch``, for the active recording.
    case recorded([UInt8])
    /// From the client, for the node's metrics.
    case figures(ClientFigures)
    /// From the client. They have consecutive numbers, which grow from message to message.
    case accountOperations(first: UInt64, [AccountOperation])
    /// From the node.
    case accountAnswers([NumberedAnswer])
    /// From the client. The answer has the same number.
    case keyRequest(number: UInt64, KeyRequest)
    /// From the node.
    case keyAnswer(number: UInt64, KeyAnswer)
    /// From the node: these keys of a rule without accounts were blocked, so their allowances are void.
    case keyBlocked(KeyRequest)
    /// From the client. The reply has the same number.
    case call(number: UInt64, NamedCall)
    /// From the node.
    case callReply(number: UInt64, CallReply)
    /// From the node, before a decision that has a turn: what the log must hear if the client gives that up. The name
    /// is the number of a call, or that of a verdict's admission.
    case turn(name: UInt64, GivenUpTurn)
    /// From the client: nobody will repeat or undo the calls with these automatic ids.
    case release([IdempotencyKey])
    /// From the node: it is about to stop, and the client should go to another node.
    case goodbye
}

extension ClientMessage {
    /// The messages for a client's operations. Their keys can be long.
    static func split(_ operations: [AccountOperation], first: UInt64) -> [ClientMessage] {
        var messages: [ClientMessage] = []
        var (start, number, records, bytes): (Int, UInt64, Int, Int) = (0, first, 0, 0)
        for (i, operation) in operations.enumerated() {
            (records, bytes) = (records + operation.records, bytes + operation.keyBytes)
            let isFull: Bool =
                records > AccountOperation.maximumPerBatch - JointCall.maximumPermits || bytes > 128 << 10
            guard i + 1 == operations.count || isFull else { continue }
            messages.append(.accountOperations(first: number, Array(operations[start...i])))
            (start, number, records, bytes) = (i + 1, number + UInt64(records), 0, 0)
        }
        return messages
    }

    /// Throws if no correct client could have sent this to a node.
    public func validateFromClient() throws(InvalidValue) {
        if case .slotRequest(_, let request) = self { return try request.validate() }
        if case .recorded = self { return }
        if case .figures = self { return }
        if case .keyRequest = self { return }
        if case .call = self { return }
        if case .release = self { return }
        if case .accountOperations(let first, let operations) = self {
            guard first <= .max / 2, operations.allSatisfy(\.isOfClient) else {
                throw InvalidValue("an operation on an account that only nodes may make")
            }
            return
        }
        guard case .report(let report) = self else {
            throw InvalidValue("a client sent a message that only nodes may send")
        }
        for item in report.items {
            guard let name = item.name else {
                throw InvalidValue("a bucket without its rule and key, in a client's report")
            }
            guard (1...Rule.maximumKeyBytes).contains(name.key.count) else {
                throw InvalidValue("a key of \(name.key.count) bytes")
            }
            guard name.rule.count <= Rule.maximumNameLength else {
                throw InvalidValue("a rule's name of \(name.rule.count) bytes")
            }
            if !item.predecessors.isEmpty { throw InvalidValue("a client's bucket with predecessors") }
            if item.weight > Report.maximumClientWeight { throw InvalidValue("a client of weight \(item.weight)") }
            if item.waiting.contains(where: { $0.purpose == .giveBack || $0.purpose == .reset }) {
                throw InvalidValue("a client that gives back without a reservation")
            }
            if item.waiting.contains(where: { $0.closed != 0 }) {
                throw InvalidValue("a client's request with a closed part")
            }
            try item.terms.validate()
            if item.waiting.contains(where: { $0.time % item.terms.emissionInterval != 0 }) {
                throw InvalidValue("a request for a part of a token")
            }
        }
        try report.validate()
        // A node decides them one by one, so a few bytes must not stand for millions.
        if report.requestCount > Report.maximumClientRequests {
            throw InvalidValue("\(report.requestCount) requests in a client's report")
        }
    }

    /// Throws if no correct node could have sent this to a client.
    public func validateFromNode() throws(InvalidValue) {
        switch self {
        case .rules(let rules):
            guard rules.parts > 0, rules.part < rules.parts else {
                throw InvalidValue("part \(rules.part) of \(rules.parts)")
            }
            guard (0...100_000_000).contains(rules.cluster.rho) else {
                throw InvalidValue("a drift of \(rules.cluster.rho) ppb")
            }
        case .answer(let answer): try answer.validate()
        case .verdicts(_, let batch): try batch.validate()
        case .slotAnswer(_, .granted(_, _, let lease, _)):
            guard lease <= Rule.maximumDelay + Concurrency.leases.upperBound else {
                throw InvalidValue("a lease of \(lease) ns")
            }
        case .slotAnswer, .slotWanted, .record, .goodbye, .accountAnswers, .keyAnswer, .keyBlocked, .callReply, .turn:
            break
        case .report, .slotRequest, .recorded, .figures, .accountOperations, .keyRequest, .call, .release:
            throw InvalidValue("a node must not send a client's messages")
        }
    }
}
