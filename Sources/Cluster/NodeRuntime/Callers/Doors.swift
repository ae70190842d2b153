import MillraceAccounts
import MillraceHolders
import MillraceLimiterCore

/// A node's ``Door``s for the calls that its table cannot decide (design, "Overload").
///
/// The log and the owners have one each, so that a slow log holds up no call that does not need it. Weights count
/// permits.
struct Doors: ~Copyable {
    /// What may have to wait.
    enum Arrival {
        /// Neighbours of one list, under one rule.
        case calls([PendingRequest], sink: Int)
        /// An embedded client's.
        case operation(AccountOperation, client: UInt64, number: UInt64)
        case plain([PlainCommand], sink: Int, number: UInt64)

        /// The number of its calls.
        var count: Int {
            switch self {
            case .calls(let requests, _): requests.count
            case .operation: 1
            case .plain(let commands, _, _): commands.count
            }
        }
    }

    /// What the node must do with an arrival.
    enum Step {
        case enter(Arrival)
        /// Answer `overloaded`. The rule is named by its hash.
        case refuse(Arrival, rule: UInt64)
        /// Let `onIsolation` decide, since the arrival has waited in vain for a leader.
        case giveUp(Arrival)
    }

    /// What is behind each door.
    struct Backlogs {
        let log: Int
        let owners: Int
    }

    private var log: Door<Arrival>
    private var owners: Door<Arrival>
    /// In nanoseconds.
    private let timeout: Int64
    /// Until then, a timeout is due to a time without a leader.
    private var blamesOutageUntil: ClockTime = .distantPast

    /// The usual number of permits behind a door in a cluster of three. On one machine, half of it keeps the cluster
    /// busy. A quiet rule's call waits for about three windows of each node, since each step of its commit finds a node
    /// busy. So more nodes get smaller ones.
    static let window: Int = 768
    /// The number of permits that may wait at a door.
    static let capacity: Int = 32_768

    init(timeout: Int64, nodes: Int) {
        self.timeout = timeout
        // Nodes that are far apart have a longer timeout, and need more calls on their way.
        let window: Int = Doors.window * Int(min(8, max(1, timeout / 1_000_000_000))) * 3 / max(3, nodes)
        log = Door(window: window, capacity: Doors.capacity, timeout: timeout)
        owners = Door(window: window, capacity: Doors.capacity, timeout: timeout)
    }

    var areClear: Bool { log.isClear && owners.isClear }

    /// The number of permits that wait.
    var waitingCount: Int { log.waitingWeight + owners.waitingWeight }

    // MARK: Arriving

    /// Lets a whole list in if there is room for it at either door, as there nearly always is. Returns whether it has.
    mutating func admitAll(_ requests: [PendingRequest]) -> Bool {
        var (weight, toLog): (Int, Int) = (0, 0)
        for i in requests.indices { weight += requests[i].weight }
        guard areClear, weight <= min(log.room, owners.room) else { return false }
        // The first one stands for all. A mistake lasts only until the doors next follow their backlogs.
        if requests.first?.goesToLog == true { toLog = weight }
        log.enter(toLog)
        owners.enter(weight - toLog)
        return true
    }

    /// Takes a list that may have to wait. Returns the steps for the calls that do not.
    mutating func take(_ requests: [PendingRequest], sink: Int, now: ClockTime) -> [Step] {
        var (steps, entering, start): ([Step], [PendingRequest], Int) = ([], [], 0)
        while start < requests.count {
            var (end, weight): (Int, Int) = (start + 1, requests[start].weight)
            while end < requests.count, weight < log.turnWeight, requests[end].waitsLike(requests[start]) {
                weight += requests[end].weight
                end += 1
            }
            let run: [PendingRequest] = Array(requests[start..<end])
            let (arrival, rule): (Arrival, UInt64) = (.calls(run, sink: sink), run[0].bucket.ruleHash)
            let step: Step? =
                !run[0].mayBeShed
                ? .enter(arrival)
                : run[0].goesToLog
                    ? log.take(arrival, weight: weight, of: rule, now: now)
                    : owners.take(arrival, weight: weight, of: rule, now: now)
            if case .enter? = step { entering += run } else if let step { steps.append(step) }
            start = end
        }
        return entering.isEmpty ? steps : steps + [.enter(.calls(entering, sink: sink))]
    }

    /// Takes a client's operation. Returns nil if it waits.
    mutating func take(_ operation: AccountOperation, client: UInt64, number: UInt64, now: ClockTime) -> Step? {
        let arrival: Arrival = .operation(operation, client: client, number: number)
        guard let rule = operation.ruleOfTaking else { return .enter(arrival) }
        return log.take(arrival, weight: operation.records, of: rule, now: now)
    }

    /// Takes a list of plain commands. Returns nil if it waits.
    mutating func take(_ commands: [PlainCommand], sink: Int, number: UInt64, now: ClockTime) -> Step? {
        log.take(.plain(commands, sink: sink, number: number), weight: commands.count, of: 0, now: now)
    }

    // MARK: Leaving

    /// Returns the steps for what has waited, and may enter or must leave now.
    mutating func open(_ backlogs: Backlogs, hasLeader: Bool, now: ClockTime) -> [Step] {
        if !hasLeader { blamesOutageUntil = now + timeout }
        let leaving: [Door<Arrival>.Leaving] =
            log.open(backlog: backlogs.log, now: now) + owners.open(backlog: backlogs.owners, now: now)
        let blamesOutage: Bool = now < blamesOutageUntil
        return leaving.map { arrival, rule, fate in
            switch fate {
            case .enters: .enter(arrival)
            case .hasTimedOut where blamesOutage: .giveUp(arrival)
            case .hasTimedOut, .isRefused: .refuse(arrival, rule: rule)
            }
        }
    }

    /// Notes the backlogs after an event. Returns whether more could enter at once.
    mutating func follow(_ backlogs: Backlogs) -> Bool {
        log.follow(backlog: backlogs.log)
        owners.follow(backlog: backlogs.owners)
        return !log.isClear && log.room > 0 || !owners.isClear && owners.room > 0
    }
}

extension Door<Doors.Arrival> {
    /// Nil if the arrival waits.
    fileprivate mutating func take(_ arrival: Doors.Arrival, weight: Int, of rule: UInt64, now: ClockTime)
        -> Doors.Step?
    {
        if admit(weight, of: rule, now: now) { return .enter(arrival) }
        return wait(arrival, weight: weight, of: rule, now: now) ? nil : .refuse(arrival, rule: rule)
    }
}

extension PendingRequest {
    /// A long key counts for the memory that it takes.
    fileprivate var weight: Int {
        guard let joint else { return 1 + keyBytes.count / 512 }
        return max(1, joint.permits.reduce(0) { $0 + 1 + $1.key.count / 512 })
    }

    /// Whether both would wait in the same line.
    fileprivate func waitsLike(_ other: PendingRequest) -> Bool {
        bucket.ruleHash == other.bucket.ruleHash && mayBeShed == other.mayBeShed && goesToLog == other.goesToLog
    }
}

extension AccountOperation {
    /// The hash of its first rule if it asks for tokens; nil if it must always pass.
    fileprivate var ruleOfTaking: UInt64? {
        switch self {
        case .request(let request) where request.purpose == .take: rule
        case .call(let call): call.permits.first.flatMap { AccountOperation.request($0).ruleOfTaking }
        default: nil
        }
    }
}
