import MillraceLimiterCore

/// The second promise for quotas (docs/internals/proof.md, "What a quota can lose").
///
/// It looks at keys as a caller does, and compares the tokens that are used with those that callers have got. The
/// difference is the key's *loss*. A loss below zero means that usage was forgotten. It has three parts:
/// 1. The run's own faults have cost quiet keys only their requests in flight, and busy ones two seconds each.
/// 2. Without a fault, a key gets its whole quota, and a reset or a grant acts everywhere within a second.
/// 3. One more fault, alone, costs a busy key no more than the promise says, and undoes no confirmed change.
final class QuotaAudit {
    private static let second = Tariff.second

    private let schedule: Schedule
    private let cluster: SimulatedCluster
    private let driver: QuotaDriver
    private var violations: [Invariant.Violation] = []

    init(_ schedule: Schedule, _ cluster: SimulatedCluster) {
        (self.schedule, self.cluster, driver) = (schedule, cluster, QuotaDriver(cluster: cluster))
    }

    /// Runs a healed cluster without load through the audit, and returns the violations.
    func run() -> [Invariant.Violation] {
        cluster.trace.note("phase", at: cluster.time, [("what", .text("audit of quotas"))])
        judgeRun()
        judgeCalm()
        judgeFault()
        cluster.marks.reach(.quotasAudited)
        return violations
    }

    /// How often a node has fallen so far behind that it got a snapshot. That is a fault too: the snapshot hides the
    /// answers to its operations. Runs whose logs keep no entries provoke it at any time.
    private var snapshots: Int64 { Int64(cluster.marks[.snapshotAdopted]) }

    private func judgeRun() {
        let isCalm = schedule.faults.isEmpty && schedule.profile == Profile.calm.rawValue
        let faults = Int64(schedule.faults.count + 1) + snapshots
        let keys = cluster.quotaCallers.ledgers.filter { $0.change == nil && !$0.tariff.isBucket }
        judge(keys, "in the run") { key in
            guard !isCalm else { return 0 }
            // The rest of a reservation is in flight on its way back.
            let returning = key.requests.reduce(0) { $0 + $1.returned }
            guard key.requests.count(where: { $0.cost > 0 }) > QuotaDriver.quietRequests else { return returning }
            return returning + faults * key.busiest(2 * QuotaAudit.second)
        }
    }

    private func judgeCalm() {
        let second = QuotaAudit.second
        let (key, tokens, before) = (cluster.newKey(.daily), Tariff.daily.windows[0].tokens, snapshots)
        driver.use(key, times: cluster.draws.within(20...80, .quotas), after: 0, during: second / 2, isPlain: true)
        cluster.run(for: second / 2 + 3 * second)
        let rest = tokens - key.admissions(ofWindow: 0).tokens - inFlight(key)
        guard decide(key, cost: rest)?.isAllowed == true || snapshots > before else {
            return violated("\(key.key) does not get the last \(rest) tokens of its quota")
        }
        // Holders remember these refusals.
        let places = driver.places(for: key.tariff)
        for place in places { for _ in 0..<4 { cluster.ask(key, at: place) } }
        cluster.run(for: second / 5)
        let action: KeyRequest.Action = cluster.draws.chance(permille: 500, .quotas) ? .reset : .grant(tokens)
        guard confirm(action, of: key) else { return }
        cluster.run(for: second)
        let requests = places.compactMap { cluster.ask(key, at: $0) }
        _ = cluster.run(atMost: 3 * second) { _ in requests.allSatisfy { $0.decision != nil } }
        for request in requests where request.decision?.outcome == .limited {
            violated("\(key.key) is refused at \(request.caller + 1) a second after \(action)")
        }
    }

    private func judgeFault() {
        let second = QuotaAudit.second
        let (quiet, busy, blocked) = (cluster.newKey(.daily), cluster.newKey(.ample), cluster.newKey(.ample))
        let length = cluster.draws.within(second / 2...3 * second / 2, .quotas)
        driver.use(quiet, times: QuotaDriver.quietRequests, after: 0, during: length, isPlain: true)
        driver.use(busy, times: cluster.draws.within(10...150, .quotas), after: 0, during: length, isPlain: true)
        let (end, before) = (cluster.time + length, snapshots)
        _ = confirm(.block(Tariff.blockTime), of: blocked)
        cluster.run(until: max(cluster.time, end))
        let single = SingleFault(cluster, longestOutage: second, .quotas)
        if !single.strike(cluster) { violated("ranges are not served after \(single.fault.text)") }
        cluster.run(for: 3 * second)
        judge([quiet, busy], "after \(single.fault.text)") {
            $0 === quiet || single.isClean && snapshots == before ? 0 : $0.busiest(2 * second)
        }
        // ``KeyChanges`` judges the answer.
        _ = decide(blocked, cost: 1)
    }

    // MARK: - Losses

    private func inFlight(_ key: QuotaLedger) -> Int64 { key.requests.reduce(0) { $0 + $1.tokensInFlight } }

    /// Checks that the open windows of each key have lost at most what is `allowed`, besides the requests in flight.
    private func judge(_ keys: [QuotaLedger], _ when: String, allowed: (QuotaLedger) -> Int64) {
        for (key, look) in zip(keys, look(at: keys)) {
            guard let look else {
                violated("nobody answers a look at \(key.key) \(when)")
                continue
            }
            for (index, standing) in look.standings.enumerated() {
                let windows = key.windows(index)
                if let last = windows.last, last[0].end > look.wall.latest + QuotaAudit.second,
                    last[0].end != standing.endsAt
                {
                    violated("the window of \(key.key) is forgotten \(when)")
                }
                let loss = standing.used - (windows.first { $0[0].end == standing.endsAt }?.tokens ?? 0)
                let most = allowed(key) + inFlight(key)
                if loss < 0 { violated("\(-loss) tokens of \(key.key) are forgotten \(when)") }
                if loss > most { violated("\(key.key) has lost \(loss) tokens \(when), and may lose \(most)") }
            }
        }
    }

    // MARK: - Asking

    private func anybody(for key: QuotaLedger) -> Int {
        let places = driver.places(for: key.tariff).filter { cluster.caller(at: $0) != nil }
        return places.isEmpty ? 0 : places[cluster.draws.below(places.count, .quotas)]
    }

    /// Looks at keys at random places, and tries again if nobody answers.
    private func look(at keys: [QuotaLedger]) -> [QuotaLedger.Request?] {
        var looks = [QuotaLedger.Request?](repeating: nil, count: keys.count)
        for _ in 0..<5 where looks.contains(where: { $0 == nil }) {
            let asked = keys.indices.map { looks[$0] ?? cluster.ask(keys[$0], at: anybody(for: keys[$0]), cost: 0) }
            _ = cluster.run(atMost: 3 * QuotaAudit.second) { _ in asked.allSatisfy { $0?.decision != nil } }
            looks = asked.map { $0?.isInFlight == false ? $0 : nil }
        }
        return looks
    }

    private func decide(_ key: QuotaLedger, cost: Int64) -> Decision? {
        let request = cluster.ask(key, at: anybody(for: key), cost: cost)
        _ = cluster.run(atMost: 5 * QuotaAudit.second) { _ in request?.decision != nil }
        return request?.decision
    }

    private func confirm(_ action: KeyRequest.Action, of key: QuotaLedger) -> Bool {
        let before = snapshots
        cluster.change(key, action, at: anybody(for: key))
        let isConfirmed = cluster.run(atMost: 6 * QuotaAudit.second) { _ in key.change?.confirmed != nil }
        if !isConfirmed, snapshots == before { violated("\(action) of \(key.key) is not confirmed without a fault") }
        return isConfirmed
    }

    private func violated(_ what: String) {
        violations.append(Invariant.Violation(time: cluster.time, invariant: "QuotaAudit", what: what))
    }
}
