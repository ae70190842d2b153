import MillraceAccounts
import MillraceBasics
import MillraceClusterState
import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSlots
import Raft

/// The runtime of a cluster with one node, whose disk takes no time. Its clock also counts as the time since 1970.
struct LoneNode: ~Copyable {
    private(set) var runtime: NodeRuntime<SharedAllowances>
    private let clock: ManualClock
    private var now: ClockTime
    private var decided: [Holder.Decided] = []
    private var completions: [Completion] = []
    private var plainAnswers: [PlainAnswer] = []
    private var keyAnswers: [KeyAnswer] = []
    private var journalAnswers: [JournalAnswer] = []
    var slotAnswers: [(number: UInt64, answer: SlotAnswer)] = []

    /// Forms the cluster.
    init(clock: ManualClock, path: SharedAllowances) {
        self.clock = clock
        var parameters = ClusterParameters()
        // There is only one clock, so tests can expect exact times.
        parameters.rho = 0
        var configuration = NodeConfiguration(
            node: NodeID(1), address: Address(host: "node", port: 1), incarnation: 1, seed: 1,
            genesis: Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: parameters),
            timing: .init(percent: 20))
        configuration.founders = [configuration.node]
        // Nothing of the start may still show when the test begins.
        now = clock.now + -60_000_000_000
        runtime = try! NodeRuntime(configuration, restored: PersistedState(), store: path, now: now)
        for _ in 0..<40 { tick() }
        tick(until: "it is ready") { $0.runtime.served == .max && $0.runtime.notReadyReason(now: $0.now) == nil }
    }

    /// The decisions, in the order in which the runtime makes them.
    mutating func decide(_ requests: [PendingRequest]) -> [Holder.Decided] {
        act { $0.submit(requests, sink: 0, now: $1) }
        tick(until: "all requests are decided") { $0.decided.count == requests.count }
        return decided.takeAll()
    }

    mutating func execute(_ commands: [PlainCommand]) -> PlainAnswer {
        act { $0.submit(commands, sink: 0, number: 0, now: $1) }
        tick(until: "the commands are executed") { !$0.plainAnswers.isEmpty }
        return plainAnswers.removeLast()
    }

    mutating func change(_ rules: [RuleChange]) -> Completion.Result {
        act { runtime, _ in _ = runtime.change(rules: rules) }
        tick(until: "the rules have changed") { !$0.completions.isEmpty }
        return completions.removeLast().result
    }

    mutating func change(_ request: KeyRequest) -> KeyAnswer {
        act { $0.submit(request, number: 1, by: ChangeOrigin(author: "test", wallTimeMs: 0), now: $1) }
        tick(until: "the keys have changed") { !$0.keyAnswers.isEmpty }
        return keyAnswers.removeLast()
    }

    mutating func askJournal(_ ask: (inout NodeRuntime<SharedAllowances>, ClockTime) -> Void) -> JournalAnswer {
        act(ask)
        tick(until: "the journal has answered") { !$0.journalAnswers.isEmpty }
        return journalAnswers.removeLast()
    }

    /// Catches up with the clock, and carries out an event.
    mutating func act(_ event: (inout NodeRuntime<SharedAllowances>, ClockTime) -> Void) {
        if now < clock.now {
            now = clock.now
            tick()
        }
        event(&runtime, now)
        finish()
    }

    /// Ticks do not move the clock.
    mutating func tick() {
        runtime.setWallClock(now.ns, now: now)
        runtime.tick(now: now)
        finish()
    }

    /// The clock moves only if the runtime waits for time to pass.
    mutating func tick(until goal: String, _ isReached: (borrowing LoneNode) -> Bool) {
        for round in 0..<1_000 {
            if isReached(self) { return }
            if round > 3 {
                clock.advance(runtime.configuration.timing.tick)
                now = clock.now
            }
            tick()
        }
        preconditionFailure("the node has waited in vain until \(goal)")
    }

    private mutating func finish() {
        while true {
            let outputs: Outputs = runtime.finish(now: now)
            if let directory = outputs.directory { runtime.store.setDirectory(directory) }
            decided += outputs.decided
            completions += outputs.completions
            plainAnswers += outputs.plainAnswers.map(\.answer)
            keyAnswers += outputs.keyAnswers.map(\.answer)
            journalAnswers += outputs.journalAnswers.map(\.answer)
            slotAnswers += outputs.slotAnswers
            guard let write = outputs.writes.last else { return }
            runtime.written(write.number, now: now)
        }
    }
}
