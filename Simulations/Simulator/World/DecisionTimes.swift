import MillraceHolders

/// When the admissions were made whose verdicts have not reached their callers yet.
///
/// Only their names tell them apart. Admissions from a full bucket all have the same numbers, and some never reach a
/// caller. Only traces that are kept need this.
struct DecisionTimes {
    /// When an admission was decided or is due, in true time, and under which version of its rule.
    typealias Made = (at: Int64, version: UInt64)

    private var waiting: [AdmissionID: Made] = [:]

    mutating func decided(_ name: AdmissionID, _ made: Made?) { waiting[name] = made }

    /// A holder passes an admission on at the time `now`. Nil if its bucket has no ledger.
    mutating func heard(_ decided: Holder.Decided, now: Int64) -> Made? {
        guard let name = decided.admission else { return (now, decided.ruleVersion) }
        return waiting.removeValue(forKey: name)
    }
}
