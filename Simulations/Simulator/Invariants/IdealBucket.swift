package import MillraceLimiterCore

/// The checker of the first promise: no interval admits more than `burst + rate * length * (1 + rho)`
/// (docs/internals/proof.md).
///
/// Tell it what has happened to one key, in any order, and then ask for its levels. A caller knows only that it was
/// admitted between its request and the answer, so each event has a range of times. The bucket gives the benefit of
/// the doubt: an excess is certain, whenever in its range each event took place.
package struct IdealBucket {
    package enum Size {
        case tokens(Double)
        /// Nanoseconds of virtual time. Unlike tokens, they are exact in a bucket that takes decades to fill.
        case span(Int64)
    }

    /// The bucket after an admission.
    package struct Level {
        /// How many admissions it was told of before this one.
        package var admission: Int
        /// The latest time of the admission.
        package var time: Int64
        /// The tokens that were admitted beyond the limit. If it is negative, so many are left at most.
        package var excess: Double
    }

    /// A change of all intervals that begin by `start`, and do not end before `end`.
    private struct Step {
        enum Kind { case admission(Int), trial(Int), adjustment }

        var kind: Kind
        var size: Int128
        var start: Int64
        var end: Int64

        var isJudged: Bool { if case .adjustment = kind { false } else { true } }
        /// Whether the fullest interval may begin with it.
        var opens: Bool { isJudged || size > 0 }
    }

    /// Sizes are in these parts of a nanosecond, so that the refill with its drift is a whole number.
    private static let parts: Int128 = 1_000_000_000

    private let partsPerToken: Double
    private let rho: Int128
    private var capacity: Int128 = 0
    private var steps: [Step] = []
    private var admissions: Int = 0

    /// A full bucket that regains a token every `interval` nanoseconds.
    ///
    /// Clocks may differ by `rho` parts in 10^9. For worse clocks than promised, `stretch` enlarges the burst likewise.
    package init(interval: Double, burst: Size, rho: Int64, stretch: Int64 = 0) {
        partsPerToken = interval * Double(Self.parts)
        self.rho = Int128(rho)
        let full: Int128 = parts(of: burst)
        // Clocks round to whole nanoseconds, and tokens to 53 bits.
        let rounding: Int128 = if case .tokens = burst { 2 * Self.parts + full >> 40 } else { 2 * Self.parts }
        capacity = full + rounding + (full / Self.parts + Self.parts) * Int128(stretch)
    }

    /// A full bucket with these terms, less the nanoseconds that are kept in `reserve`.
    package init(_ terms: BucketTerms, reserve: Int64 = 0, rho: Int64, stretch: Int64 = 0) {
        self.init(interval: 1 / terms.worth(of: 1), burst: .span(terms.tolerance - reserve), rho: rho, stretch: stretch)
    }

    /// A full bucket with the fastest rate and the largest burst of all these terms; nil if there are none.
    package init?(widestOf terms: [BucketTerms], for priority: Priority = .critical, rho: Int64, stretch: Int64 = 0) {
        guard let rate: Double = terms.map({ $0.worth(of: 1) }).max(),
            let burst: Double = terms.map({ $0.worth(of: $0.room(for: priority)) }).max()
        else { return nil }
        self.init(interval: 1 / rate, burst: .tokens(burst), rho: rho, stretch: stretch)
    }

    // MARK: - What has happened

    /// Takes tokens, which count in the intervals that contain both times.
    ///
    /// For a request that waits for its turn, the times are when it is due. Another clock than the bucket's has timed
    /// the `wait` (proof, "Waiting").
    package mutating func admit(_ size: Size, from earliest: Int64, to latest: Int64, wait: Int64 = 0) {
        let drift: Int128 = (Int128(wait) * rho + Self.parts - 1) / Self.parts
        let (start, end) = (Int64(clamping: Int128(earliest) - drift), Int64(clamping: Int128(latest) + drift))
        steps.append(Step(kind: .admission(admissions), size: parts(of: size), start: start, end: end))
        admissions += 1
    }

    /// Judges a request that is due `wait` after `time`, but takes no tokens for it.
    package mutating func tryToAdmit(_ size: Size, at time: Int64, wait: Int64 = 0) {
        steps.append(Step(kind: .trial(admissions), size: parts(of: size) - refill(in: wait), start: time, end: time))
        admissions += 1
    }

    /// Takes tokens as ``admit(_:from:to:wait:)`` does, but may leave a debt. A negative size corrects an admission.
    package mutating func charge(_ size: Size, from earliest: Int64, to latest: Int64) {
        steps.append(Step(kind: .adjustment, size: parts(of: size), start: earliest, end: latest))
    }

    /// Returns tokens, which are subtracted in the intervals that contain any time between the two.
    package mutating func giveBack(_ size: Size, from earliest: Int64, to latest: Int64) {
        steps.append(Step(kind: .adjustment, size: -parts(of: size), start: latest, end: earliest))
    }

    // MARK: - The verdict

    /// The level after each admission, in the order of their times.
    package func levels() -> [Level] { levels(countingExcess: true) }

    /// The level with the most excess, which is 0 or less if the promise was kept; nil without admissions.
    package func worstLevel() -> Level? { levels().max { $0.excess < $1.excess } }

    /// The admissions that the bucket would have refused. They take no tokens, so one too many counts once.
    package func admissionsOverLimit() -> [Int] {
        levels(countingExcess: false).filter { $0.excess > 0 }.map(\.admission)
    }

    /// Enters the steps in the order of their ends, into a list in the order of their starts. Each suffix of that list
    /// is then an interval that ends now.
    private func levels(countingExcess: Bool) -> [Level] {
        let byStart: [Int] = order(by: \.start) { $0.opens }
        var places = [Int](repeating: 0, count: steps.count)
        for (place, index) in byStart.enumerated() { places[index] = place }
        var intervals = SuffixSums(count: steps.count)
        var levels: [Level] = []
        for index in order(by: \.end, first: { !$0.isJudged }) {
            let step: Step = steps[index]
            intervals.set(places[index], to: step.size, bonus: step.opens ? refill(in: step.start) : nil)
            let excess: Double = Double(intervals.best - refill(in: step.end) - capacity) / partsPerToken
            switch step.kind {
            case .admission(let number):
                levels.append(Level(admission: number, time: step.end, excess: excess))
                if excess > 0, !countingExcess { intervals.set(places[index], to: 0, bonus: nil) }
            case .trial(let number):
                levels.append(Level(admission: number, time: step.end, excess: excess))
                intervals.set(places[index], to: 0, bonus: nil)
            case .adjustment: break
            }
        }
        return levels
    }

    /// The indexes of the steps by one of their times. Within an instant, some come `first`.
    private func order(by time: (Step) -> Int64, first: (Step) -> Bool) -> [Int] {
        let keys: [Int128] = steps.map { 2 * Int128(time($0)) + (first($0) ? 0 : 1) }
        return steps.indices.sorted { keys[$0] < keys[$1] }
    }

    private func refill(in time: Int64) -> Int128 { Int128(time) * (Self.parts + rho) }

    private func parts(of size: Size) -> Int128 {
        switch size {
        case .span(let span): Int128(span) * Self.parts
        // No bucket holds a thousandth of this bound, and no sum of such sizes overflows.
        case .tokens(let tokens): Int128(max(-0x1p100, min(0x1p100, tokens * partsPerToken)))
        }
    }
}
