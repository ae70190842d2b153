extension Schedule.Conditions {
    /// A calm local network, and the default configuration of real nodes.
    package static let ofUsers: Schedule.Conditions = {
        var conditions = Schedule.Conditions()
        (conditions.tableCapacity, conditions.wallSkew) = (262_144, 0)
        return conditions
    }()
}

extension Schedule {
    /// The same faults for a user's own workload, with nothing else that would change its results: no other callers, no
    /// changes of its rules, and the default configuration instead of one that is made to find bugs.
    package var forUsers: Schedule {
        var schedule: Schedule = self
        schedule.faults.removeAll { [.changeRule, .replaceRule, .forge].contains($0.kind) }
        if profile == Profile.calm.rawValue { schedule.faults = [] }
        schedule.conditions = .ofUsers
        schedule.conditions.logsInFiles = conditions.logsInFiles
        for i in schedule.faults.indices where schedule.faults[i].kind == .drift {
            schedule.faults[i].amount = schedule.faults[i].amount * schedule.conditions.rho / conditions.rho
        }
        return schedule
    }
}
