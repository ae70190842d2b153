package import MillraceBasics
package import MillraceLimiterCore

/// The time by which the log's buckets refill (design, "The clock of rates").
///
/// It never gains on real time, so no rate admits too much. It also keeps counting through an election or an outage.
///
/// A *run* is a stretch in which one leader reads one clock that it trusts. Within a run, this clock follows the
/// leader's. So any node can estimate how far the run has come, even long after the leader has died. If the last batch
/// said 500 s and was applied an hour ago, the next run begins at 4,100 s, less the drift. Time that was lost before a
/// run is never made up, since calls were decided meanwhile.
package struct RefillClock: Hashable, Sendable {
    /// What a leader says with each batch.
    package struct Reading: Hashable, Sendable {
        /// A number that no other run has.
        package var run: UInt64
        /// The real time that has passed at least since the run began, in nanoseconds.
        var elapsed: Int64
        /// How far earlier runs would have come by now. Only the estimate of the log's last run counts, and only once.
        package var estimates: [Estimate] = []

        package static let maximumEstimates: Int = 32

        package init(run: UInt64, elapsed: Int64) { (self.run, self.elapsed) = (run, elapsed) }
    }

    /// A time that a run has reached at least.
    package struct Estimate: Hashable, Sendable {
        package var run: UInt64
        package var time: Int64
        /// False if the estimate rests on one machine's wall clock, after a reboot. The log gets only certain
        /// estimates.
        package var isCertain: Bool

        package init(run: UInt64, time: Int64, isCertain: Bool) {
            (self.run, self.time, self.isCertain) = (run, time, isCertain)
        }

        /// The estimate after this process's clock has counted `passed` nanoseconds. The drift is subtracted twice, for
        /// this process's clock and for the leader's.
        package func after(_ passed: Int64, drift: DriftBound) -> Estimate {
            let gain: Int64 = max(0, drift.shortest(max(0, drift.shortest(max(0, passed)))))
            return Estimate(run: run, time: min(Period.latestTime, (Amount(time) + gain).value), isCertain: isCertain)
        }
    }

    /// In nanoseconds.
    package var time: Int64 = 0
    /// 0 if the last batch had no reading.
    package private(set) var run: UInt64 = 0
    /// The ``time`` at which the run began.
    private var origin: Int64 = 0

    /// How far the wall clock of a machine may gain during an outage, in nanoseconds.
    package static let wallTolerance: Int64 = 1_000_000_000

    /// Takes a batch's reading.
    package mutating func advance(by batch: ClockReading) {
        var start: Amount = Amount(time) + batch.passed
        guard let reading = batch.refill else {
            (time, run) = (min(Period.latestTime, start.value), 0)
            return
        }
        if reading.run != run {
            for estimate in reading.estimates where estimate.run == run && run != 0 {
                start = max(start, Amount(estimate.time))
            }
            (run, origin) = (reading.run, min(Period.latestTime, start.value) - reading.elapsed)
        }
        time = max(time, min(Period.latestTime, (Amount(origin) + reading.elapsed).value))
    }

    package func encode(into writer: inout ByteWriter) {
        writer.write(time)
        writer.write(run)
        writer.write(origin)
    }
}

extension RefillClock {
    package init(from reader: inout ByteReader) throws(DecodingFailure) {
        (time, run, origin) = (try reader.readTime(), try reader.read(), try reader.read())
        guard origin.magnitude <= ByteReader.latestEnd else { throw DecodingFailure("no run began at \(origin)") }
    }
}

extension ByteWriter {
    package mutating func write(_ estimate: RefillClock.Estimate) {
        write(estimate.run)
        write(estimate.time)
        write(estimate.isCertain)
    }

    package mutating func write(_ reading: RefillClock.Reading) {
        write(reading.run)
        write(varying: reading.elapsed)
        write(UInt8(reading.estimates.count))
        for estimate in reading.estimates {
            write(estimate.run)
            write(estimate.time)
        }
    }
}

extension ByteReader {
    package mutating func readRefillEstimate() throws(DecodingFailure) -> RefillClock.Estimate {
        try RefillClock.Estimate(run: read(), time: readTime(), isCertain: readBool())
    }

    package mutating func readRefillReading() throws(DecodingFailure) -> RefillClock.Reading {
        var reading = try RefillClock.Reading(run: read(), elapsed: readVarying(upTo: Period.latestTime))
        for _ in 0..<(try readVarying(upTo: Int64(RefillClock.Reading.maximumEstimates))) {
            reading.estimates.append(try RefillClock.Estimate(run: read(), time: readTime(), isCertain: true))
        }
        return reading
    }
}
