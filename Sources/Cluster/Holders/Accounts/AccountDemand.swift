import MillraceLimiterCore

/// What a holder's callers have asked of one account lately. It sizes the account's allowances.
struct AccountDemand {
    /// The beginning of the current period.
    private var since: ClockTime
    /// The requests and the admitted tokens of this period and of the last one.
    private var requests: (current: Int64, previous: Int64) = (0, 0)
    private var tokens: (current: Int64, previous: Int64) = (0, 0)

    private static let period: Int64 = 500_000_000
    /// An account with fewer requests in two periods is quiet, and the log decides each of them.
    private static let busyRequests: Int64 = 16

    init(now: ClockTime) { since = now }

    mutating func add(requests more: Int64, tokens admitted: Int64, now: ClockTime) {
        let periods: Int64 = (now - since) / AccountDemand.period
        if periods > 0 {
            since = since + periods * AccountDemand.period
            requests = (0, periods > 1 ? 0 : requests.current)
            tokens = (0, periods > 1 ? 0 : tokens.current)
        }
        requests.current = (Amount(requests.current) + more).value
        tokens.current = (Amount(tokens.current) + admitted).value
    }

    var isBusy: Bool { (Amount(requests.current) + requests.previous).value >= AccountDemand.busyRequests }

    /// A quarter of a second's spending. A holder has at most two allowances of an account, so a crash costs the key
    /// no more than it has spent in half a second.
    var want: Int64 { isBusy ? max(tokens.current, tokens.previous) / 2 : 0 }
}
