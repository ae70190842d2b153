import MillraceAccounts
package import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
package import MillraceNodeRuntime
import MillraceOwners
import Raft
import WriteAheadLog

/// A whole cluster of ``NodeRuntime`` values in virtual time, on one thread. The same seed always gives the same run.
///
/// Nodes are numbered from 0; node `i` has the identity `i + 1`. Times are true time in nanoseconds since the start. A
/// node reads only its own clock, which starts at any time and has its own rate.
package final class SimulatedCluster {
    enum Event {
        case tick(node: Int, incarnation: UInt64)
        // `Delivery` is a class, because events are moved more often than they are read.
        case message(Delivery)
        case written(UInt64, node: Int, incarnation: UInt64)
        indirect case encoded(StateImage, node: Int, incarnation: UInt64)
        indirect case saved(Snapshot, node: Int, incarnation: UInt64)
        indirect case release([Outgoing], node: Int, incarnation: UInt64)
        /// The node has asked to go on with its work.
        case moreWork(node: Int, incarnation: UInt64)
        case action((SimulatedCluster) -> Void)
    }

    /// A message on its way.
    final class Delivery {
        let message: PeerMessage
        let from: NodeID
        let to: Int

        init(_ message: PeerMessage, from: NodeID, to: Int) {
            self.message = message
            self.from = from
            self.to = to
        }
    }

    /// An event that a fault can wait for.
    enum Occasion {
        /// A node has been elected.
        case elected
        /// A node's vote for another one is on its way to the disk.
        case voting
        /// A leader commits something.
        case committing
    }

    // Everything runs on one thread, and no property is read while it changes. So the properties that every event
    // touches need no dynamic exclusivity checks.
    package let options: Options
    package let parameters: ClusterParameters
    let timing: NodeConfiguration.Timing
    package let seed: UInt64
    /// Whether nodes are busy for a ``WorkTime`` after each event.
    private let isWorkTimed: Bool
    @exclusivity(unchecked) package private(set) var time: Int64 = 0
    @exclusivity(unchecked) package private(set) var nodes: [SimulatedNode] = []
    @exclusivity(unchecked) var books = Books()
    /// Errors that no invariant looks for: a request settled twice, an admission that no owner made, a refused message.
    @exclusivity(unchecked) package internal(set) var failures: [String] = []
    @exclusivity(unchecked) package internal(set) var decisions: [UInt64: Decision] = [:]
    package private(set) var completions: [UInt64: Completion.Result] = [:]
    package private(set) var events: [(time: Int64, node: Int, event: NodeEvent)] = []
    /// Whether nodes may refuse messages, because a clock has jumped unnoticed. The promise does not cover that.
    package var toleratesRefusals = false
    /// Sees each message that a node sends to another one: the cluster, the message, the sender and the receiver.
    @exclusivity(unchecked)
    package var eavesdropper: ((SimulatedCluster, PeerMessage, Int, Int) -> Void)?
    /// Whether to keep the decision of each request in ``decisions``.
    @exclusivity(unchecked) package var keepsDecisions = false
    @exclusivity(unchecked) package var draws: Draws
    @exclusivity(unchecked) package var trace: Trace
    @exclusivity(unchecked) var decisionTimes = DecisionTimes()
    /// Whether a process has started since the wall clocks of a majority jumped.
    var hasStartedSinceJump: Bool = false
    var bookedTurns: [AdmissionID: BookedTurn] = [:]
    @exclusivity(unchecked) var plainCallers = PlainCallers()
    /// The requests so far, if the options keep them.
    @exclusivity(unchecked) package internal(set) var seen: [SeenRequest] = []
    /// Disks that were replaced by empty ones, by their numbers.
    package internal(set) var lostDisks: [UInt64: SimulatedDisk] = [:]
    /// The last log index of each disk that was replaced by an older copy, by disk number.
    var overwrittenLogs: [UInt64: LogIndex] = [:]
    /// The newest log entry whose rules are in the trace.
    var tracedRules: LogIndex = 0
    /// The invariants to check. They see every event.
    package var invariants: [Invariant] = [] {
        didSet {
            ofActions = invariants.filter(\.wantsActions)
            ofMessages = invariants.filter(\.wantsMessages)
            ofAdmissions = invariants.filter(\.wantsAdmissions)
        }
    }
    @exclusivity(unchecked) private(set) var ofActions: [Invariant] = []
    @exclusivity(unchecked) private(set) var ofMessages: [Invariant] = []
    @exclusivity(unchecked) private(set) var ofAdmissions: [Invariant] = []
    /// Embedded clients, in the order in which they were added.
    @exclusivity(unchecked) package internal(set) var clients: [SimulatedClient] = []
    var nextConnection: UInt64 = 1
    @exclusivity(unchecked) package var marks = Marks()
    @exclusivity(unchecked)
    private(set) var awaited: [(occasion: Occasion, until: Int64, action: (SimulatedCluster, Int) -> Void)] = []
    @exclusivity(unchecked) package var network: Network
    @exclusivity(unchecked) private var heap = EventHeap<Event>()
    /// Requests that wait for their decision, by number.
    @exclusivity(unchecked) var asked: [UInt64: Asked] = [:]
    /// Permits that wait for their decision, by number.
    @exclusivity(unchecked) var gatherers: [UInt64: Gatherer] = [:]
    /// Charges whose answers are on their way, and requests that give back.
    @exclusivity(unchecked) var charges: [UInt64: Charge] = [:]
    /// Whether the run was stopped because its events would never end.
    @exclusivity(unchecked) private var isRunaway = false
    /// How many events have happened at this very moment.
    @exclusivity(unchecked) private var eventsNow = 0
    @exclusivity(unchecked) var nextNumber: UInt64 = 1
    /// Callers that take slots.
    @exclusivity(unchecked) package internal(set) var slotCallers = SlotCallers()
    /// Callers of keys with quotas.
    @exclusivity(unchecked) var quotaCallers = QuotaCallers()
    var journalDriver: JournalDriver?
    /// If it is set, it gets all answers of the nodes.
    @exclusivity(unchecked) package var scriptAnswers: ScriptAnswers?
    var nextIncarnation: UInt64 = 1
    var loads = 0
    /// How many tenures of each range have begun.
    var takeovers = [Int](repeating: 0, count: RangeID.count)
    /// When members were last asked to leave.
    var lastRemoval = -Int64.max / 2
    let genesis: Genesis

    /// A cluster whose nodes all start at time 0. The first leader proposes `options.rules`.
    package init(seed: UInt64, options: Options = Options()) {
        if options.checksStates { checkAccountsAlways() }
        self.seed = seed
        self.options = options
        parameters = options.parameters
        isWorkTimed = options.conditions.flood != nil
        timing = NodeConfiguration.Timing(percent: options.conditions.timingPercent)
        network = Network(nodes: options.nodes, options.conditions)
        draws = Draws(seed: seed)
        trace = Trace(keeps: options.keepsTrace, keepsOutline: options.keepsRequests)
        genesis = Genesis(
            secretHigh: draws.next(.secrets), secretLow: draws.next(.secrets), cluster: draws.next(.secrets),
            parameters: parameters)
        let maximumDrift = options.conditions.drift
        for i in 0..<options.nodes {
            // Clocks with the maximum drift find more bugs.
            let isAtEnd = draws.chance(permille: 600, .clock, i)
            let isFast = draws.chance(permille: 500, .clock, i)
            let drift =
                isAtEnd
                ? (isFast ? maximumDrift : -maximumDrift) : draws.within(-maximumDrift...maximumDrift, .clock, i)
            let clock = SimulatedClock(start: draws.within(0...1_000_000_000_000_000, .clock, i), drift: drift)
            let wall = options.conditions.wallStart + draws.within(0...options.conditions.wallSkew, .outages, i)
            let disk = SimulatedDisk(inFiles: options.conditions.logsInFiles)
            nodes.append(SimulatedNode(index: i, clock: clock, wall: wall, disk: disk))
        }
        for i in 0..<options.nodes { start(i) }
    }

    /// When the last message that was sent arrives.
    var lastArrival: Int64 = 0

    // MARK: Running

    package func run(for duration: Int64) { run(until: time + duration) }

    package func run(until end: Int64) {
        while !isRunaway, let next = heap.firstTime, next <= end {
            eventsNow = next == time ? eventsNow + 1 : 0
            if eventsNow == options.maximumEvents {
                isRunaway = true
                failures.append("time stands still: an event causes the next one at the same moment, for ever")
            }
            time = next
            handle(heap.pop())
        }
        time = end
    }

    /// Runs until `condition` holds, for at most `limit` nanoseconds. Checks every 10 ms. Returns whether it held.
    package func run(atMost limit: Int64, until condition: (SimulatedCluster) -> Bool) -> Bool {
        let end = time + limit
        while time < end {
            if condition(self) { return true }
            run(for: 10_000_000)
        }
        return condition(self)
    }

    /// Runs `action` after `delay` nanoseconds.
    package func after(_ delay: Int64, _ action: @escaping (SimulatedCluster) -> Void) {
        push(.action(action), at: time + delay)
    }

    /// Runs `action` right after the next `occasion`, with the node concerned. Gives up after half a second.
    func atNext(_ occasion: Occasion, _ action: @escaping (SimulatedCluster, Int) -> Void) {
        awaited.removeAll { $0.until < time }
        awaited.append((occasion, time + 500_000_000, action))
    }

    func happened(_ occasion: Occasion, to node: Int) {
        guard let at = awaited.firstIndex(where: { $0.occasion == occasion && $0.until >= time }) else { return }
        let action = awaited.remove(at: at).action
        after(0) { action($0, node) }
    }

    func push(_ event: Event, at time: Int64) {
        heap.push(event, at: time)
        if heap.count > options.maximumEvents, !isRunaway {
            isRunaway = true
            failures.append("\(heap.count) events are under way: each message is answered by more than one, for ever")
        }
    }

    func forgetAwaited() { awaited = [] }

    private func handle(_ event: Event) {
        switch event {
        case .tick(let i, let incarnation):
            guard let process = nodes[i].process, process.incarnation == incarnation else { return }
            guard !isPaused(i, event) else { return }
            // Nodes do not tick at the same time.
            push(
                .tick(node: i, incarnation: incarnation),
                at: time + timing.tick + draws.within(-200_000...200_000, .tick, i))
            tick(i, process)
        case .message(let delivery):
            let (message, from, i) = (delivery.message, delivery.from, delivery.to)
            guard nodes[i].process != nil, !isPaused(i, event), !isCut(Int(from.rawValue) - 1, i, message) else {
                return
            }
            act(i) { runtime, now in
                do throws(PeerViolation) { try runtime.receive(message, from: from, now: now) } catch {
                    if self.toleratesRefusals { return }
                    self.failures.append("node \(i + 1) refused a message of node \(from): \(error)")
                }
            }
            if case .coordination(.answer(let answer)) = message {
                for invariant in ofMessages { invariant.heard(answer, by: i, self) }
            }
        case .written(let number, let i, let incarnation):
            guard let process = nodes[i].process, process.incarnation == incarnation, !isPaused(i, event) else {
                return
            }
            guard nodes[i].disk.complete(number) else { return diskRefused(i) }
            act(i) { runtime, now in runtime.written(number, now: now) }
        case .encoded(let image, let i, let incarnation):
            guard let process = nodes[i].process, process.incarnation == incarnation, !isPaused(i, event) else {
                return
            }
            act(i) { runtime, _ in runtime.encoded(EncodedImage(image)) }
        case .saved(let snapshot, let i, let incarnation):
            guard let process = nodes[i].process, process.incarnation == incarnation else { return }
            guard nodes[i].disk.save(snapshot) else { return diskRefused(i) }
        case .release(let messages, let i, let incarnation):
            guard let process = nodes[i].process, process.incarnation == incarnation, !isPaused(i, event) else {
                return
            }
            for next in messages { send(next.message, from: i, to: Int(next.to.rawValue) - 1) }
        case .moreWork(let i, let incarnation):
            guard let process = nodes[i].process, process.incarnation == incarnation, !isPaused(i, event) else {
                return
            }
            process.hasMoreWork = false
            act(i) { _, _ in }
        case .action(let action):
            action(self)
        }
    }

    /// A tick has passed. As in a server, a resting process counts several at once, and forgets those that are left
    /// when its rest ends.
    private func tick(_ i: Int, _ process: SimulatedNode.Process) {
        process.passedTicks += 1
        guard process.passedTicks >= process.outputs.ticksAtOnce else { return }
        repeat {
            act(i) { runtime, now in
                runtime.setWallClock(nodes[i].wallOffset + time, now: now)
                runtime.tick(now: now)
            }
            process.passedTicks -= 1
        } while process.passedTicks > 0 && process.isResting
        process.passedTicks = 0
    }

    /// Whether the process is paused. Then the event is postponed.
    private func isPaused(_ i: Int, _ event: Event) -> Bool {
        guard nodes[i].pausedUntil > time else { return false }
        push(event, at: nodes[i].pausedUntil)
        return true
    }

    /// Gives an event to a node and carries out the outputs.
    @discardableResult
    package func act<Result>(
        _ i: Int, _ body: (inout NodeRuntime<TableStore>, ClockTime) -> Result
    ) -> Result {
        let process = nodes[i].process!
        let now = nodes[i].clock(at: time)
        let result = body(&process.runtime, now)
        precondition(!process.isCarryingOut, "an event of node \(i + 1) within another one of its events")
        process.isCarryingOut = true
        let early = process.runtime.hasMuchToApply ? process.runtime.takeWorkOfLog() : nil
        bookSpending(of: process.store) { process.runtime.finish(now: now, into: &process.outputs) }
        if let early {
            process.outputs.writes.insert(contentsOf: early.writes, at: 0)
            process.outputs.messages.insert(contentsOf: early.messages, at: 0)
        }
        if isWorkTimed { nodes[i].pausedUntil = max(time, nodes[i].pausedUntil) + WorkTime.of(process.outputs) }
        if process.outputs.hasMoreWork, !process.hasMoreWork {
            process.hasMoreWork = true
            push(.moreWork(node: i, incarnation: process.incarnation), at: time)
        }
        carryOut(of: i, process)
        process.isCarryingOut = false
        let vitals = process.runtime.vitals
        if vitals != process.vitals {
            if !awaited.isEmpty, vitals.role == .leader, vitals.commitIndex > process.vitals.commitIndex {
                happened(.committing, to: i)
            }
            process.vitals = vitals
            for invariant in ofActions { invariant.acted(i, self) }
        }
        return result
    }

    private func enqueue(_ write: Write, of i: Int, _ process: SimulatedNode.Process) {
        let duration = draws.within(options.timeToSync, .sync, i) + nodes[i].extraSync
        if !awaited.isEmpty, let state = write.hardState, let vote = state.vote, vote.rawValue != UInt32(i + 1),
            state.term > nodes[i].disk.durable.hardState.term || nodes[i].disk.durable.hardState.vote == nil
        {
            happened(.voting, to: i)
        }
        let done = nodes[i].disk.enqueue(write, at: time, taking: duration)
        push(.written(write.number, node: i, incarnation: process.incarnation), at: done)
    }

    /// Enters an owner's admission into the books and shows it to the invariants.
    private func record(_ admission: Owner.Admission, of i: Int, _ process: SimulatedNode.Process) {
        guard !quotaCallers.buckets.contains(admission.id) else { return }
        // If a request waits for its turn, it is due after its decision.
        let due = nodes[i].trueTime(of: admission.at - nodes[i].clock(at: time))
        let book = books.openPlace(ofDecided: admission.id)
        if admission.purpose == .giveBack {
            if withdrawTurn(admission) { return }
            let number: Int = books.nextAdmission()
            if let book {
                // A refund names the bucket that its tokens came from, but its time is in the rate in force.
                let span: Int64 = LimitTag(rule: 0, terms: admission.terms)
                    .convert(-admission.time, to: LimitTag(rule: 0, terms: books.ledgers[book].terms))
                books.ledgers[book].returned(span, at: time, number: number)
            } else {
                books.unnamed[admission.id]?.returned(-admission.time, at: time, number: number)
            }
            trace.fold(UInt64(bitPattern: admission.time))
            books.tokensComeBack(to: admission.id)
            for invariant in ofAdmissions { invariant.ownerTookBack(admission, self) }
            return
        }
        let number: Int = books.nextAdmission()
        if due > 0, let name = admission.name {
            bookedTurns[name] = BookedTurn(bucket: admission.id, ledger: book, number: number)
        }
        let spent = Ledger.Admission(
            time: time + due, span: admission.time, number: number, wait: max(0, due),
            reserve: admission.priority == .normal ? admission.terms.criticalReserve : 0)
        if let book {
            books.ledgers[book].spentByOwner(spent)
            if trace.keeps, let name = admission.name {
                decisionTimes.decided(name, (time + due, books.ledgers[book].version))
            }
        } else {
            books.unnamed[admission.id, default: Ledger(terms: admission.terms)].spentByOwner(spent)
        }
        trace.fold(UInt64(bitPattern: admission.time))
        for invariant in ofAdmissions { invariant.ownerAdmitted(admission, at: time + due, by: i, self) }
    }

    /// Carries out the outputs of the process's last event.
    private func carryOut(of i: Int, _ process: SimulatedNode.Process) {
        scriptAnswers?.take(from: &process.outputs)
        for write in process.outputs.writes { enqueue(write, of: i, process) }
        if let image = process.outputs.image {
            push(
                .encoded(image, node: i, incarnation: process.incarnation),
                at: time + draws.within(0...50_000_000, .snapshot, i))
        }
        if let snapshot = process.outputs.snapshot {
            push(
                .saved(snapshot, node: i, incarnation: process.incarnation),
                at: time + draws.within(0...20_000_000, .snapshot, i))
        }
        if let directory = process.outputs.directory {
            books.note(directory, index: process.runtime.appliedIndex, at: time)
        }
        if process.outputs.savesAxes { saveAxes(of: i, process) }
        for id in process.outputs.returnedTo { books.tokensComeBack(to: id) }
        for loan in process.outputs.lentAllowances where !quotaCallers.buckets.contains(loan.id) {
            for invariant in ofAdmissions { invariant.ownerLent(loan, by: i, self) }
        }
        let isStalled = nodes[i].stall > 0
        if isStalled, !process.outputs.messages.isEmpty {
            push(
                .release(process.outputs.messages, node: i, incarnation: process.incarnation), at: time + nodes[i].stall
            )
        }
        for next in process.outputs.messages {
            let (target, message) = (Int(next.to.rawValue) - 1, next.message)
            if !isStalled { send(message, from: i, to: target) }
            for invariant in ofMessages { invariant.said(message, by: i, to: target, self) }
        }
        for admission in process.outputs.admissions { record(admission, of: i, process) }
        carryOutForClients(of: i, process)
        if trace.keeps { noteTimesForClients(of: process) }
        answerPlainCallers(from: process)
        for decided in process.outputs.decided { answer(decided, at: i) }
        for (number, answer) in process.outputs.slotAnswers { self.answer(number, answer, at: i) }
        for (number, answer) in process.outputs.keyAnswers { self.answer(change: number, answer) }
        if let directory = process.outputs.directory { process.directory = directory }
        for completion in process.outputs.completions {
            completions[completion.number] = completion.result
            for invariant in invariants { invariant.completed(completion, at: i, self) }
            if case .applied(let index) = completion.result, process.runtime.commitIndex < index {
                failures.append("node \(i + 1) said that change \(index) is applied, which is not committed")
            }
        }
        for event in process.outputs.events {
            if case .unreadable(let what) = event { failures.append("node \(i + 1): \(what)") }
            events.append((time, i, event))
            note(event, of: i)
        }
    }
}
