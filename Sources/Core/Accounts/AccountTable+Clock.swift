import MillraceLimiterCore

// An operator sets the cluster's clock to the wall clocks. What lasts for a duration keeps the time that it has left,
// and windows of the calendar keep their dates.

/// One such step of the cluster's clock.
struct ClockStep: Hashable, Sendable {
    var by: Int64
    /// The time after it.
    var to: Int64

    /// Counters name the steps that they have seen in one byte.
    static let maximumCount: Int = 255
    /// A smaller offset ends by itself within ten seconds.
    static let smallest: Int64 = 1_000_000_000
}

extension ClusterClock {
    /// The part of an operator's step that moves what began at `start`. A step that undoes a leap leaves alone what
    /// began before the leap.
    func part(of step: Int64, forTimesFrom start: Int64) -> Int64 {
        step < 0 && retentionLimit != .max && start <= min(retentionLimit, time + step) ? 0 : step
    }
}

extension AccountTable {
    /// A counter does not know its period. So all move here, and ``datedAgain(_:by:)`` corrects those of the calendar.
    mutating func setClockToWall() {
        let (old, step): (ClusterClock, Int64) = (clock, -clock.offset)
        clock.retentionLimit = .max
        guard abs(step) >= ClockStep.smallest else { return }
        forgetPrecedents()
        keys.changeCounters { [era] known in
            var counter: Counter = known
            if known.era == era, old.part(of: step, forTimesFrom: known.start) == 0 {
                counter.era &+= 1
            } else {
                (counter.start, counter.end) = (known.start.moved(by: step), known.end.moved(by: step))
            }
            let kept = UInt32(min(Int64(UInt32.max), max(0, Int64(known.keptUntil) + step >> 31 + 1)))
            counter.keptUntil = known.limit.isOfCaller ? kept : max(kept, known.keptUntil)
            return known.isOver(at: old) ? nil : counter
        }
        keys.changeNames { known in
            var name: AccountName = known
            (name.usedUntil, name.heldUntil) = (name.usedUntil.kept(after: step), name.heldUntil.kept(after: step))
            return old.isPast(known.keptUntil) ? nil : name
        }
        let oldBlocks: ShardedTable<Block> = blocks
        oldBlocks.forEach { id, block in
            var moved: Block = block
            moved.until = block.until.moved(by: step)
            store(block.until > old.time ? moved : nil, as: id)
        }
        (waitingCalls, erasures) = (OpenLoans(), Erasures())
        plain.move(by: step, from: old)
        books.move(by: step, from: old)
        kept.move(by: step, from: old)
        retention.move(by: step, from: old)
        planEnds.move(by: step)
        notices.move(by: step, from: old)
        holds.moveTimes { $0.moved(by: old.part(of: step, forTimesFrom: $0)) }
        (clock.time, clock.offset) = (min(Period.latestTime, clock.time.moved(by: step)), 0)
        clockSteps = (clockSteps + [ClockStep(by: step, to: clock.time)]).suffix(ClockStep.maximumCount)
        era &+= 1
        clock.birth = min(clock.birth, clock.time)
        guard step < 0, !semantics.dropsUsageEarly else { return }
        for account in kept.accounts { reopenKeptWindows(of: account) }
    }

    /// A counter after the steps that it has not seen. A window that opened too early joins the right one.
    func datedAgain(_ known: Counter, by terms: CounterTerms) -> Counter {
        var counter: Counter = known
        counter.era = era
        counter.outdateBill()
        guard terms.isFixed else { return counter }
        let steps: ArraySlice<ClockStep> = clockSteps.suffix(Int(era &- known.era))
        var opened: Int64 = known.start
        for step in steps.reversed() {
            (opened, counter.end) = (opened.moved(by: -step.by), counter.end.moved(by: -step.by))
        }
        for step in steps {
            // The right window may have had another calendar, and grants.
            let right: Bill.Window? = previousWindow(of: counter, terms).flatMap {
                $0.start <= step.to && step.to < $0.end ? $0 : nil
            }
            let end: Int64 = right?.end ?? terms.end(ofWindowAt: step.to)
            guard end <= opened else { continue }
            // What was counted in the window before must now come back to this one.
            let length: Int64 = terms.end(ofWindowAt: counter.end) - counter.end
            if counter.previousUsed > 0 {
                counter.start = counter.start.moved(by: min(0, counter.end - opened - 2 * length))
            }
            (counter.used, counter.previousUsed) = ((Amount(counter.used) + counter.previousUsed).value, 0)
            (opened, counter.end, counter.minutes, counter.isReset) = (step.to, end, 0, false)
            guard let right else { continue }
            counter.granted = min(Quota.maximumTokens, counter.granted + right.granted)
            terms.shorten(&counter, toBeginAt: right.start)
        }
        return counter
    }

    /// The window before a counter's, if the key has used it or got a grant for it.
    private func previousWindow(of counter: Counter, _ terms: CounterTerms) -> Bill.Window? {
        guard let bill = storedBill(of: counter, terms.id), bill.current.end == counter.end,
            bill.previous.end < counter.end, counter.previousUsed > 0 || bill.previous.granted > 0
        else { return nil }
        return bill.previous
    }
}

extension UInt32 {
    /// A time in the unit of ``Counter/keptUntil`` after a step. No step makes it earlier.
    func kept(after step: Int64) -> UInt32 { Swift.max(self, UInt32(clamping: Int64(self) + step >> 31 + 1)) }
}

extension Int64 {
    /// A time of the cluster's clock after a step.
    func moved(by step: Int64) -> Int64 {
        Swift.min(Period.latestTime + Period.lengths.upperBound, Swift.max(0, (Amount(self) + step).value))
    }
}
