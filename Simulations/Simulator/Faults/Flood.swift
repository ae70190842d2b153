/// More calls under one rule than a cluster can decide: the load of the profile `overload`.
package struct Flood: Equatable, Sendable {
    package enum Kind: String, Sendable { case meter, rate }

    package var kind: Kind
    /// Its callers, as a multiple of those that just keep the cluster busy.
    package var times: Int

    package init(_ kind: Kind, times: Int) { (self.kind, self.times) = (kind, times) }

    /// In a third of the schedules, the leader crashes in the middle of the flood.
    static func schedule(seed: UInt64, nodes: Int?, seconds: Int64) -> Schedule {
        var draws = Draws(seed: seed ^ 0xF100_D000)
        var conditions = Schedule.Conditions()
        conditions.flood = Flood(
            draws.chance(permille: 600, .schedule) ? .meter : .rate,
            times: [2, 10, 100, 100][draws.below(4, .schedule)])
        let count: Int = draws.chance(permille: 250, .schedule) ? 5 : 3
        // Each simulated second has 50,000 calls.
        let faultTime: Int64 = max(1, seconds / 2) * 1_000_000_000
        var schedule = Schedule(
            seed: seed, profile: Profile.overload.rawValue, nodes: nodes ?? count, faultTime: faultTime,
            conditions: conditions, workload: Workload(name: "flood", rules: [], loads: []))
        if draws.chance(permille: 333, .schedule) {
            let at: Int64 = draws.within(0...faultTime / 2, .schedule)
            schedule.faults = [Fault(at: at, kind: .crash, target: .leader, duration: 1_000_000_000, amount: 0)]
        }
        return schedule
    }
}
