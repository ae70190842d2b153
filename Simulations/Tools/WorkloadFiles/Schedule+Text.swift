package import MillraceFaultFiles
import MillraceRuleFiles
package import MillraceSimulator

extension Schedule {
    /// The faults as a scenario has them, in the same order.
    package var plannedFaults: [PlannedFault] { faults.map { $0.planned(in: self) } }

    /// The scenario that gives the same run. It has one fault on a line, and leaves defaults out.
    package func text() throws -> String {
        func block(_ name: String, _ lines: [String], prefix: String = "- ") -> String {
            lines.isEmpty ? "" : "\(name):\n" + lines.map { "  \(prefix)\($0)\n" }.joined()
        }
        let planned: [PlannedFault] = plannedFaults
        var zones: [String] = []
        for case .group(let nodes, let zone?) in planned.map(\.target) {
            let line: String = "\(FaultTarget.quoted(zone)): \(nodes)"
            if !zones.contains(line) { zones.append(line) }
        }
        var text: String = "seed: \(seed)\n"
        if profile != Scenario.exactProfile { text += "profile: \(profile)\n" }
        if nodes != FaultPlan.defaultNodes { text += "nodes: \(nodes)\n" }
        text += "seconds: \(DecimalText.text(faultTime, places: 9))\n"
        text +=
            block("zones", zones, prefix: "") + block("conditions", ConditionFields.lines(of: conditions), prefix: "")
        if !workload.rules.isEmpty { text += RuleFile.yaml(try workload.rules.map { try $0.rule() }) }
        text += block("load", workload.loads.map(\.line))
        if !workload.expectations.isEmpty { text += "expect: \(ExpectationReader.text(of: workload.expectations))\n" }
        return text + (planned.isEmpty ? "faults: []\n" : block("faults", planned.map(\.line)))
    }
}
