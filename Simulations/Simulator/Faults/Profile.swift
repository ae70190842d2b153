/// The faults that a run may have, and how often they happen.
package enum Profile: String, CaseIterable, Sendable {
    /// Nothing goes wrong. Only members change, as in all profiles.
    case calm
    /// Messages are lost, repeated, late and out of order; links are slow.
    case lossy
    /// Links are cut: in one direction, around one node, or between two halves. A zombie is cut off only from the log.
    case split
    /// Crashes at any moment, torn and failed writes, slow disks, snapshots all the time.
    case disk
    /// Clocks that change between the fastest and the slowest rate allowed; pauses; drivers that distrust their clocks
    /// or stall.
    case clock
    /// Elections all the time: short crashes, torn writes, one-way links and storms every few milliseconds, tiny
    /// batches, little load.
    case raft
    /// Elections at every moment that matters: candidates of the same term, late votes and answers, leaders that are
    /// cut off at once, and snapshots in between.
    case elections
    /// Ranges that change hands at every moment that matters: zombies with the slowest and fastest clocks, processes
    /// that distrust their clocks while they are cut off, handovers in many parts, tables smaller than the number of
    /// keys, rules that change under load.
    case takeovers
    /// Hundreds of embedded clients. Clients and nodes die and pause at random.
    case clients
    /// All of these, and handovers, elections and rule changes.
    case all
    /// The largest and smallest possible limits, outages of minutes, and embedded clients that lie. Faults last fifty
    /// times as long.
    case extremes
    /// Deciding takes time, and one rule gets up to a hundred times the callers that keep the cluster busy.
    case overload
    /// Clocks that are worse than the promise allows. These runs are labelled and judged by a weaker bound.
    case beyond

    /// All profiles that the promise covers.
    package static let promised: [Profile] = [
        .calm, .lossy, .split, .disk, .clock, .raft, .elections, .takeovers, .clients, .all, .extremes,
    ]

    /// Faults with their weights.
    private var kinds: [(Fault.Kind, Int)] {
        switch self {
        case .calm, .elections, .takeovers, .extremes, .overload: []
        case .lossy: [(.storm, 4), (.slowLinks, 3), (.oneWay, 1)]
        case .split: [(.isolate, 4), (.split, 3), (.oneWay, 3), (.cutFromLog, 4), (.campaign, 1)]
        case .disk:
            [
                (.crash, 8), (.failedSync, 2), (.slowDisk, 3), (.crashEverybody, 2), (.fullDisk, 1), (.rot, 1),
                (.misdirect, 1), (.wipe, 1), (.oldDisk, 1),
            ]
        case .raft:
            [
                (.crash, 8), (.failedSync, 2), (.campaign, 8), (.isolate, 4), (.split, 3), (.oneWay, 4), (.storm, 4),
                (.slowDisk, 4), (.slowLinks, 2), (.stall, 2), (.changeRule, 6), (.pause, 2), (.crashEverybody, 1),
            ]
        case .clock:
            [
                (.drift, 4), (.pause, 4), (.suspend, 4), (.distrust, 1), (.stall, 2), (.slowLinks, 2), (.cutFromLog, 2),
                (.crash, 1),
            ]
        case .clients:
            [
                (.clientCrash, 6), (.clientPause, 4), (.crash, 3), (.pause, 1), (.isolate, 1), (.oneWay, 1),
                (.storm, 1),
                (.suspend, 1), (.cutFromLog, 1), (.drain, 1), (.changeRule, 1), (.drift, 1),
            ]
        case .beyond: [(.drift, 4), (.pause, 2), (.step, 1), (.crash, 2), (.lie, 1), (.crashEverybody, 1)]
        case .all:
            [
                (.crash, 6), (.failedSync, 1), (.crashEverybody, 1), (.pause, 3), (.isolate, 2), (.split, 2),
                (.oneWay, 2),
                (.cutFromLog, 4), (.slowLinks, 2), (.storm, 2), (.slowDisk, 2), (.drift, 2), (.distrust, 1),
                (.drain, 2),
                (.campaign, 1), (.changeRule, 2), (.stall, 1), (.fullDisk, 1), (.rot, 1), (.wipe, 1), (.oldDisk, 1),
            ]
        }
    }

    /// The schedule of a seed: faults, a workload, and the cluster's configuration.
    ///
    /// Each seed uses only a random selection of the profile's faults. Otherwise the frequent faults would hide the
    /// effects of the rare ones (swarm testing: Groce et al., 2012).
    package func schedule(
        seed: UInt64, nodes: Int? = nil, seconds: Int64 = 6, workload: Workload? = nil
    ) -> Schedule {
        guard self != .overload else { return Flood.schedule(seed: seed, nodes: nodes, seconds: seconds) }
        var schedule =
            switch self {
            case .elections: Elections.schedule(seed: seed, nodes: nodes, seconds: seconds, workload: workload)
            case .takeovers: Takeovers.schedule(seed: seed, nodes: nodes, seconds: seconds, workload: workload)
            case .extremes: Extremes.schedule(seed: seed, nodes: nodes, seconds: seconds, workload: workload)
            default: mixedSchedule(seed: seed, nodes: nodes, seconds: seconds, workload: workload)
            }
        var draws = Draws(seed: seed ^ 0x3E3B_E125)
        if draws.chance(permille: 500, .reads) { schedule.conditions.readsPerSecond = 10 }
        changeMembers(in: &schedule, &draws)
        if self != .calm { addOutages(to: &schedule, &draws) }
        Profile.alterRules(in: &schedule, &draws)
        guard workload == nil else { return schedule }
        Profile.driveOneNode(in: &schedule)
        if [.elections, .takeovers, .extremes].contains(self), draws.chance(permille: 300, .moves) {
            schedule.conditions.gatheringsPerSecond = self == .extremes ? 1 : 20
        }
        schedule.conditions.isAudited = draws.chance(permille: 600, .probes)
        if draws.chance(permille: 350, .quotas) { schedule.addQuotas() }
        return schedule
    }

    /// In most schedules, the changes of rules alter every field, and not only the burst.
    private static func alterRules(in schedule: inout Schedule, _ draws: inout Draws) {
        func chance(_ permille: Int) -> Bool { draws.chance(permille: permille, .alterations) }
        guard chance(700) else { return }
        let rule = chance(500) ? 0 : draws.below(schedule.workload.rules.count, .alterations)
        for i in schedule.faults.indices where [.changeRule, .replaceRule].contains(schedule.faults[i].kind) {
            var change = Fault.Alteration(rule: rule)
            if chance(600) { change.rate = draws.within(chance(500) ? 300...1_000 : 1_000...4_000, .alterations) }
            change.togglesExact = chance(200)
            if chance(250) { change.reserve = draws.below(60, .alterations) }
            if chance(200) { change.delay = chance(500) ? 0 : draws.within(1...400_000_000, .alterations) }
            change.isOverride = chance(200)
            // Then the rule may keep its version.
            if chance(200) { schedule.faults[i].amount = 1_000 }
            schedule.faults[i].alteration = change
        }
    }

    /// In some schedules, one node gets the whole load. The leader should then give it all ranges.
    private static func driveOneNode(in schedule: inout Schedule) {
        var draws = Draws(seed: schedule.seed ^ 0x501E_0D0E)
        guard draws.chance(permille: 120, .schedule) else { return }
        let survivors = (0..<schedule.nodes).filter { !schedule.conditions.lost.contains($0) }
        let node = survivors[draws.below(survivors.count, .schedule)]
        for i in schedule.workload.loads.indices {
            schedule.workload.loads[i].onlyNode = node
            schedule.workload.loads[i].perSecond *= Double(schedule.nodes)
        }
        schedule.conditions.minimumMissesOfSoleOwner = 4
    }

    /// In some schedules, processes also stop cleanly, all are down for seconds, or a minority's wall clocks leap.
    private func addOutages(to schedule: inout Schedule, _ draws: inout Draws) {
        // If members leave, a minority of the machines can be a majority of the voters.
        if !schedule.faults.contains(where: { $0.kind == .leave }), draws.chance(permille: 500, .outages) {
            let first = draws.below(schedule.nodes, .outages)
            schedule.conditions.leapingWallClocks = (0..<(schedule.nodes - 1) / 2).map { (first + $0) % schedule.nodes }
        }
        let latest = schedule.faultTime - SimulatedCluster.drainingTime - 500_000_000
        guard latest > 0, draws.chance(permille: 300, .outages) else { return }
        for _ in 0...draws.below(2, .outages) {
            let kind = [Fault.Kind.stop, .stopEverybody, .crashEverybody][draws.below(3, .outages)]
            schedule.faults.append(
                Fault(
                    at: draws.within(0...latest, .outages), kind: kind,
                    target: .node(draws.below(schedule.nodes, .outages)),
                    duration: draws.within(10_000_000...3_000_000_000, .outages),
                    amount: draws.within(0...(kind == .crashEverybody ? 3 : 1), .outages)))
        }
    }

    /// In some schedules, nodes also leave and return, move, or lose their disks.
    private func changeMembers(in schedule: inout Schedule, _ draws: inout Draws) {
        guard draws.chance(permille: 300, .members) else { return }
        let latest = max(1, schedule.faultTime - 1_000_000_000)
        // A cluster stalls without a majority of its disks, so a calm run must not lose them.
        var kinds: [Fault.Kind] = [.leave, .leave, .leave, .move, .wipe] + (self == .calm ? [] : [.unmount])
        // If entries go to slow disks one at a time, a busy log is too slow to move all ranges twice.
        if schedule.conditions.crawls, schedule.workload.name != Workload.quiet.name {
            kinds.removeAll { $0 == .leave }
        }
        for _ in 0...draws.below(3, .members) {
            let kind = kinds[draws.below(kinds.count, .members)]
            var fault = Fault(
                at: draws.within(0...latest, .members), kind: kind,
                target: draws.chance(permille: 300, .members) ? .leader : .node(draws.below(schedule.nodes, .members)),
                duration: draws.within(10_000_000...1_500_000_000, .members))
            if kind == .leave, draws.chance(permille: 400, .members) {
                fault.amount = Int64(draws.below(schedule.nodes - 1, .members))
            }
            // The disks must be back before the faults end.
            if kind == .unmount { fault.duration = 200_000_000 + fault.duration / 2 }
            schedule.faults.append(fault)
        }
    }

    private func mixedSchedule(seed: UInt64, nodes: Int?, seconds: Int64, workload: Workload?) -> Schedule {
        var draws = Draws(seed: seed ^ 0x5C4E_D01E)
        func chance(_ permille: Int) -> Bool { draws.chance(permille: permille, .schedule) }
        let isWild = self != .calm
        var conditions = Schedule.Conditions()
        if self == .lossy || isWild && chance(300) {
            conditions.lossPermille = draws.below(80, .schedule)
            conditions.duplicatePermille = draws.below(50, .schedule)
            conditions.latePermille = draws.below(50, .schedule)
        }
        if isWild, chance(300) { conditions.rho = 20_000_000 }
        conditions.drift = conditions.rho / 2
        if isWild, chance(500) { conditions.compactAfterEntries = 40 }
        if isWild, chance(self == .raft ? 600 : 250) {
            conditions.syncNanoseconds = draws.within(5_000_000...40_000_000, .schedule)
        }
        if isWild, chance(150) { conditions.tableCapacity = 4 }
        if isWild, chance(250) { conditions.bucketsPerRange = 16 }
        if isWild, chance(250) { conditions.boundsPerRange = 16 }
        if isWild, chance(400) { conditions.retainedBytes = 0 }
        if isWild, chance(250) { conditions.grace = 500_000_000 }
        if isWild, chance(300) || self == .raft && chance(600) { conditions.tinyBatches = true }
        let standing = [Workload.standard, .standard, .standard, .hotKey, .coldKeys, .slowQuotas, .hoarders]
        let workload = workload ?? (self == .raft ? .quiet : nil) ?? standing[draws.below(standing.count, .schedule)]
        let count = nodes ?? (chance(250) ? 5 : 3)
        let faultTime = seconds * 1_000_000_000
        let swarm = kinds.filter { _ in chance(650) }
        var faults: [Fault] = []
        var at: Int64 = draws.within(0...1_000_000_000, .schedule)
        while at < faultTime - 700_000_000, let kind = draws.pick(swarm.isEmpty ? kinds : swarm) {
            faults.append(fault(kind, at: at, nodes: count, loads: workload.loads.count, rho: conditions.rho, &draws))
            let maximum: Int64 = self == .raft ? 150_000_000 : 1_200_000_000
            at += draws.within(maximum / 60...maximum, .schedule)
        }
        conditions.logsInFiles = faults.contains(where: \.kind.needsFiles) || isWild && chance(300)
        if self == .clients || self == .all && chance(150) {
            conditions.clients = [4, 20, self == .clients ? 100 : 8][draws.below(3, .schedule)]
        }
        if isWild, chance(200) {
            conditions.lost = Array((0..<count).filter { _ in chance(400) }.prefix((count - 1) / 2))
        }
        // This has a stream of its own, so that it does not change the schedules of other seeds.
        if draws.chance(permille: 300, .gathering) { conditions.gatheringsPerSecond = 20 }
        if draws.chance(permille: 300, .slots) { conditions.slotsPerSecond = 10 }
        var schedule = Schedule(
            seed: seed, profile: rawValue, nodes: count, faultTime: faultTime, conditions: conditions,
            workload: workload)
        schedule.faults = Profile.varyingRuleChanges(faults, &draws)
        return schedule
    }

    /// In some schedules with rule changes, one change becomes a series, or half of the changes delete and re-add the
    /// rule.
    static func varyingRuleChanges(_ faults: [Fault], _ draws: inout Draws) -> [Fault] {
        replacingRules(repeatingChange(faults, &draws), &draws)
    }

    /// Turns one change into a series so rapid that some keys get no requests in between.
    private static func repeatingChange(_ faults: [Fault], _ draws: inout Draws) -> [Fault] {
        let changes = faults.filter { $0.kind == .changeRule }
        guard !changes.isEmpty, draws.chance(permille: 300, .succession) else { return faults }
        var next = changes[draws.below(changes.count, .succession)]
        var more: [Fault] = []
        for _ in 0..<4 + draws.below(12, .succession) {
            next.at += draws.within(10_000...1_000_000, .succession)
            next.amount = draws.within(300...3_000, .succession)
            more.append(next)
        }
        return (faults + more).sorted { $0.at < $1.at }
    }

    /// Half of the changes delete the rule and add it again, often with the same limits.
    private static func replacingRules(_ faults: [Fault], _ draws: inout Draws) -> [Fault] {
        guard faults.contains(where: { $0.kind == .changeRule }), draws.chance(permille: 300, .replacing) else {
            return faults
        }
        return faults.map { fault in
            guard fault.kind == .changeRule, draws.chance(permille: 500, .replacing) else { return fault }
            var fault = fault
            fault.kind = .replaceRule
            fault.duration = draws.within(0...800_000_000, .replacing)
            if draws.chance(permille: 500, .replacing) { fault.amount = 1_000 }
            return fault
        }
    }

    private func fault(
        _ kind: Fault.Kind, at: Int64, nodes: Int, loads: Int, rho: Int64, _ draws: inout Draws
    ) -> Fault {
        let ms: Int64 = 1_000_000
        let anybody = draws.below(nodes, .schedule)
        let target: Fault.Target =
            switch draws.below(5, .schedule) {
            case 0: .leader
            case 1: .owner(load: draws.below(loads, .schedule))
            case 2 where kind == .crash || kind == .failedSync: .writing
            default: .node(anybody)
            }
        var (duration, amount) = extent(of: kind, nodes: nodes, rho: rho, &draws)
        // Faults must be short here, or there would be no elections.
        if self == .raft, duration > 0 { duration = max(ms, duration / 6) }
        return Fault(at: at, kind: kind, target: target, duration: duration, amount: amount)
    }

    /// The duration and the amount of a random fault.
    private func extent(
        of kind: Fault.Kind, nodes: Int, rho: Int64, _ draws: inout Draws
    ) -> (duration: Int64, amount: Int64) {
        let ms: Int64 = 1_000_000
        var duration: Int64 = 0
        var amount: Int64 = 0
        switch kind {
        case .crash:
            // At once, soon, or long after everybody has noticed.
            duration =
                [draws.within(ms...50 * ms, .schedule), draws.within(500 * ms...3_000 * ms, .schedule)][
                    draws.below(2, .schedule)]
            amount = draws.within(0...3, .schedule)
        case .failedSync: duration = draws.within(ms...500 * ms, .schedule)
        case .crashEverybody: duration = draws.within(0...400 * ms, .schedule)
        case .pause, .suspend:
            duration =
                [draws.within(50 * ms...1_000 * ms, .schedule), draws.within(1_000 * ms...4_000 * ms, .schedule)][
                    draws.below(2, .schedule)]
        case .isolate, .split, .oneWay:
            duration = draws.within(100 * ms...3_000 * ms, .schedule)
            amount =
                kind == .oneWay ? Int64(draws.below(nodes, .schedule)) : draws.within(1...(1 << nodes) - 2, .schedule)
        case .cutFromLog: duration = draws.within(300 * ms...5_000 * ms, .schedule)
        case .slowLinks:
            duration = draws.within(200 * ms...3_000 * ms, .schedule)
            amount = draws.within(ms...200 * ms, .schedule)
        case .storm, .loss:
            duration = draws.within(200 * ms...2_000 * ms, .schedule)
            amount = draws.within(50...500, .schedule)
        case .slowDisk:
            duration = draws.within(200 * ms...3_000 * ms, .schedule)
            amount = draws.within(ms...300 * ms, .schedule)
        case .stall:
            duration = draws.within(100 * ms...2_000 * ms, .schedule)
            amount = draws.within(ms...500 * ms, .schedule)
        case .drift:
            let maximum = self == .beyond ? 4 * rho : rho / 2
            amount = [maximum, -maximum, draws.within(-maximum...maximum, .schedule)][draws.below(3, .schedule)]
        case .step: amount = draws.within(-200 * ms...200 * ms, .schedule)
        case .drain: duration = draws.within(10 * ms...300 * ms, .schedule)
        case .stop, .stopEverybody:
            duration = draws.within(10 * ms...2_000 * ms, .schedule)
            amount = draws.within(0...1, .schedule)
        case .changeRule: amount = draws.within(100...3_000, .schedule)
        case .replaceRule:
            duration = draws.within(0...1_000 * ms, .schedule)
            amount = draws.within(100...3_000, .schedule)
        case .fullDisk: duration = draws.within(50 * ms...2_000 * ms, .schedule)
        case .clientCrash:
            duration = draws.within(ms...2_000 * ms, .schedule)
            amount = draws.within(1...8, .schedule)
        case .clientPause:
            duration = draws.within(10 * ms...4_000 * ms, .schedule)
            amount = draws.within(1...8, .schedule)
        case .wipe, .oldDisk: duration = draws.within(1_000 * ms...2_000 * ms, .schedule)
        case .leave, .move, .unmount: duration = draws.within(10 * ms...900 * ms, .schedule)
        case .lag:
            duration = draws.within(200 * ms...2_000 * ms, .schedule)
            amount = draws.within(2 * ms...400 * ms, .schedule)
        case .leap: amount = draws.within(ms...4_000 * ms, .schedule)
        case .distrust, .campaign, .stand, .rot, .misdirect, .lie, .forge, .wallJump, .wallJumpOfMajority: break
        }
        return (duration, amount)
    }
}
