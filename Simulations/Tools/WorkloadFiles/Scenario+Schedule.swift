import MillraceFaultFiles
import MillraceLimiterCore
package import MillraceSimulator

extension Scenario {
    /// The schedule of a seed: the scenario's faults, or else a storm of its profile. `name` is for reports.
    package func schedule(seed: UInt64, named name: String) -> Schedule {
        guard let faults else {
            let storm: Profile = profile.flatMap(Profile.init(rawValue:)) ?? .all
            return storm.schedule(
                seed: seed, nodes: nodes, seconds: duration / Scenario.second, workload: simulated(named: name)
            ).forUsers
        }
        var schedule = Schedule(
            seed: seed, profile: profile ?? Scenario.exactProfile, nodes: nodes, faultTime: duration,
            conditions: conditions, workload: simulated(named: name))
        schedule.faults = faults.map { Fault($0, in: self) }
        if !isSaved, schedule.faults.contains(where: \.kind.needsFiles) { schedule.conditions.logsInFiles = true }
        return schedule
    }

    /// The rules and the load, as the simulator has them.
    package func simulated(named name: String) -> Workload {
        var workload = Workload(name: name, rules: rules.map { .init($0) }, loads: loads.map(\.simulated))
        workload.expectations = expectations
        return workload
    }
}
