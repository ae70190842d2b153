import MillraceSimulator

/// A fault in an election.
enum ElectionFault: Sendable, Equatable {
    /// The process dies and does not come back.
    case crash(Int)
    /// The leader dies at that moment. If there is none, the next leader dies, if it is elected within 10 ms.
    case crashOfLeader
    /// Messages pass only within each group.
    case partition([[Int]])
    case heal
}

/// The network and the faults of one election.
struct ElectionConditions: Sendable {
    /// How long a message takes, one way, in nanoseconds.
    var delay: ClosedRange<Int64> = 500_000...1_500_000
    var lossPermille = 0
    /// How long a write takes to be durable; only Raft writes.
    var syncTime: ClosedRange<Int64> = 200_000...1_000_000
    var tick: Int64 = 10_000_000
    var faults: [(at: Int64, ElectionFault)] = []
    /// The end of the run.
    var limit: Int64 = 3_000_000_000
    /// Whether the run ends as soon as all living members agree on a leader, including the leader itself.
    var stopsWhenAgreed = false
}

/// The result of one election.
struct ElectionOutcome: Equatable, Sendable {
    /// The number of messages sent, including lost ones.
    var messages = 0
    /// The messages sent until the first member declared itself leader.
    var messagesUntilDeclared = 0
    /// The time when a member first declared itself leader.
    var declaredAt: Int64?
    /// The time when all living members first agreed on a leader, after the last fault.
    var agreedAt: Int64?
    /// The term of the first leader.
    var firstTerm: UInt64?
    /// Whether two living members believed at the same time that they led.
    var hadTwoLeaders = false
    /// The total time with two leaders.
    var twoLeadersFor: Int64 = 0
    /// Whether two leaders ever had the same term.
    var hadTwoInOneTerm = false
    /// The number of candidacies until there was a leader.
    var attempts = 0
    /// Whether no living member led at the end.
    var endsWithoutLeader = true
    /// The time when `crashOfLeader` killed the leader.
    var leaderDiedAt: Int64?
    /// The time when another member first led after that, and the number of messages in between.
    var succeededAt: Int64?
    var messagesOfSuccession = 0
    /// The difference between the terms of the dead leader and its successor. In Raft, it is at least 1.
    var termsOfSuccession: UInt64 = 0
}

/// One election in virtual time, with a network that delays and loses messages, crashes and partitions. The seed
/// decides everything.
struct ElectionRun<M: Member> {
    private enum Event {
        case tick(Int)
        case message(M.Message, from: Int, to: Int)
        case written(UInt64, Int)
        case fault(ElectionFault)
    }

    private let conditions: ElectionConditions
    private var members: [M]
    private var isAlive: [Bool]
    private var group: [Int]
    private var heap = EventHeap<Event>()
    private var draws: Draws
    private var time: Int64 = 0
    private var outcome = ElectionOutcome()
    private var reigns: [UInt64?]
    private var lastWrite: [Int64]
    private var faultsLeft: Int
    private var doubleSince: Int64?
    private var deadTerm: UInt64 = 0
    /// The leader that each member knew at its last event.
    private var leaders: [Int?]
    private var mayAgree = false

    init(members: [M], conditions: ElectionConditions, seed: UInt64) {
        self.members = members
        self.conditions = conditions
        draws = Draws(seed: seed)
        isAlive = Array(repeating: true, count: members.count)
        group = Array(repeating: 0, count: members.count)
        reigns = Array(repeating: nil, count: members.count)
        lastWrite = Array(repeating: 0, count: members.count)
        leaders = Array(repeating: nil, count: members.count)
        faultsLeft = conditions.faults.count
    }

    /// Runs the election to its end. Returns the result and the members in their last state.
    mutating func run() -> (outcome: ElectionOutcome, members: [M]) {
        for (at, fault) in conditions.faults { heap.push(.fault(fault), at: at) }
        for i in members.indices {
            act(i) { member, actions in member.start(&actions) }
            if M.usesTime { heap.push(.tick(i), at: draws.within(1...conditions.tick, .tick, i)) }
        }
        while let next = heap.firstTime, next <= conditions.limit {
            time = next
            handle(heap.pop())
            if outcome.agreedAt == nil, faultsLeft == 0, mayAgree, agrees {
                outcome.agreedAt = time
                if conditions.stopsWhenAgreed { break }
            }
        }
        closeDouble(at: conditions.limit)
        outcome.endsWithoutLeader = !members.indices.contains { isAlive[$0] && reigns[$0] != nil }
        if outcome.declaredAt == nil { outcome.messagesUntilDeclared = outcome.messages }
        return (outcome, members)
    }

    private mutating func handle(_ event: Event) {
        switch event {
        case .tick(let i):
            guard isAlive[i] else { return }
            heap.push(.tick(i), at: time + conditions.tick)
            act(i) { member, actions in member.tick(&actions) }
        case .message(let message, let from, let to):
            // A cut link loses the messages in flight.
            guard isAlive[to], group[from] == group[to] else { return }
            act(to) { member, actions in member.receive(message, from: from, &actions) }
        case .written(let number, let i):
            guard isAlive[i] else { return }
            act(i) { member, actions in member.written(number, &actions) }
        case .fault(let fault):
            faultsLeft -= 1
            mayAgree = true
            strike(fault)
        }
    }

    private mutating func strike(_ fault: ElectionFault) {
        switch fault {
        case .crash(let i): crash(i)
        case .crashOfLeader:
            // If an old leader is still there, take the one with the latest term.
            let leading = members.indices.filter { isAlive[$0] && reigns[$0] != nil }
            guard let leader = leading.max(by: { reigns[$0]! < reigns[$1]! }) else {
                faultsLeft += 1
                heap.push(.fault(fault), at: time + 10_000_000)
                return
            }
            outcome.leaderDiedAt = time
            deadTerm = reigns[leader]!
            crash(leader)
        case .partition(let groups):
            for (number, members) in groups.enumerated() { for i in members { group[i] = number } }
        case .heal:
            group = Array(repeating: 0, count: group.count)
        }
    }

    private mutating func crash(_ i: Int) {
        isAlive[i] = false
        note(i, reign: nil)
    }

    private mutating func act(_ i: Int, _ body: (inout M, inout Actions<M.Message>) -> Void) {
        var actions = Actions<M.Message>()
        body(&members[i], &actions)
        for number in actions.writes {
            // A disk performs one write at a time.
            let done = max(time, lastWrite[i]) + draws.within(conditions.syncTime, .sync, i)
            lastWrite[i] = done
            heap.push(.written(number, i), at: done)
        }
        for (to, message) in actions.sends { send(message, from: i, to: to) }
        let (reign, leader) = (members[i].reign, members[i].leader)
        if reigns[i] != reign { note(i, reign: reign) }
        if leaders[i] != leader {
            leaders[i] = leader
            mayAgree = true
        }
    }

    private mutating func send(_ message: M.Message, from: Int, to: Int) {
        outcome.messages += 1
        if outcome.leaderDiedAt != nil, outcome.succeededAt == nil { outcome.messagesOfSuccession += 1 }
        let link = from * members.count + to
        if draws.chance(permille: conditions.lossPermille, .loss, link) { return }
        let isFixed = conditions.delay.lowerBound == conditions.delay.upperBound
        let delay = isFixed ? conditions.delay.lowerBound : draws.within(conditions.delay, .delay, link)
        heap.push(.message(message, from: from, to: to), at: time + delay)
    }

    private mutating func note(_ i: Int, reign: UInt64?) {
        reigns[i] = reign
        var living: [UInt64] = []
        for reign in reigns where reign != nil { living.append(reign!) }
        if living.count > 1 {
            outcome.hadTwoLeaders = true
            if doubleSince == nil { doubleSince = time }
            if Set(living).count < living.count { outcome.hadTwoInOneTerm = true }
        } else {
            closeDouble(at: time)
        }
        guard let reign else { return }
        if outcome.declaredAt == nil {
            outcome.declaredAt = time
            outcome.messagesUntilDeclared = outcome.messages
            outcome.firstTerm = reign
            outcome.attempts = members.reduce(0) { $0 + $1.attempts }
        }
        if outcome.leaderDiedAt != nil, outcome.succeededAt == nil {
            outcome.succeededAt = time
            outcome.termsOfSuccession = reign - deadTerm
        }
    }

    private mutating func closeDouble(at end: Int64) {
        guard let since = doubleSince else { return }
        outcome.twoLeadersFor += end - since
        doubleSince = nil
    }

    /// Whether all living members, including the leader itself, agree on one living leader.
    private var agrees: Bool {
        mutating get {
            mayAgree = false
            guard let leader = members.indices.first(where: { isAlive[$0] && reigns[$0] != nil }) else { return false }
            return members.indices.allSatisfy { !isAlive[$0] || leaders[$0] == leader }
        }
    }
}
