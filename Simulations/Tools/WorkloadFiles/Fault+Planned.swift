import MillraceFaultFiles
import MillraceLimiterCore
import MillraceSimulator

extension FaultKind {
    /// The simulator's kind. Those of a partition depend on its target.
    fileprivate var simulated: Fault.Kind {
        switch self {
        case .crash, .powerLoss: .crash
        case .staggeredCrash, .staggeredPowerLoss: .crashEverybody
        case .stop: .stop
        case .staggeredStop: .stopEverybody
        case .killWhileDraining: .drain
        case .pause: .pause
        case .suspend: .suspend
        case .partition: .isolate
        case .oneWayPartition: .oneWay
        case .cutFromLog: .cutFromLog
        case .loss: .loss
        case .delay: .slowLinks
        case .jitter: .lag
        case .sendDelay: .stall
        case .storm: .storm
        case .slowDisk: .slowDisk
        case .fullDisk: .fullDisk
        case .failedSync: .failedSync
        case .fakeSync: .lie
        case .bitRot: .rot
        case .misdirectedWrite: .misdirect
        case .wipeDisk: .wipe
        case .oldDisk: .oldDisk
        case .unmountMajority: .unmount
        case .clockJump: .wallJump
        case .majorityClockJump: .wallJumpOfMajority
        case .clockDrift: .drift
        case .monotonicJump: .step
        case .noticedMonotonicJump: .leap
        case .distrustClock: .distrust
        case .leave: .leave
        case .changeAddress: .move
        case .election: .campaign
        case .forcedElection: .stand
        case .changeRule: .changeRule
        case .replaceRule: .replaceRule
        case .crashClients: .clientCrash
        case .pauseClients: .clientPause
        case .forgedReports: .forge
        }
    }

    fileprivate init(_ fault: Fault) {
        let isPowerLoss: Bool = fault.amount < Fault.processOnly
        switch fault.kind {
        case .crash: self = isPowerLoss ? .powerLoss : .crash
        case .crashEverybody: self = isPowerLoss ? .staggeredPowerLoss : .staggeredCrash
        case .split: self = .partition
        default: self = FaultKind.allCases.first { $0.simulated == fault.kind }!
        }
    }
}

extension Fault {
    /// A fault of a scenario as the simulator has it.
    init(_ planned: PlannedFault, in scenario: Scenario) {
        let syntax: FaultKind.Syntax = planned.kind.syntax
        self.init(at: planned.at, kind: planned.kind.simulated, amount: planned.amount)
        if syntax.hasTarget { target = Target(planned.target, in: scenario) }
        // A wall clock that jumps for no time stays where it is.
        let rest: Int64 = scenario.duration - at
        let standard: Int64 = !syntax.lasts || kind == .wallJump || kind == .wallJumpOfMajority ? 0 : rest
        duration = min(planned.duration ?? standard, scenario.isSaved ? .max : rest)
        switch (planned.kind, target) {
        case (.crash, _), (.staggeredCrash, _): amount = Fault.processOnly
        case (.oneWayPartition, _): amount -= 1
        case (.partition, .group(let nodes, _)): (kind, amount) = (.split, nodes.reduce(0) { $0 | 1 << Int64($1) })
        default: break
        }
        guard let change = planned.change else { return }
        var altered = Alteration(rule: scenario.rules.firstIndex { $0.name == change.rule } ?? 0)
        (altered.rate, altered.togglesExact, altered.isOverride) = (change.rate, change.togglesExact, change.isOverride)
        (altered.reserve, altered.delay) = (change.reserve, change.wait)
        alteration = altered
    }

    /// The fault as a scenario has it, without the values that its kind ignores.
    func planned(in schedule: Schedule) -> PlannedFault {
        let word = FaultKind(self)
        let isLasting: Bool = word.syntax.lasts && (duration > 0 || kind != .wallJump && kind != .wallJumpOfMajority)
        var planned = PlannedFault(
            at: at, duration: isLasting ? duration : nil, kind: word,
            target: word.syntax.hasTarget ? target.planned(in: schedule) : .all,
            amount: word.syntax.hasAmount ? amount : 0)
        switch (kind, target) {
        case (.split, .group): break
        case (.split, _):
            planned.target = .group((1...schedule.nodes).filter { amount >> ($0 - 1) & 1 == 1 }, zone: nil)
        case (.oneWay, _): planned.amount = amount % Int64(schedule.nodes) + 1
        case (.changeRule, _), (.replaceRule, _):
            let altered: Alteration = alteration ?? Alteration(rule: 0)
            var change = PlannedRuleChange(rule: schedule.workload.rules[altered.rule].name)
            (change.rate, change.togglesExact, change.isOverride) = (
                altered.rate, altered.togglesExact, altered.isOverride
            )
            (change.reserve, change.wait) = (altered.reserve, altered.delay)
            planned.change = change
        default: break
        }
        return planned
    }
}

extension Fault.Target {
    fileprivate init(_ target: FaultTarget, in scenario: Scenario) {
        self =
            switch target {
            case .node(let node): .node(node - 1)
            case .group(let nodes, let zone): .group(nodes.map { $0 - 1 }, zone: zone)
            case .all: .group(Array(0..<scenario.nodes), zone: nil)
            case .leader: .leader
            case .owner(let load): .owner(load: load)
            case .moment(.nextWriter): .writing
            case .moment(.nextVoter): .voting
            case .moment(.nextCommitter): .committing
            case .moment(.nextLeader): .elected
            }
    }

    fileprivate func planned(in schedule: Schedule) -> FaultTarget {
        switch self {
        case .node(let node): .node(node % schedule.nodes + 1)
        case .group(let nodes, nil) where nodes.count == schedule.nodes: .all
        case .group(let nodes, let zone): .group(nodes.map { $0 + 1 }, zone: zone)
        case .leader: .leader
        // Shrinking removes loads.
        case .owner(let load): .owner(load: load % schedule.workload.loads.count)
        case .writing: .moment(.nextWriter)
        case .voting: .moment(.nextVoter)
        case .committing: .moment(.nextCommitter)
        case .elected: .moment(.nextLeader)
        }
    }
}
