import MillraceFaultFiles
import MillraceLimiterCore
import MillraceRuleFiles
import MillraceSimulator

/// Reports the faults that do not fit the rest of their scenario, or each other.
struct FaultCheck {
    private let scenario: Scenario
    private let faults: [PlannedFault]
    /// The names of all rules and the number of all loads, including those with problems.
    private let ruleNames: [String]
    private let loads: Int

    /// How far all jumps of wall clocks may go together, in nanoseconds: 30 years.
    private static let wallJumps: Int64 = 30 * 365 * 86_400 * Scenario.second

    init(_ scenario: Scenario, ruleNames: [String], loads: Int) {
        (self.scenario, faults, self.ruleNames, self.loads) = (scenario, scenario.faults ?? [], ruleNames, loads)
    }

    func run(_ reader: inout RuleReader) {
        for fault in faults {
            if let problem = problem(of: fault) {
                reader.report(fault.position, "the fault '\(fault.kind)' \(problem)")
            }
        }
        checkJumps(&reader)
        // A storm has overlaps on purpose.
        guard !scenario.isSaved else { return }
        for node in 1...scenario.nodes { checkOverlaps(on: node, &reader) }
    }

    private func problem(of fault: PlannedFault) -> String? {
        if fault.at >= scenario.duration {
            return "begins at \(Measure.text(ofTime: fault.at)), but the scenario ends at "
                + "\(Measure.text(ofTime: scenario.duration)): raise 'seconds'"
        }
        if case .owner(let load) = fault.target, load >= loads {
            return "names load \(load), which does not exist: loads are numbered from 0"
        }
        if fault.kind == .crashClients || fault.kind == .pauseClients, scenario.conditions.clients == 0,
            scenario.loads.count == loads, scenario.loads.allSatisfy({ $0.service.embedded == nil })
        {
            return "needs embedded clients: add 'embedded' to a load"
        }
        guard let name = fault.change?.rule else { return nil }
        guard ruleNames.contains(name) else {
            return "names the rule '\(Document.excerpt(name))', which does not exist"
        }
        let hasRate: Bool = scenario.rules.first { $0.name == name }?.limitsRate ?? true
        return hasRate ? nil : "changes a rate, but rule '\(name)' has none"
    }

    private func checkJumps(_ reader: inout RuleReader) {
        var total: Int64 = 0
        for fault in faults where fault.kind == .clockJump || fault.kind == .majorityClockJump {
            total += abs(fault.amount)
            guard total > FaultCheck.wallJumps else { continue }
            return reader.report(
                fault.position, "with this fault, wall clocks jump by over 30 years in all: remove some")
        }
    }

    /// If two faults set the same property of a node, the end of one would also end the other.
    private func checkOverlaps(on node: Int, _ reader: inout RuleReader) {
        var last: [FaultKind: PlannedFault] = [:]
        let here: [PlannedFault] = faults.filter { $0.target.nodes(of: scenario.nodes)?.contains(node) == true }
        for fault in here.sorted(by: { $0.at < $1.at }) {
            guard let family = FaultCheck.family(of: fault.kind),
                let earlier = last.updateValue(fault, forKey: family),
                fault.at < earlier.at + (earlier.duration ?? scenario.duration)
            else { continue }
            // One message for each pair is enough.
            let shared: [Int] =
                fault.target.nodes(of: scenario.nodes)?.filter {
                    earlier.target.nodes(of: scenario.nodes)?.contains($0) == true
                } ?? []
            guard shared.first == node else { continue }
            reader.report(
                fault.position,
                "the fault '\(fault.kind)' begins on node \(node) before '\(earlier.kind)' in line "
                    + "\(earlier.position.line) has ended: shorten that one with 'for', or begin later")
        }
    }

    /// A kind that stands for all those that must not overlap with this one; nil if it may overlap with any.
    private static func family(of kind: FaultKind) -> FaultKind? {
        switch kind {
        case .crash, .powerLoss, .stop, .killWhileDraining, .staggeredCrash, .staggeredPowerLoss, .staggeredStop,
            .failedSync, .wipeDisk, .oldDisk, .changeAddress:
            .crash
        case .cutFromLog, .loss, .delay, .jitter, .sendDelay, .slowDisk, .fullDisk, .suspend: kind
        default: nil
        }
    }
}
