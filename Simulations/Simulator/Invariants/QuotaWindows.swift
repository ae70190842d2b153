import MillraceLimiterCore

/// The windows of a key follow each other, and follow the wall clocks (docs/internals/proof.md, "Quotas").
///
/// - A window has its length, or ends where the calendar says. So none opens twice under another name.
/// - Once a caller has heard of a window, no later request is admitted in an earlier one.
/// - No window opens before a majority of the wall clocks has reached it, and none admits requests long after all wall
///   clocks have left it. With ``QuotaCounts``, right wall clocks thus keep each real window within its tokens.
/// - A rate beside the quotas keeps its own promise.
final class QuotaWindows: Invariant {
    private let rho: Int64
    /// How far the cluster's clock may be behind the slowest wall clock, besides drift, in nanoseconds.
    private let lag: Int64

    init(rho: Int64, lag: Int64) {
        (self.rho, self.lag) = (rho, lag)
        super.init("QuotaWindows")
    }

    override func ended(_ cluster: SimulatedCluster) {
        for ledger in cluster.quotaCallers.ledgers where !ledger.tariff.isBucket {
            for (index, terms) in ledger.tariff.windows.enumerated() {
                let windows = ledger.windows(index)
                if windows.count > 1 { cluster.marks.reach(.quotaWindow) }
                for window in windows { judgeTimes(of: window, terms, ledger) }
                judgeOrder(of: windows, terms, ledger)
            }
            if let rate = ledger.tariff.rate { judge(rate, ledger) }
        }
    }

    private func drift(in time: Int64) -> Int64 { Int64(Int128(time) * Int128(rho) / 1_000_000_000) }

    private func judgeTimes(of window: [QuotaLedger.Admission], _ terms: Tariff.Window, _ ledger: QuotaLedger) {
        let (end, last) = (window[0].end, window[window.count - 1].request)
        let first = window.min { $0.request.heard < $1.request.heard }!.request
        if case .duration = terms.kind {
        } else if end % terms.length != 0 {
            violated("a window of \(ledger.key) ends at \(end), which is no boundary", at: first.heard)
        }
        // Operations at one instant get times that are a nanosecond apart.
        let early = end - terms.length - first.wall.latest
        if early > drift(in: first.heard) + 1_000_000 {
            violated("a window of \(ledger.key) opened \(early) ns before a majority's wall clocks", at: first.heard)
        }
        let late = last.wall.earliest - end
        if late > lag + drift(in: last.asked) {
            violated("a window of \(ledger.key) admitted a request \(late) ns after its end", at: last.heard)
        }
    }

    private func judgeOrder(of windows: [[QuotaLedger.Admission]], _ terms: Tariff.Window, _ ledger: QuotaLedger) {
        // A reset ends one window early, and holders hear of that within a second.
        var resets = ledger.wasReset ? 1 : 0
        for (earlier, later) in zip(windows, windows.dropFirst()) {
            let opened = later.reduce(Int64.max) { min($0, $1.request.heard) }
            let isEarly = later[0].end - earlier[0].end < terms.length
            let last = earlier[earlier.count - 1].request
            if isEarly, resets == 0 || opened < ledger.change!.asked {
                violated("a window of \(ledger.key) opened before the last one had ended", at: opened)
            }
            if isEarly { resets = 0 }
            // A reset or a grant does not wait for the allowances of the last window.
            if last.asked - (ledger.wasReset || ledger.granted > 0 ? Tariff.second : 0) > opened {
                violated(
                    "\(ledger.key) was admitted \(last.asked - opened) ns after its next window opened", at: last.heard)
            }
        }
    }

    private func judge(_ rate: (perSecond: Int64, burst: Int64), _ ledger: QuotaLedger) {
        let interval: Double = 1e9 / Double(rate.perSecond)
        var bucket = IdealBucket(interval: interval, burst: .tokens(Double(rate.burst)), rho: rho)
        for admission in ledger.admissions(ofWindow: 0) {
            bucket.admit(.tokens(Double(admission.tokens)), from: admission.request.asked, to: admission.request.heard)
        }
        guard let worst = bucket.worstLevel(), worst.excess > 0 else { return }
        violated("the rate of \(ledger.key) admitted \(worst.excess) tokens too many", at: worst.time)
    }
}
