/// The schedules of the profile `extremes`: the largest and smallest possible limits, outages of minutes, and embedded
/// clients that lie.
///
/// Long outages find other bugs than frequent ones: numbers that overflow, queues that grow, and timers that have given
/// up.
struct Extremes: FigureScript {
    private enum Outage: CaseIterable {
        /// One node is cut off from the others.
        case isolate
        /// No majority: two groups, or one node after the other.
        case split
        /// A node's process or its whole machine stops for a while.
        case pause, suspend
        /// A node is down.
        case crash
        /// All nodes are down.
        case crashEverybody
        /// A node can talk to the others but gets no log entries.
        case cutFromLog
        case slowDisk
        /// Clients lie.
        case forge
        case changeRule

        var weight: Int { self == .forge ? 6 : 2 }
    }

    var draws: Draws
    let nodes: Int
    var faults: [Fault] = []
    var at: Int64 = 0

    /// How much longer the faults last than in other profiles.
    static let stretch: Int64 = 50

    static func schedule(seed: UInt64, nodes: Int?, seconds: Int64, workload: Workload?) -> Schedule {
        var draws = Draws(seed: seed ^ 0x0E87_4E3E)
        let drawn = draws.chance(permille: 200, .schedule) ? 5 : 3
        var maker = Extremes(draws: draws, nodes: nodes ?? drawn)
        let conditions = maker.conditions()
        let faultTime = stretch * seconds * 1_000_000_000
        maker.outages(until: faultTime - 1_000 * ms)
        var schedule = Schedule(
            seed: seed, profile: Profile.extremes.rawValue, nodes: maker.nodes, faultTime: faultTime,
            conditions: conditions, workload: workload ?? .extreme)
        schedule.faults = maker.faults
        return schedule
    }

    private mutating func conditions() -> Schedule.Conditions {
        var conditions = Schedule.Conditions()
        conditions.rho = one(of: [500_000, 500_000, 20_000_000])
        conditions.drift = conditions.rho / 2
        conditions.grace = one(of: [0, 10_000_000_000, 600_000_000_000])
        conditions.compactAfterEntries = one(of: [40, 50_000])
        conditions.retainedBytes = one(of: [0, 1 << 20])
        conditions.clients = one(of: [0, 0, 3])
        return conditions
    }

    private mutating func outages(until end: Int64) {
        let weighted = Outage.allCases.filter { _ in chance(650) }.map { ($0, $0.weight) }
        at = within(0...5_000 * Extremes.ms)
        while at < end, let outage = draws.pick(weighted) {
            let length = one(of: [within(1...10), within(30...200)]) * 1_000 * Extremes.ms
            draw(outage, for: min(length, end - at))
            at += within(0...length + length / 2)
        }
        putInOrder(until: end)
    }

    private mutating func draw(_ outage: Outage, for length: Int64) {
        let node = anybody()
        switch outage {
        case .isolate: add(.isolate, .node(node), for: length, 0)
        case .split: add(.split, .node(node), for: length, within(1...(1 << Int64(nodes)) - 2))
        case .pause: add(.pause, .node(node), for: length, 0)
        case .suspend: add(.suspend, .node(node), for: length, 0)
        case .crash: add(.crash, .node(node), for: length, within(0...3))
        case .crashEverybody: add(.crashEverybody, .node(node), for: length, within(0...3))
        case .cutFromLog: add(.cutFromLog, .node(node), for: length, 0)
        case .slowDisk: add(.slowDisk, .node(node), for: length, within(10...500) * Extremes.ms)
        case .forge: add(.forge, .node(node), for: length, within(1...100))
        case .changeRule: add(.changeRule, .node(node), within(300...1_000))
        }
    }

    private mutating func add(_ kind: Fault.Kind, _ target: Fault.Target, _ amount: Int64) {
        add(kind, target, in: 0, for: 0, amount)
    }
}
