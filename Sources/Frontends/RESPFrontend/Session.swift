import MillraceAccessTokens
import MillraceBasics
import MillraceConnections
package import MillraceLimiterCore
package import MillraceSlots

/// The state of one client's connection. It consumes bytes, and produces replies and requests for the runtime.
///
/// It does no I/O: ``ConnectionHandler`` passes the input and sends the output. All commands of one read are decided
/// with one reading of the clock, taken after the bytes arrived.
package struct Session: ~Copyable {
    /// What the client says about itself.
    struct Identity {
        var name = ""
        var libraryName = ""
        var libraryVersion = ""
    }

    enum Clearance {
        /// It has yet to log in.
        case nothing
        /// Its token has the scope `decide` only with prefixes.
        case someRules
        case all
    }

    /// The number of this connection in its ``ConnectionMailbox``: the upper half of its request numbers.
    let number: UInt32
    /// The number that `CLIENT ID` shows. It is unique in this server.
    let clientID: Int
    let peer: String
    let options: RESPServer.Options
    let path: SharedAllowances
    let totals: SharedCounts
    let state: ServerState

    var parser = CommandParser()
    /// Replies that can be sent now.
    package var output = ReplyBuffer()
    /// Replies that cannot be sent yet.
    var replies: ReplyQueue
    /// Requests for the runtime. The connection submits and removes them.
    package var requests: [PendingRequest] = []
    /// The same for slots, with the numbers of their replies.
    package var slotRequests: [(reply: UInt32, request: SlotRequest)] = []
    var undecided = UndecidedRequests()
    /// With so many undecided requests, no more commands are consumed.
    var maximumUndecided: Int = .max
    /// The errors of undecided requests that the rule rejects, unless they are repeats or the key has more of its own.
    var excessTexts: [UInt32: String] = [:]
    /// Such a text for the request that is submitted next.
    var unknownPlanText: String?
    /// The plain commands that go to the log next, and those that are there.
    var gathered = PlainList()
    var sent = PlainList()
    /// Whether all replies join ``gathered``, because they belong to a transaction that the log executes in one step.
    var isInOneStep: Bool = false
    /// The `DEL` for which all further commands wait.
    var deletion: Deletion?
    /// A request that waits for earlier ones to its key. All further commands wait for it.
    var postponed: (bucket: RequestedBucket, key: [UInt8], cost: Int64, id: CallIdentity?, drift: DriftBound)?
    package var counts = LocalCounts()
    var identity = Identity()
    var database = Database.first
    /// The commands since `MULTI`; nil outside a transaction.
    var transaction: Transaction?
    /// The commands that `EXEC` has not yet executed, because the session is blocked.
    var unexecuted: ArraySlice<UInt8> = []
    var subscriptions = Subscriptions()
    /// Whether the client caches what it reads.
    var isTracking: Bool = false
    /// The keys that the last command or transaction has read for such a client.
    var trackedKeys: [[UInt8]] = []
    /// What the client may do, by the token that it has logged in with.
    var clearance: Clearance
    /// The token that the client has logged in with.
    var token: AccessToken?
    /// The state of the node's tokens when ``token`` was checked last.
    private var tokenGeneration: Int
    /// Whether to read no more commands, and to close the connection when all replies are sent.
    package private(set) var isEnding = false

    var limits = LimitCache()
    private(set) var directory: RuleDirectory?
    private var generation = -1
    /// The time for all requests of the current read. Set when the first one needs it.
    var burstClock: ClockTime?
    private let inPlace = InPlace()

    package init(
        number: UInt32, clientID: Int, peer: String, options: RESPServer.Options, path: SharedAllowances,
        totals: SharedCounts, state: ServerState = ServerState(.alone)
    ) {
        self.number = number
        self.clientID = clientID
        self.peer = peer
        self.options = options
        self.path = path
        self.totals = totals
        self.state = state
        replies = ReplyQueue(capacity: options.maximumWaiting)
        tokenGeneration = options.access.generation
        clearance = options.access.isOpen ? .all : .nothing
        if !isAuthenticated { parser.limits = .beforeAuthentication }
    }

    var isAuthenticated: Bool { clearance != .nothing }

    // MARK: Events

    /// Whether no more commands may be consumed for now.
    @inline(__always)
    package var isBlocked: Bool {
        isOutputFull || gathered.isFull || undecided.count >= maximumUndecided || deletion != nil
            || postponed != nil && isPostponedInConflict
    }

    private var isPostponedInConflict: Bool {
        guard let (bucket, key, cost, _, _) = postponed else { return false }
        return hasResets || key.withUnsafeBytes { undecided.conflict(with: bucket, key: $0, cost: cost) }
    }

    /// Whether there is no room for another reply.
    var isOutputFull: Bool { replies.isFull || output.count + replies.heldBytes >= options.maximumOutput }

    /// The memory of the replies that are not sent yet and of the commands of a transaction, in bytes.
    package var heldBytes: Int {
        output.count + replies.heldBytes + replies.waitingBytes + (transaction?.commands.count ?? 0)
            + unexecuted.endIndex + (deletion?.heldBytes ?? 0) + (postponed?.key.count ?? 0) + gathered.heldBytes
            + sent.heldBytes
    }

    /// Whether all commands are answered.
    package var isSettled: Bool {
        replies.isEmpty && requests.isEmpty && slotRequests.isEmpty && unexecuted.isEmpty && postponed == nil
    }

    /// Executes the commands at the beginning of `bytes`, until none is left or the session is blocked. Returns the
    /// number of bytes that were consumed. Pass the others again, with further input appended.
    package mutating func consume(_ bytes: UnsafeRawBufferPointer) -> Int {
        burstClock = nil
        // Read the generation first: if the rules change in between, they are only loaded once more.
        let current = path.generation
        if current != generation {
            generation = current
            directory = path.directory
        }
        checkToken()
        var taken = 0
        if !isBlocked, let (bucket, key, cost, id, drift) = postponed.take() {
            key.withUnsafeBytes { ask(bucket, key: $0, cost: cost, id: id, drift: drift) }
        }
        while !isBlocked {
            // A transaction has begun its reply, so it is completed even if the session is ending.
            if !unexecuted.isEmpty {
                continueTransaction()
                continue
            }
            if !trackedKeys.isEmpty {
                invalidate()
                continue
            }
            if isEnding { break }
            let rest = UnsafeRawBufferPointer(rebasing: bytes[taken...])
            switch parser.next(rest) {
            case .command(let length):
                if parser.argumentCount > 0 {
                    counts.add(.commands)
                    execute(UnsafeRawBufferPointer(rebasing: rest[..<length]))
                }
                taken += length
            case .incomplete: return taken
            case .failed(let error):
                if let length = parser.skip(rest, after: error) {
                    counts.add(.commands)
                    reject(
                        .badArguments,
                        "ERR a command can have \(parser.limits.arguments - 1) arguments and "
                            + "\(parser.limits.command) bytes at most: split it")
                    taken += length
                    continue
                }
                counts.add(.protocolErrors)
                reply { $0.error("ERR Protocol error: \(error)") }
                isEnding = true
            }
        }
        return isEnding ? bytes.count : taken
    }

    /// Handles a decision of the runtime. If the result is above 0, the request is admitted but must still wait: call
    /// ``due(_:)`` after that many nanoseconds.
    ///
    /// Decisions for requests that are already decided, or were never made, are ignored. A decision can add to
    /// ``requests``.
    package mutating func decided(_ number: UInt32, _ decision: Decision) -> Int64 {
        guard case .waiting(let awaited) = replies[number] else {
            if !decided(reset: number, decision) { counts.add(.strayDecisions) }
            return 0
        }
        undecided.remove(awaited)
        startDeletion()
        if !excessTexts.isEmpty, let text = excessTexts.removeValue(forKey: number), decision.outcome == .limited,
            decision.wait == .forever, !decision.isConflict
        {
            counts.add(.aboveBurst)
            replies[number] = encoded { $0.error(text) }
            return 0
        }
        guard !decision.isConflict else {
            counts.add(.badArguments)
            replies[number] = encoded {
                $0.error("ERR this ID was used for another call or cost; repeat that call, or use a new ID")
            }
            return 0
        }
        count(decision)
        if let cause = decision.cause {
            replies[number] = encoded { $0.error(cause.errorText) }
            return 0
        }
        guard awaited.form == .throttle else {
            replies[number] = windowReply(to: awaited, decision)
            return 0
        }
        guard decision.isAllowed, decision.dueIn > 0 else {
            replies[number] = .throttle(ThrottleReply(decision))
            return 0
        }
        replies[number] = .notDue(ThrottleReply(decision.atItsTurn))
        return decision.dueIn
    }

    /// Completes the reply to an admitted request whose turn has come.
    package mutating func due(_ number: UInt32) {
        guard case .notDue(let reply) = replies[number] else { return counts.add(.strayDecisions) }
        replies[number] = .throttle(reply)
    }

    /// Completes it with an error instead, because the node has given its turn up.
    mutating func giveUp(_ number: UInt32) {
        guard case .notDue = replies[number] else { return counts.add(.strayDecisions) }
        replies[number] = encoded { $0.error("CLUSTERDOWN this node is stopping; ask another node") }
    }

    /// Moves replies that are ready to ``output``.
    package mutating func writeReplies() { replies.drain(into: &output) }

    /// Ends the session with an error because other clients need the memory that it uses.
    package mutating func evict() {
        counts.add(.evictedConnections)
        isEnding = true
        // The error would have to wait behind the replies to earlier commands, and there may be no room for it.
        guard isSettled else { return }
        output.error(
            "ERR this node is short of memory for unfinished commands, and this connection used the most; send "
                + "smaller commands, and read the replies")
    }

    /// Executes no more commands. Earlier ones are still answered.
    package mutating func end() { isEnding = true }

    /// Logs the client out if its token was removed from the node's file, or has changed.
    mutating func checkToken() {
        let generation = options.access.generation
        guard generation != tokenGeneration else { return }
        tokenGeneration = generation
        guard let token, !options.access.isValid(token) else { return }
        logOut()
        // In these states, a client cannot log in again.
        if transaction != nil || !subscriptions.isEmpty { end() }
    }

    // MARK: Commands

    /// Executes the first of some commands that the session has stored or made itself, and returns its length. They
    /// must be within ``ParserLimits/standard``. The arguments of the current command are lost.
    mutating func execute(stored bytes: UnsafeRawBufferPointer) -> Int {
        let limits = parser.limits
        parser.limits = .standard
        let outcome = parser.next(bytes)
        parser.limits = limits
        guard case .command(let length) = outcome else { preconditionFailure("a stored command is \(outcome)") }
        execute(UnsafeRawBufferPointer(rebasing: bytes[..<length]))
        return length
    }

    /// Executes the command that the parser has just found in `bytes`, or adds it to the transaction.
    private mutating func execute(_ bytes: UnsafeRawBufferPointer) {
        guard let command = CommandName(parser.argument(0, in: bytes)) else {
            return rejectUnknownCommand(bytes)
        }
        let arity = command.arity
        guard arity >= 0 ? parser.argumentCount == arity : parser.argumentCount >= 0 &- arity else {
            return reject(.badArguments, wrongNumberText(command))
        }
        if clearance != .all, let denial = denial(of: command, bytes) {
            // A client may send other commands to find out whether it needs to log in.
            if command.isRequest || command.isScript { noteRejection(.accessToken, denial) }
            return reject(.notAuthenticated, denial)
        }
        if transaction != nil, !command.endsSession { return handleInTransaction(command, bytes) }
        if onlyListens, !(command.changesSubscriptions || command.endsSession || command == .ping) {
            return refuse(
                .badArguments,
                "ERR Can't execute '\(command.text)': this connection has subscribed; use another one, or HELLO 3 first"
            )
        }
        switch command {
        case .throttle: throttle(bytes)
        case .increx: increment(bytes)
        case .acquire: acquire(bytes)
        case .gcra: gcra(bytes)
        case .enter: enter(bytes)
        case .renew, .leave: slot(command, bytes)
        case _ where command.isPlain: plain(command, bytes)
        case .eval, .evalSHA: evaluate(command, bytes)
        default:
            let mark = output.count
            other(command, bytes)
            if output.count > mark { holdReply(from: mark) }
        }
    }

    /// The error for a command that the client may not send; nil if it may.
    @inline(never)
    private func denial(of command: CommandName, _ bytes: UnsafeRawBufferPointer) -> String? {
        guard let token else {
            if [.auth, .hello, .quit, .reset].contains(command) { return nil }
            let advice = command == .sentinel ? " Give your client the same password for Sentinels." : ""
            return "NOAUTH Authentication required." + advice
        }
        switch command {
        case .acquire, .enter:
            let rule: UnsafeRawBufferPointer = parser.argument(1, in: bytes)
            guard !token.decides.includes(bytes: rule) else { return nil }
            return "NOPERM " + token.refusal(lacking: .decide(prefix: Session.text(rule)))
        default: return command.keys == nil ? nil : Session.denial(ofKeysWithoutRule: token)
        }
    }

    private static func denial(ofKeysWithoutRule token: AccessToken) -> String {
        "NOPERM \(token.refusal(lacking: .decide)), which keys without a rule need: use MR.ACQUIRE"
    }

    /// Whether a script may count in keys that belong to no rule. Adds an error if not.
    mutating func allowsKeysWithoutRule() -> Bool {
        guard clearance != .all, let token else { return true }
        let denial: String = Session.denial(ofKeysWithoutRule: token)
        noteRejection(.accessToken, denial)
        refuse(.notAuthenticated, denial)
        return false
    }

    /// Adds a reply, behind those that are still waiting.
    mutating func reply(_ write: (inout ReplyBuffer) -> Void) {
        let mark = output.count
        write(&output)
        holdReply(from: mark)
    }

    /// Takes the last reply out of the output, if earlier ones are still waiting.
    private mutating func holdReply(from mark: Int) {
        if isInOneStep { return gather(.bytes(output.cut(from: mark))) }
        if !replies.isEmpty { replies.append(.bytes(output.cut(from: mark))) }
    }

    /// A reply for a place in the queue, in the connection's version of the protocol unless another is given.
    mutating func encoded(in version: ProtocolVersion? = nil, _ write: (inout ReplyBuffer) -> Void) -> ReplyQueue.Reply
    {
        let (mark, current): (Int, ProtocolVersion) = (output.count, output.version)
        output.version = version ?? current
        write(&output)
        output.version = current
        return .bytes(output.cut(from: mark))
    }

    mutating func refuse(_ counter: RESPCounter, _ text: String) {
        counts.add(counter)
        if let reason = counter.reasonOfRejection { noteRejection(reason, text) }
        reply { $0.error(text) }
    }

    func noteRejection(_ reason: RejectedCalls.Reason, _ error: String) {
        options.rejectedCalls.add(reason, at: .resp, .init(error: error, token: token?.name, address: peer))
    }

    /// Refuses a command that could not even be started. A transaction with such a command executes nothing.
    mutating func reject(_ counter: RESPCounter, _ text: String) {
        transaction?.abort()
        refuse(counter, text)
    }

    func wrongNumberText(_ command: CommandName) -> String {
        command == .throttle
            ? "ERR Usage: cl.throttle <key> <max_burst> <count per period> <period> [<quantity>]"
            : "ERR wrong number of arguments for '\(command.text)' command"
    }

    /// The beginning of what a client sent, for error messages.
    static func text(_ bytes: UnsafeRawBufferPointer) -> String { String(decoding: bytes.prefix(128), as: UTF8.self) }
}
