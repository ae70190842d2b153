package import MillraceRuleFiles

/// One entry of a scenario's `faults`, such as `{at: 5s, for: 20s, crash: a}`.
package struct PlannedFault: Equatable, Sendable {
    /// Nanoseconds from the start.
    package var at: Int64
    /// The field `for`, in nanoseconds. Without it, a fault lasts until the end.
    package var duration: Int64?
    package var kind: FaultKind
    /// The value of the fault's word, or of `on`.
    package var target: FaultTarget
    /// The value of the word, or of its detail, in the unit of its ``Measure``; 0 if there is none.
    package var amount: Int64
    /// For ``FaultKind/changeRule`` and ``FaultKind/replaceRule``.
    package var change: PlannedRuleChange?
    /// Where the file has it.
    package var position: Position = .start

    /// The latest beginning and the longest duration of a fault, in nanoseconds: an hour.
    package static let times: ClosedRange<Int64> = 0...3_600_000_000_000

    package init(at: Int64, duration: Int64?, kind: FaultKind, target: FaultTarget, amount: Int64 = 0) {
        (self.at, self.duration, self.kind, self.target, self.amount) = (at, duration, kind, target, amount)
    }

    /// The whole entry, as a file has it.
    package var line: String {
        let lasting: String = duration.map { "for: \(Measure.text(ofTime: $0)), " } ?? ""
        return "{at: \(Measure.text(ofTime: at)), \(lasting)\(name)}"
    }

    /// The entry without its times, such as `crash: a` or `delay: 50ms, on: leader`. Defaults are left out.
    package var name: String {
        let syntax: FaultKind.Syntax = kind.syntax
        var fields: [String] = []
        switch syntax.value {
        case .nodes, .allNodes: fields.append("\(kind.rawValue): \(target.text)")
        case .amount(let measure): fields.append("\(kind.rawValue): \(measure.text(of: amount))")
        case .rule: fields.append("\(kind.rawValue): \(FaultTarget.quoted(change?.rule ?? ""))")
        }
        if let detail = syntax.detail, amount != detail.standard {
            fields.append("\(detail.name): \(detail.measure.text(of: amount))")
        }
        fields += change?.fields ?? []
        if let scope = syntax.on, target != scope.standard { fields.append("on: \(target.text)") }
        return fields.joined(separator: ", ")
    }
}
