import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceSlots
import Raft

/// The changes and reads that operators have asked this process for, until each has its ``Completion``.
struct PendingChanges: ~Copyable {
    /// Batches of covers and changes are both numbered. The batches count from 1.
    private var nextNumber: UInt64 = 1 << 62
    /// The changes that are not applied yet, with the tick at which this process stops waiting for each.
    private var open: [(number: UInt64, deadline: UInt64)] = []
    /// Those whose ``Announcements`` are on their way, by the numbers of the announcements.
    private var announced: [UInt64: (command: Command, term: Term)] = [:]
    /// Changes that were applied, with the time at which their callers may hear of it.
    private var confirmations: [(number: UInt64, index: LogIndex, due: ClockTime)] = []
    /// The numbers of the reads that are under way.
    private var reads: [ReadID: UInt64] = [:]

    static let starting: Completion.Result = .notProposed(
        "the cluster is starting: a majority of the nodes must be up; try again")
    private static let noLeader: Completion.Result = .notProposed(
        "no leader is known: a majority of the nodes must be up; try again")
    /// How long a change waits for its commit, in ticks.
    private let timeout: UInt64

    init(timeout: UInt64) { self.timeout = timeout }

    // MARK: Beginning

    /// Proposes a change of rules or members, and returns its number.
    mutating func propose(
        to replica: inout Replica, into outputs: inout Outputs, _ command: (RequestID) -> Command
    ) -> UInt64 {
        let command: Command = command(replica.request(nextNumber))
        guard !replica.state.awaitsSwitch else { return completeAtOnce(PendingChanges.starting, into: &outputs) }
        let number: UInt64 = begin(at: replica.ticks)
        completeIfRefused(number, announce(command, to: &replica), into: &outputs)
        return number
    }

    /// Numbers a change that is on its way to the log, and waits for it.
    mutating func begin(at tick: UInt64) -> UInt64 {
        let number: UInt64 = takeNumber()
        open.append((number, tick + timeout))
        return number
    }

    /// Numbers a change that never reaches the log, and completes it.
    mutating func completeAtOnce(_ result: Completion.Result, into outputs: inout Outputs) -> UInt64 {
        let number: UInt64 = takeNumber()
        outputs.complete(number, result)
        return number
    }

    /// Begins a read, and returns its number.
    mutating func read(from replica: inout Replica, into outputs: inout Outputs) -> UInt64 {
        guard !replica.state.awaitsSwitch else { return completeAtOnce(PendingChanges.starting, into: &outputs) }
        switch replica.read() {
        case .waiting(let id):
            let number: UInt64 = takeNumber()
            reads[id] = number
            return number
        case .refused(.noLeader), .refused(.notAllowed): return completeAtOnce(PendingChanges.noLeader, into: &outputs)
        case .refused(.tooManyReads):
            return completeAtOnce(.notProposed("too many reads are in progress: try again in a moment"), into: &outputs)
        }
    }

    // MARK: Ending

    /// Handles an applied entry of this process, which may be a change or an announcement.
    mutating func applied(
        _ number: UInt64, refusal: String?, at index: LogIndex, in replica: inout Replica, drift: DriftBound,
        into outputs: inout Outputs, now: ClockTime
    ) {
        proposeAnnounced(by: number, to: &replica, into: &outputs)
        guard end(number) else { return }
        if let refusal { return outputs.complete(number, .refused(refusal)) }
        // The change may allow fewer slots, and a node that has not heard of it yet may still hand out its spares. So
        // while slots are taken, the answer waits until all spares have expired.
        guard replica.state.slots.count > 0 else { return outputs.complete(number, .applied(index)) }
        confirmations.append((number, index, due: now + drift.longest(SlotCache.time)))
    }

    /// Completes a change, unless it has timed out.
    mutating func complete(_ number: UInt64, _ result: Completion.Result, into outputs: inout Outputs) {
        if end(number) { outputs.complete(number, result) }
    }

    /// Completes the reads that Raft has confirmed or given up.
    mutating func completeReads(of ready: Ready, applied: LogIndex, into outputs: inout Outputs) {
        for read in ready.reads { outputs.complete(reads.removeValue(forKey: read)!, .applied(applied)) }
        for read in ready.expiredReads {
            outputs.complete(
                reads.removeValue(forKey: read)!, .notProposed("no leader has answered in time: try again"))
        }
    }

    /// Completes the changes that have timed out, and those that have waited long enough for their confirmation.
    mutating func tick(_ tick: UInt64, into outputs: inout Outputs, now: ClockTime) {
        for change in open where change.deadline <= tick { outputs.complete(change.number, .unknown) }
        open.removeAll { $0.deadline <= tick }
        for change in confirmations where change.due <= now { outputs.complete(change.number, .applied(change.index)) }
        confirmations.removeAll { $0.due <= now }
    }

    // MARK: Helpers

    private mutating func takeNumber() -> UInt64 {
        defer { nextNumber += 1 }
        return nextNumber
    }

    /// Stops waiting for a change. Returns whether it was open.
    private mutating func end(_ number: UInt64) -> Bool {
        guard let at = open.firstIndex(where: { $0.number == number }) else { return false }
        open.remove(at: at)
        return true
    }

    /// Proposes a change, or its announcement if it needs one.
    private mutating func announce(_ command: Command, to replica: inout Replica) -> ProposalOutcome {
        guard case .rules(_, let request, _, _) = command, replica.raft.role != .leader else {
            return replica.propose(command)
        }
        announced = announced.filter { own in open.contains { $0.number | Announcements.bit == own.key } }
        guard announced.count < Announcements.maximumCount else { return .refused(.tooManyUncommittedBytes) }
        let id = RequestID(incarnation: request.incarnation, number: request.number | Announcements.bit)
        announced[id.number] = (command, replica.raft.term)
        return replica.propose(.rules([], id))
    }

    /// Sends the change that an applied entry has announced, if there is one.
    private mutating func proposeAnnounced(
        by announcement: UInt64, to replica: inout Replica, into outputs: inout Outputs
    ) {
        let number: UInt64 = announcement & ~Announcements.bit
        guard let (command, term) = announced.removeValue(forKey: announcement),
            open.contains(where: { $0.number == number })
        else { return }
        let outcome: ProposalOutcome =
            term == replica.raft.term ? replica.propose(command) : announce(command, to: &replica)
        completeIfRefused(number, outcome, into: &outputs)
    }

    private mutating func completeIfRefused(_ number: UInt64, _ outcome: ProposalOutcome, into outputs: inout Outputs) {
        guard case .refused(let refusal) = outcome else { return }
        let result: Completion.Result =
            switch refusal {
            case .noLeader: PendingChanges.noLeader
            case .transferringLeadership:
                .notProposed("the leader is handing over to another node: try again in a moment")
            case .tooManyUncommittedBytes: .notProposed("too many changes are in progress: try again in a moment")
            case .tooLarge: .refused("the change is larger than a log entry may be: apply it in parts")
            }
        complete(number, result, into: &outputs)
    }
}
