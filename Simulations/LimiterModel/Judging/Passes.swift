/// What a key has passed under its rates, and the first promise about that: no interval has more tokens than the burst
/// and the interval's refill. If the limits have changed, the largest burst and the fastest rate count.
///
/// A call that waits passes at its turn. A reservation counts whole until it ends, and then with what it has used.
struct Passes {
    private struct Pass {
        var ticket: Witness.Ticket?
        /// Its call's idempotency key, and until when an undo gives its tokens back.
        var id: String?
        var heldUntil: Double = 0
        /// Fewer than 0 were given back.
        var tokens: Int
        /// It counts in the intervals that begin by `earliest`, and do not end before `latest`.
        var earliest: Double
        var latest: Double
        var burst: Int = 0
        /// The fastest rate that its key may have had since.
        var fastest: Double = 0
    }

    private var passes: [Pass] = []

    /// Older passes are forgotten, which only allows more.
    private static let maximumCount: Int = 48

    mutating func add(_ taken: Witness.Taken, within moment: ClosedRange<Double>, underOneOf limits: [Model.Limits]) {
        let rates: [Model.Rate] = limits.compactMap(\.rate)
        guard !rates.isEmpty, rates.count == limits.count else { return }
        // A rate forgets the part of a charge that it cannot owe.
        if taken.isCharge, rates.contains(where: { taken.dueIn >= $0.longestDebt - 10 }) { return }
        // A charge's tokens are used at once, and are paid for when its debt ends.
        let pass = Pass(
            ticket: taken.ticket, id: taken.id, heldUntil: moment.upperBound + taken.dueIn + taken.life,
            tokens: taken.tokens,
            earliest: moment.lowerBound + (taken.isCharge ? 0 : taken.dueIn), latest: moment.upperBound + taken.dueIn,
            burst: rates.map(\.burst).max()!)
        passes = passes.suffix(Passes.maximumCount - 1) + [pass]
    }

    /// Tokens that are given back by their number count in every interval that may have them.
    mutating func giveBack(_ tokens: Int, at moment: ClosedRange<Double>) {
        passes.append(Pass(tokens: -tokens, earliest: moment.upperBound, latest: moment.lowerBound))
    }

    mutating func reduce(_ ticket: Witness.Ticket, to tokens: Int) {
        guard let at = passes.lastIndex(where: { $0.ticket == ticket && $0.tokens > tokens }) else { return }
        passes[at].tokens = tokens
    }

    /// Notes that a reservation may hold its tokens until this time.
    mutating func hold(_ ticket: Witness.Ticket, until time: Double) {
        for i in passes.indices where passes[i].ticket == ticket {
            passes[i].heldUntil = max(passes[i].heldUntil, time)
        }
    }

    mutating func undo(_ id: String, at time: Double) {
        for i in passes.indices where passes[i].id == id && time < passes[i].heldUntil { passes[i].tokens = 0 }
    }

    /// Notes rates that may be in force from now on.
    mutating func mayDrain(underOneOf limits: [Model.Limits]) {
        guard let fastest = limits.compactMap(\.rate?.perSecond).max() else { return }
        for i in passes.indices { passes[i].fastest = max(passes[i].fastest, fastest) }
    }

    /// Describes an interval that has passed too much; nil if there is none.
    var excess: String? {
        let ordered: [Pass] = passes.sorted { $0.latest < $1.latest }
        for start in Set(passes.map(\.earliest)).sorted(by: >) {
            var (tokens, burst, perSecond): (Int, Int, Double) = (0, 0, 0)
            for pass in ordered where pass.earliest >= start {
                (tokens, burst, perSecond) = (
                    tokens + pass.tokens, max(burst, pass.burst), max(perSecond, pass.fastest)
                )
                let length: Double = pass.latest - start
                guard pass.tokens > 0, case let allowed = Double(burst) + perSecond * length, Double(tokens) > allowed
                else { continue }
                return
                    "passes \(tokens) tokens within \(Int(length.rounded(.up))) s, and its rate allows \(Int(allowed))"
            }
        }
        return nil
    }
}
