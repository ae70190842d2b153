import LimiterCore

/// How fast a holder is asked for a key's tokens. It sizes its allowances by that.
struct Demand {
    /// The time constant of ``level``, in nanoseconds.
    private static let memory: Double = 50_000_000

    /// The demand relative to the refill rate: at 1, tokens are requested as fast as they refill.
    private(set) var level: Double = 0
    /// The virtual time asked for since ``updatedAt``.
    private var asked: Amount
    private(set) var updatedAt: ClockTime

    init(asked: Int64, now: ClockTime) {
        self.asked = Amount(asked)
        updatedAt = now
    }

    /// Whether a request has ever counted. Spending from the table keeps demand up, but must not start it: charges and
    /// reservations also spend there, from what a reservation has just put back.
    var hasBegun: Bool { level > 0 || asked > .zero }

    /// Whether next to nothing has been asked for lately.
    var isNegligible: Bool { level <= 0.001 && asked <= .zero }

    /// Notes that this many nanoseconds of virtual time were asked for.
    mutating func add(_ time: Int64) { asked += time }

    mutating func refresh(now: ClockTime) {
        let elapsed = Double(now - updatedAt)
        guard elapsed >= 1_000_000 else { return }
        level += elapsed / (elapsed + Demand.memory) * (Double(asked.value) / elapsed - level)
        (asked, updatedAt) = (.zero, now)
    }
}
