import MillraceLimiterCore

/// What the open reservations hold of one counter, with its totals.
package struct HeldTokens: Sendable {
    /// One permit's part.
    package struct Share: Equatable, Sendable, BitwiseCopyable {
        /// When it was counted. That tells its window.
        let time: Int64
        /// The ``PlanID/number`` of the plan that has counted it.
        let plan: UInt32
        let tokens: Int64
        let credits: Int64
        /// The steady time at which its reservation expires.
        let deadline: Int64

        package init(of part: Reserved.Part, credits: Int64, deadline: Int64) {
            (time, plan, tokens, self.credits, self.deadline) = (
                part.time, part.plan.number, part.cost, credits, deadline
            )
        }
    }

    /// The sums of some shares, for each plan.
    private struct Sums: Sendable {
        private var all = ShortList<(plan: UInt32, tokens: Int128, credits: Int128)>()

        var holds: [PlanHold] {
            all.map {
                PlanHold(plan: $0.plan, tokens: Int64(clamping: $0.tokens), credits: Int64(clamping: $0.credits))
            }
        }

        var total: Held {
            var (tokens, credits): (Int128, Int128) = (0, 0)
            for i in 0..<all.count { (tokens, credits) = (tokens + all[i].tokens, credits + all[i].credits) }
            return (Int64(clamping: tokens), Int64(clamping: credits))
        }

        mutating func add(_ share: Share, times: Int128) {
            let at: Int = (0..<all.count).first { all[$0].plan == share.plan } ?? all.count
            if at == all.count { all.append((share.plan, 0, 0)) }
            all[at].tokens += times * Int128(share.tokens)
            all[at].credits += times * Int128(share.credits)
        }
    }

    /// By time. One that has ended keeps its place until half of them have, so that no end moves the others.
    private var shares: [(share: Share, isOpen: Bool)] = []
    private var openCount: Int = 0
    private var sums = Sums()

    package init() {}

    /// When the oldest share was counted.
    package var earliest: Int64? { shares.first(where: \.isOpen)?.share.time }

    package func total(since start: Int64) -> Held { sums(in: place(of: start)..<shares.count).total }

    func byPlan(from start: Int64, to end: Int64) -> [PlanHold] {
        sums(in: place(of: start)..<place(of: max(start, end))).holds
    }

    /// It walks the shares inside the range or those outside, whichever are fewer.
    private func sums(in range: Range<Int>) -> Sums {
        guard 2 * range.count > shares.count else {
            return shares[range].reduce(into: Sums()) { if $1.isOpen { $0.add($1.share, times: 1) } }
        }
        var rest: Sums = sums
        for (share, isOpen) in shares[..<range.lowerBound] where isOpen { rest.add(share, times: -1) }
        for (share, isOpen) in shares[range.upperBound...] where isOpen { rest.add(share, times: -1) }
        return rest
    }

    package func firstDeadline(since start: Int64) -> Int64? {
        shares[place(of: start)...].lazy.filter(\.isOpen).map(\.share.deadline).min()
    }

    package mutating func add(_ share: Share) {
        sums.add(share, times: 1)
        openCount += 1
        let at: Int = place(of: share.time)
        if at < shares.count, !shares[at].isOpen {
            shares[at] = (share, true)
        } else {
            shares.insert((share, true), at: at)
        }
        precondition(at + 1 == shares.count || share.time <= shares[at + 1].share.time, "the shares are out of order")
    }

    /// Returns how many shares remain.
    package mutating func remove(_ share: Share) -> Int {
        sums.add(share, times: -1)
        openCount -= 1
        guard let at = shares[place(of: share.time)...].firstIndex(where: { $0.isOpen && $0.share == share }) else {
            preconditionFailure("a reservation ends with a share that it has not added: \(share)")
        }
        shares[at].isOpen = false
        if shares.count > 2 * openCount { shares.removeAll { !$0.isOpen } }
        assert(openCount > 0 || sums.total == (0, 0), "tokens are held without a reservation")
        return openCount
    }

    /// The place of the first share that is not earlier than `time`.
    private func place(of time: Int64) -> Int {
        var (low, high): (Int, Int) = (0, shares.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if shares[middle].share.time < time { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
