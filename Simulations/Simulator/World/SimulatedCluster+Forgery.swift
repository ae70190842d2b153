import MillraceHolders
import MillraceLimiterCore
import MillraceNodeRuntime
import Raft

/// Embedded clients that lie. Their reports pass all checks of a node, but their numbers are as wrong as possible.
///
/// Some even claim that a real bucket has another limit.
extension SimulatedCluster {
    /// Connects a client that sends `count` forged reports at once. The node may refuse any of them.
    func forge(_ count: Int, to i: Int, keys: [(rule: String, key: String)]) {
        guard nodes[i].process != nil, nodes[i].pausedUntil <= time else { return }
        let client = ClientID(nextConnection)
        nextConnection += 1
        act(i) { runtime, _ in runtime.clientConnected(client) }
        let conversation = draws.next(.forgery)
        for number in 1...UInt64(max(1, count)) {
            // Some reports are skipped, repeated, or belong to another conversation.
            let report = Report(
                conversation: draws.chance(permille: 900, .forgery) ? conversation : draws.next(.forgery),
                number: draws.chance(permille: 900, .forgery) ? number : max(1, extreme()),
                verdictsSeen: extreme() >> 1,
                items: (0...draws.below(4, .forgery)).compactMap { _ in forgedItem(keys, at: i) })
            let isRefused = act(i) { runtime, now in
                do throws(PeerViolation) { try runtime.receive(.report(report), from: client, now: now) } catch {
                    return true
                }
                return false
            }
            if isRefused { return }
        }
        marks.reach(.forgedReport)
    }

    private func forgedItem(_ keys: [(rule: String, key: String)], at i: Int) -> ReportItem? {
        guard let directory = nodes[i].process?.directory else { return nil }
        let isReal = !keys.isEmpty && draws.chance(permille: 500, .forgery)
        let key = isReal ? keys[draws.below(keys.count, .forgery)] : nil
        let bucket = key.flatMap { self.bucket(i, rule: $0.rule, key: $0.key) }
        let terms = bucket.flatMap { draws.chance(permille: 800, .forgery) ? $0.terms : nil } ?? forgedTerms()
        let name = ItemName(
            rule: Array((key?.rule ?? "").utf8), version: bucket?.ruleVersion ?? 0,
            key: key.map { Array($0.key.utf8) } ?? [UInt8(draws.below(256, .forgery))])
        let (range, id) = bucket.map { ($0.range, $0.id) } ?? directory.bucket(terms: terms, key: name.key)
        let units = min(2, terms.tolerance / terms.emissionInterval)
        let waiting = WaitingGroup(
            firstTicket: extreme() >> 1, count: UInt32(1 + draws.below(20, .forgery)),
            time: terms.emissionInterval * draws.within(0...units, .forgery),
            maximumWait: isReal ? 0 : draws.within(0...Rule.maximumDelay, .forgery))
        var item = ReportItem(range: range, id: id, terms: terms, used: Int64(extreme() >> 1))
        item.refused = UInt32(truncatingIfNeeded: extreme())
        item.want = Int64(extreme() >> 1)
        item.weight = UInt32(1 + draws.below(Int(Report.maximumClientWeight), .forgery))
        item.waiting = draws.chance(permille: 500, .forgery) ? [waiting] : []
        item.name = name
        return item
    }

    /// Terms of a bucket that does not exist. Its times are between 100 ns and 36 years.
    private func forgedTerms() -> BucketTerms {
        let units = Int64(1 + draws.below(5, .forgery))
        let interval = min(Limit.maximumTolerance / units, max(1, Int64(extreme() >> 4)))
        return BucketTerms(
            emissionInterval: interval, tolerance: interval * units, unit: 1,
            isExact: draws.chance(permille: 200, .forgery))
    }

    /// A number of any size: small, large, or next to a power of two.
    private func extreme() -> UInt64 {
        let number = UInt64.max >> UInt64(draws.below(64, .forgery))
        return draws.chance(permille: 500, .forgery) ? number : number &+ 1
    }
}
