/// The word that names a fault in a scenario. docs/reference/scenarios.md says what each one does.
package enum FaultKind: String, CaseIterable, Sendable {
    // Processes
    case crash, powerLoss, stop, killWhileDraining, pause, suspend
    case staggeredCrash, staggeredPowerLoss, staggeredStop
    // The network
    case partition, oneWayPartition, cutFromLog, loss, delay, jitter, sendDelay, storm
    // Disks
    case slowDisk, fullDisk, failedSync, fakeSync, bitRot, misdirectedWrite, wipeDisk, oldDisk, unmountMajority
    // Clocks
    case clockJump, majorityClockJump, clockDrift, monotonicJump, noticedMonotonicJump, distrustClock
    // The cluster
    case leave, changeAddress, election, forcedElection, changeRule, replaceRule
    // Embedded clients
    case crashClients, pauseClients, forgedReports

    /// The fields of a kind of fault, besides `at`.
    package struct Syntax: Sendable {
        /// What follows the word.
        enum Value: Sendable {
            case nodes
            /// Only `all`.
            case allNodes
            case amount(Measure)
            case rule
        }

        /// What the field `on` may name.
        enum Scope: Sendable {
            case anyNodes
            case oneNode

            /// The target without that field.
            var standard: FaultTarget { self == .anyNodes ? .all : .leader }
        }

        /// A further field, which has the amount.
        struct Detail: Sendable {
            var name: String
            var measure: Measure
            /// The value without the field; nil if it is required.
            var standard: Int64? = 0
        }

        var value: Value
        var on: Scope?
        var detail: Detail?
        /// Whether it has the field `for`.
        package var lasts: Bool = true

        /// Whether a file can say which nodes it hits.
        package var hasTarget: Bool { if case .nodes = value { true } else { on != nil } }

        /// Whether a file can give it an amount.
        package var hasAmount: Bool { if case .amount = value { true } else { detail != nil } }
    }

    package var syntax: Syntax {
        let (minute, day): (Int64, Int64) = (60_000_000_000, 86_400_000_000_000)
        let delay: Syntax.Value = .amount(.time(0...minute))
        let wallJump: Syntax.Value = .amount(.time(-3_650 * day...3_650 * day))
        let torn = Syntax.Detail(name: "tornWrite", measure: .count(0...2))
        let reboot = Syntax.Detail(name: "reboot", measure: .flag)
        let burst = Syntax.Detail(name: "burst", measure: PlannedRuleChange.factor, standard: 1_000)
        return switch self {
        case .powerLoss: Syntax(value: .nodes, detail: torn)
        case .stop: Syntax(value: .nodes, detail: reboot)
        case .staggeredCrash: Syntax(value: .allNodes)
        case .staggeredPowerLoss: Syntax(value: .allNodes, detail: torn)
        case .staggeredStop: Syntax(value: .allNodes, detail: reboot)
        case .crash, .killWhileDraining, .pause, .suspend, .partition, .cutFromLog, .fullDisk, .failedSync, .wipeDisk,
            .unmountMajority, .changeAddress:
            Syntax(value: .nodes)
        case .fakeSync, .bitRot, .misdirectedWrite, .distrustClock, .election, .forcedElection:
            Syntax(value: .nodes, lasts: false)
        case .oneWayPartition: Syntax(value: .nodes, detail: .init(name: "to", measure: .node, standard: nil))
        case .oldDisk: Syntax(value: .nodes, detail: .init(name: "age", measure: .time(0...minute)))
        case .leave: Syntax(value: .nodes, detail: .init(name: "withNext", measure: .count(0...3)))
        case .loss: Syntax(value: .amount(.share(0...1_000)), on: .anyNodes)
        case .storm: Syntax(value: .amount(.share(0...1_000)))
        case .delay, .jitter, .sendDelay, .slowDisk: Syntax(value: delay, on: .anyNodes)
        case .clockJump: Syntax(value: wallJump, on: .anyNodes)
        case .majorityClockJump: Syntax(value: wallJump, on: .oneNode)
        case .clockDrift: Syntax(value: .amount(.drift(-100_000_000...100_000_000)), on: .anyNodes, lasts: false)
        case .monotonicJump: Syntax(value: .amount(.time(-minute...minute)), on: .anyNodes, lasts: false)
        case .noticedMonotonicJump: Syntax(value: delay, on: .anyNodes, lasts: false)
        case .changeRule: Syntax(value: .rule, on: .oneNode, detail: burst, lasts: false)
        case .replaceRule: Syntax(value: .rule, on: .oneNode, detail: burst)
        case .crashClients, .pauseClients: Syntax(value: .amount(.count(1...1_000)))
        case .forgedReports: Syntax(value: .amount(.count(1...1_000)), on: .oneNode, lasts: false)
        }
    }
}
