import MillraceLimiterCore
import MillraceSimulator

/// What one key has used in the windows of its quotas.
struct WindowCounts {
    private struct Window: Hashable {
        var counter: UInt64
        var end: Int64
    }

    /// What the wall clocks showed when the run began.
    private let wallStart: Int64
    private var used: [Window: Int64] = [:]
    /// The windows that were open at the start. Their ends are not exact.
    private var earlier: [UInt64: (end: Int64, used: Int64)] = [:]
    private var latestEnds: [UInt64: Int64] = [:]
    /// The requests of each sliding quota, with the times between which they were decided.
    private var slides: [UInt64: [(asked: Int64, heard: Int64, cost: Int64)]] = [:]
    private let doubt: Doubt

    /// What to do with tokens of a sliding quota that may have come back just before a request, or just after it.
    enum Doubt { case countAsUsed, countAsFree }

    init(wallStart: Int64, doubt: Doubt, beside other: OtherUsage) {
        (self.wallStart, self.doubt) = (wallStart, doubt)
        for (period, (time, tokens)) in other.ofQuotas {
            if period.isSliding {
                slides[period.counter, default: []].append((time, time + OtherUsage.delay, tokens))
            } else if let open = earlier[period.counter], open.end > wallStart + time {
                earlier[period.counter] = (open.end, (Amount(open.used) + tokens).value)
            } else {
                earlier[period.counter] = (period.end(ofWindowAt: wallStart + time), tokens)
            }
        }
        latestEnds = earlier.mapValues(\.end)
    }

    private func usage(of window: Window) -> Int64 {
        used[window] ?? earlier[window.counter].flatMap {
            abs($0.end - window.end) < 10 * OtherUsage.delay ? $0.used : nil
        } ?? 0
    }

    func haveRoom(for request: SeenRequest, in quotas: [Quota]) -> Bool {
        quotas.indices.allSatisfy { i in
            let taken: Int64 =
                quotas[i].period.isSliding
                ? usage(of: quotas[i], at: request) : usage(of: window(of: request, quotas, i))
            return taken <= quotas[i].tokens - request.cost
        }
    }

    /// The tokens of a sliding quota that have not come back.
    private func usage(of quota: Quota, at request: SeenRequest) -> Int64 {
        let length: Int64 = quota.period.length
        let late: Int64 = quota.tokens > SlidingUsage.maximumCount ? length / SlidingUsage.parts : 0
        return slides[quota.period.counter, default: []].lazy.filter {
            doubt == .countAsUsed
                ? $0.heard + length + late > request.asked
                : $0.heard <= request.heard && min($0.asked, request.asked) + length > request.heard
        }.reduce(Amount.zero) { $0 + $1.cost }.value
    }

    mutating func add(_ request: SeenRequest, to quotas: [Quota], where counts: (Quota) -> Bool) {
        for i in quotas.indices where counts(quotas[i]) {
            if case .sliding(let length) = quotas[i].period {
                slides[quotas[i].period.counter, default: []].removeAll { $0.heard + 2 * length < request.asked }
                slides[quotas[i].period.counter, default: []].append((request.asked, request.heard, request.cost))
                continue
            }
            let window: Window = window(of: request, quotas, i)
            used[window] = (Amount(usage(of: window)) + request.cost).value
            latestEnds[window.counter] = max(latestEnds[window.counter] ?? 0, window.end)
        }
    }

    /// The window that the answer names. An answer of `onIsolation` names none, so its time decides.
    private func window(of request: SeenRequest, _ quotas: [Quota], _ i: Int) -> Window {
        let (period, wall) = (quotas[i].period, wallStart + request.heard)
        let named: Int64? = i < request.windowEnds.count ? request.windowEnds[i] : nil
        let open: Int64? = latestEnds[period.counter].flatMap { $0 > wall ? $0 : nil }
        return Window(counter: period.counter, end: named ?? open ?? period.end(ofWindowAt: wall))
    }
}
