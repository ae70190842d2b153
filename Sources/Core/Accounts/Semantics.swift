/// What the entries of one log format mean. Every replica judges each entry, also those of an old log, and also beside
/// nodes of an earlier release. So a mend that changes a stored result is a switch here, and the old way stays.
package struct Semantics: Equatable, Sendable {
    private let format: UInt8

    package static let newest = Semantics(logFormat: 14)

    package init(logFormat: UInt8) { format = logFormat }

    /// False in format 11.
    var knowsCalls: Bool { format >= 12 }
    /// False before format 13, when all rates were at the owners, and only each key's last window was kept.
    var knowsRates: Bool { format >= 13 }

    // MARK: Format 14

    /// A change of rate forgets the waiting turns, so tokens can come back ahead of them.
    var forgetsTurnsAtNewRate: Bool { format < 14 }
    /// Notices take a waiting call's tokens for spent, and refunds its credits.
    var spendsWaitingCalls: Bool { format < 14 }
    /// A key lends although the log cannot note the loan, and a refund then returns nothing.
    var losesCountOfLoans: Bool { format < 14 }
    /// Past usage expires by the cluster's clock, however that leaps, and goes early when memory is short.
    var dropsUsageEarly: Bool { format < 14 }
    /// An erasure misses lost periods, deleted rules and open reservations, and removes entries from the history.
    var erasesInPart: Bool { format < 14 }
    /// Gifts share a list with other changes, and those of a large request are in none.
    var forgetsGifts: Bool { format < 14 }
    /// A call that can never pass moves its rules to the log all the same.
    var movesForHopelessCalls: Bool { format < 14 }
    /// Whether snapshots have the fields that these mends need.
    var storesLedger: Bool { format >= 14 }
}
