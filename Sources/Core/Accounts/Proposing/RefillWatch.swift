package import MillraceBasics
package import MillraceLimiterCore

/// One process's estimates of the ``RefillClock``. While the process leads, it makes each batch's reading from them.
package struct RefillWatch: Sendable {
    private struct Anchor {
        var estimate: RefillClock.Estimate
        var at: ClockTime

        func estimate(at now: ClockTime, drift: DriftBound) -> RefillClock.Estimate {
            estimate.after(now - at, drift: drift)
        }
    }

    /// `applied` comes from the batches that this process has applied, and `saved` from the previous process's file.
    /// They are kept apart, so that the replay of old batches does not replace the file's estimate.
    private var applied: Anchor?
    private var saved: Anchor?
    /// The last estimates that the other nodes have sent to this node as their leader.
    private var heard: [NodeID: [Anchor]] = [:]
    /// The run that this process leads.
    private var own: (run: UInt64, term: UInt64, since: ClockTime)?
    private var numbers: SplitMix64

    /// `seed` differs from that of all other processes.
    package init(seed: UInt64) { numbers = SplitMix64(seed: seed) }

    /// Takes the estimate that the previous process has stored. It was right at the time `at` of this process's clock.
    package mutating func resume(from estimate: RefillClock.Estimate, at: ClockTime) {
        saved = Anchor(estimate: estimate, at: at)
    }

    /// Notes the clock after a batch, unless an earlier batch of the run gives a later estimate because this one was
    /// slow.
    package mutating func saw(_ clock: RefillClock, drift: DriftBound, now: ClockTime) {
        let known: RefillClock.Estimate? = applied?.estimate(at: now, drift: drift)
        guard known?.run != clock.run || known!.time < clock.time else { return }
        applied = Anchor(estimate: RefillClock.Estimate(run: clock.run, time: clock.time, isCertain: true), at: now)
    }

    /// Takes another node's ``estimates(drift:now:)``, which were right at `now` or before.
    package mutating func hear(_ estimates: [RefillClock.Estimate], from node: NodeID, now: ClockTime) {
        heard[node] = estimates.map { Anchor(estimate: $0, at: now) }
    }

    /// This process's clock may have stopped or jumped. The time until its last `trusted` reading still counts.
    package mutating func distrustClock(since trusted: ClockTime?, drift: DriftBound, now: ClockTime) {
        func moved(_ anchor: Anchor) -> Anchor {
            Anchor(estimate: anchor.estimate(at: trusted ?? anchor.at, drift: drift), at: now)
        }
        (applied, saved, heard, own) = (applied.map(moved), saved.map(moved), [:], nil)
    }

    /// What this process knows by itself: at most two estimates.
    package func estimates(drift: DriftBound, now: ClockTime) -> [RefillClock.Estimate] {
        [applied, saved].compactMap { $0?.estimate(at: now, drift: drift) }.filter { $0.run != 0 }
    }

    /// The best estimate of the log's last run, for the next process; nil if there is none.
    package func estimate(of clock: RefillClock, drift: DriftBound, now: ClockTime) -> RefillClock.Estimate? {
        estimates(drift: drift, now: now).filter { $0.run == clock.run }.max { $0.time < $1.time }
    }

    /// The reading for a batch that this process appends now, as the node `leader` in `term`.
    package mutating func reading(
        as leader: NodeID, in term: UInt64, voters: [NodeID], after clock: RefillClock, drift: DriftBound,
        now: ClockTime
    ) -> RefillClock.Reading {
        if own?.term != term {
            (own, heard) = ((max(1, numbers.next()), term, now), heard.filter { voters.contains($0.key) })
        }
        var reading = RefillClock.Reading(run: own!.run, elapsed: max(0, drift.shortest(max(0, now - own!.since))))
        guard clock.run != reading.run else { return reading }
        let votes: [[RefillClock.Estimate]] = voters.map { voter in
            voter == leader
                ? estimates(drift: drift, now: now) : (heard[voter] ?? []).map { $0.estimate(at: now, drift: drift) }
        }
        // The leader may not have applied the log's last batch yet. So it sends an estimate for every run that a voter
        // knows.
        let runs: [UInt64] = Set(votes.joined().map(\.run)).sorted()
        reading.estimates = runs.prefix(RefillClock.Reading.maximumEstimates).map {
            RefillWatch.agreed(on: $0, by: votes)
        }
        return reading
    }

    /// How far a run has come: as far as any node knows for certain, or as far as a majority says. Each machine has
    /// compared its wall clock only with itself, so it does no harm if the machines' clocks differ.
    private static func agreed(on run: UInt64, by votes: [[RefillClock.Estimate]]) -> RefillClock.Estimate {
        let known: [[RefillClock.Estimate]] = votes.map { $0.filter { $0.run == run } }
        let certain: Int64 = known.joined().filter(\.isCertain).map(\.time).max() ?? 0
        let byMajority: Int64 = known.map { $0.map(\.time).max() ?? 0 }.sorted(by: >)[votes.count / 2]
        return RefillClock.Estimate(run: run, time: max(certain, byMajority), isCertain: true)
    }
}
