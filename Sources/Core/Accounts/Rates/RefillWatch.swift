import MillraceBasics
package import MillraceLimiterCore

/// What one process knows of the ``RefillClock``. As a leader, it makes the readings from that.
package struct RefillWatch: Sendable {
    private struct Anchor {
        var estimate: RefillClock.Estimate
        var at: ClockTime

        func estimate(at now: ClockTime, drift: DriftBound) -> RefillClock.Estimate {
            estimate.after(now - at, drift: drift)
        }
    }

    /// From the batches that this process has applied, and from the file of the process before it. The replay of old
    /// batches must not replace the file's.
    private var applied: Anchor?
    private var saved: Anchor?
    /// The run that this process leads.
    private var own: (run: UInt64, term: UInt64, since: ClockTime)?
    private var numbers: SplitMix64

    /// `seed` differs from that of all other processes.
    package init(seed: UInt64) { numbers = SplitMix64(seed: seed) }

    /// Takes what the last process has stored. It was right at the time `at` of this process's clock.
    package mutating func resume(from estimate: RefillClock.Estimate, at: ClockTime) {
        saved = Anchor(estimate: estimate, at: at)
    }

    /// Notes the clock after a batch. A batch that was slow to come says less than an earlier one.
    package mutating func saw(_ clock: RefillClock, drift: DriftBound, now: ClockTime) {
        let known: RefillClock.Estimate? = applied?.estimate(at: now, drift: drift)
        guard known?.run != clock.run || known!.time < clock.time else { return }
        applied = Anchor(estimate: RefillClock.Estimate(run: clock.run, time: clock.time, isCertain: true), at: now)
    }

    /// This process's clock may have stopped or jumped. The time until its last `trusted` reading still counts.
    package mutating func distrustClock(since trusted: ClockTime?, drift: DriftBound, now: ClockTime) {
        func moved(_ anchor: Anchor) -> Anchor {
            Anchor(estimate: anchor.estimate(at: trusted ?? anchor.at, drift: drift), at: now)
        }
        (applied, saved, own) = (applied.map(moved), saved.map(moved), nil)
    }

    private func estimates(drift: DriftBound, now: ClockTime) -> [RefillClock.Estimate] {
        [applied, saved].compactMap { $0?.estimate(at: now, drift: drift) }
    }

    /// The best estimate of the log's last run, for the next process; nil if there is none.
    package func estimate(of clock: RefillClock, drift: DriftBound, now: ClockTime) -> RefillClock.Estimate? {
        estimates(drift: drift, now: now).filter { $0.run == clock.run }.max { $0.time < $1.time }
    }

    /// The reading for a batch that this process appends now, as the leader of `term`.
    package mutating func reading(in term: UInt64, after clock: RefillClock, drift: DriftBound, now: ClockTime)
        -> RefillClock.Reading
    {
        if own?.term != term { own = (max(1, numbers.next()), term, now) }
        var reading = RefillClock.Reading(run: own!.run, elapsed: max(0, drift.shortest(max(0, now - own!.since))))
        if clock.run != reading.run { reading.estimates = estimates(drift: drift, now: now) }
        return reading
    }
}
