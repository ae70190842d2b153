/// What the open reservations hold of one counter, with its total.
struct HeldTokens: Sendable {
    /// One permit's part.
    struct Share: Equatable, Sendable, BitwiseCopyable {
        /// When it was counted. That tells its window.
        let time: Int64
        let tokens: Int64
        let credits: Int64
        /// The steady time at which its reservation expires.
        let deadline: Int64
    }

    /// By time. One that has ended keeps its place until half of them have, so that no end moves the others.
    private var shares: [(share: Share, isOpen: Bool)] = []
    private var openCount: Int = 0
    private var tokens: Int128 = 0
    private var credits: Int128 = 0

    /// When the oldest share was counted.
    var earliest: Int64? { shares.first(where: \.isOpen)?.share.time }

    /// It walks only the shares of earlier windows.
    func total(since start: Int64) -> Held {
        var (tokens, credits): (Int128, Int128) = (tokens, credits)
        for (share, isOpen) in shares[..<place(of: start)] where isOpen {
            (tokens, credits) = (tokens - Int128(share.tokens), credits - Int128(share.credits))
        }
        return (Int64(clamping: tokens), Int64(clamping: credits))
    }

    func firstDeadline(since start: Int64) -> Int64? {
        shares[place(of: start)...].lazy.filter(\.isOpen).map(\.share.deadline).min()
    }

    mutating func add(_ share: Share) {
        (tokens, credits) = (tokens + Int128(share.tokens), credits + Int128(share.credits))
        openCount += 1
        let at: Int = place(of: share.time)
        if at < shares.count, !shares[at].isOpen {
            shares[at] = (share, true)
        } else {
            shares.insert((share, true), at: at)
        }
    }

    /// Returns how many shares remain.
    mutating func remove(_ share: Share) -> Int {
        (tokens, credits) = (tokens - Int128(share.tokens), credits - Int128(share.credits))
        openCount -= 1
        let at: Int = shares[place(of: share.time)...].firstIndex { $0.isOpen && $0.share == share }!
        shares[at].isOpen = false
        if shares.count > 2 * openCount { shares.removeAll { !$0.isOpen } }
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
