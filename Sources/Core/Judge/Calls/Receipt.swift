package import MillraceLimiterCore

/// What one call has taken of one key, so that an undo can take it back.
package struct Receipt: Equatable, Sendable, BitwiseCopyable {
    /// When it was counted. That tells its windows, and names its turn.
    package var time: Int64
    /// 0 if no quota has counted the call.
    package var tokens: Int64
    package var credits: Int64
    /// The ``PlanID/number`` of the plan that has counted it; 0 if several have, or if that is not known.
    package var plan: UInt32 = 0
    /// A short name of the counter in which the credits have paid; 0 if they have in several.
    package var payer: UInt16 = 0

    package init(time: Int64, tokens: Int64 = 0, credits: Int64 = 0) {
        (self.time, self.tokens, self.credits) = (time, tokens, credits)
    }

    /// Whether its credits may have paid in this counter. Plans may differ in their longest periods.
    func mayHavePaid(in counter: BucketID) -> Bool { payer == 0 || payer == Receipt.name(of: counter) }

    /// See ``payer``.
    package static func name(of counter: BucketID) -> UInt16 { max(1, UInt16(counter.high >> 48)) }

    /// Adds one of the key's permits.
    package mutating func add(_ ruling: borrowing Ruling, at now: borrowing Moment) {
        guard !ruling.windows.isEmpty else { return }
        if ruling.answer.counted > 0, !now.semantics.billsWholeWindows, case let own = ruling.answer.plan.number {
            plan = tokens == 0 || plan == own ? own : 0
        }
        if ruling.paid > 0, let counter = ruling.windows.first(where: \.terms.takesCredits)?.terms.id {
            payer = credits == 0 || payer == Receipt.name(of: counter) ? Receipt.name(of: counter) : 0
        }
        (tokens, credits) = ((Amount(tokens) + ruling.answer.counted).value, (Amount(credits) + ruling.paid).value)
    }
}
