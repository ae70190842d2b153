import MillraceLimiterCore

/// What one call has taken of one key, so that an undo can take it back.
package struct Receipt: Sendable, BitwiseCopyable {
    /// When it was counted. That tells its windows, and names its turn.
    package var time: Int64
    /// 0 if no quota has counted the call.
    package var tokens: Int64
    package var credits: Int64

    package init(time: Int64, tokens: Int64 = 0, credits: Int64 = 0) {
        (self.time, self.tokens, self.credits) = (time, tokens, credits)
    }

    /// Adds one of the key's permits.
    package mutating func add(_ ruling: borrowing Ruling) {
        guard !ruling.windows.isEmpty else { return }
        (tokens, credits) = ((Amount(tokens) + ruling.answer.counted).value, (Amount(credits) + ruling.paid).value)
    }
}
