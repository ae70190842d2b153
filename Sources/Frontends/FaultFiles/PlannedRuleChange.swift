import MillraceRuleFiles

/// What a fault changes in a rule besides its burst.
package struct PlannedRuleChange: Equatable, Sendable {
    /// The rule's name.
    package var rule: String
    /// The rate, in thousandths of the original.
    package var rate: Int64 = 1_000
    package var togglesExact: Bool = false
    /// The new `reserveForCritical`, in percent.
    package var reserve: Int?
    /// The new longest wait of `onLimit`, in nanoseconds.
    package var wait: Int64?
    /// Whether only the rule's first key gets the new burst and rate, as an override.
    package var isOverride: Bool = false

    static let fieldNames: [String] = ["rate", "toggleExact", "reserveForCritical", "wait", "firstKeyOnly"]
    /// A tenth of a percent to a hundred times.
    static let factor: Measure = .share(1...100_000)

    package init(rule: String) { self.rule = rule }

    init(rule: String, _ fields: [String: Document], path: String, reader: inout RuleReader) {
        func value(_ name: String, _ measure: Measure) -> Int64? {
            fields[name].flatMap { measure.read($0, path: path, name: name, reader: &reader) }
        }
        self.rule = rule
        rate = value("rate", PlannedRuleChange.factor) ?? rate
        togglesExact = value("toggleExact", .flag) == 1
        wait = value("wait", .time(PlannedFault.times))
        isOverride = value("firstKeyOnly", .flag) == 1
        reserve = fields["reserveForCritical"].flatMap {
            reader.percentage($0, path: path, name: "reserveForCritical", range: 0...99)
        }
    }

    /// The fields that differ from their defaults, as a file has them.
    var fields: [String] {
        let all: [String?] = [
            rate == 1_000 ? nil : "rate: \(PlannedRuleChange.factor.text(of: rate))",
            togglesExact ? "toggleExact: true" : nil,
            reserve.map { "reserveForCritical: \($0)%" },
            wait.map { "wait: \(Measure.text(ofTime: $0))" },
            isOverride ? "firstKeyOnly: true" : nil,
        ]
        return all.compactMap { $0 }
    }
}
