import MillraceLimiterCore

/// Tokens that one key's quotas have counted, and may get back. A refusal for lack of them is not final.
package struct KeyLoans: Sendable {
    package struct Loan: Sendable {
        /// The ``AccountAnswer/time`` at which it was counted; `.max` if it stands for several.
        package let time: Int64
        /// `.max` if their number is not known.
        package let tokens: Int64
        /// From when on it no longer comes back.
        package let until: Int64

        package init(time: Int64, tokens: Int64, until: Int64) {
            (self.time, self.tokens, self.until) = (time, tokens, until)
        }
    }

    package private(set) var open: [Loan]
    /// When the last loan would have ended, also if it has come back sooner.
    package private(set) var until: Int64

    package static let maximumCount: Int = Pledges.maximumLoans
    /// The same while the log ``Semantics/losesCountOfLoans``.
    private static let formerMaximum: Int = 64

    package init(open: [Loan] = [], until: Int64 = 0) { (self.open, self.until) = (open, until) }

    /// The tokens of the loans since `start`; nil if it knows of none.
    func tokens(since start: Int64 = 0, at now: Int64) -> Int64? {
        guard now < until else { return nil }
        return open.reduce(Amount.zero) { $1.time >= start && now < $1.until ? $0 + $1.tokens : $0 }.value
    }

    var lastEnd: Int64 { open.lazy.map(\.until).max() ?? 0 }

    /// Whether it could note another loan by itself.
    func hasRoom(at now: Int64) -> Bool { open.count < KeyLoans.maximumCount || open.contains { $0.until <= now } }

    /// With one more loan. Earlier ones may be out until `earlierUntil`, also if it does not know them.
    func adding(_ loan: Loan, earlierUntil: Int64 = 0, at now: Int64, _ semantics: Semantics) -> KeyLoans {
        var loans: [Loan] = open.filter { now < $0.until }
        let maximum: Int = semantics.losesCountOfLoans ? KeyLoans.formerMaximum : KeyLoans.maximumCount
        if earlierUntil > until || loans.count >= maximum {
            loans = [Loan(time: .max, tokens: .max, until: max(earlierUntil, until))]
        }
        precondition(loans.count < KeyLoans.maximumCount, "a key would have more loans than a snapshot can hold")
        return KeyLoans(open: loans + [loan], until: max(loan.until, earlierUntil, until))
    }

    /// Ends the loan of this time. A holder returns tokens of an answer only when it has given up its allowance.
    mutating func end(lentAt time: Int64) { open.removeAll { $0.time == time } }
}
