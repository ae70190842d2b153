import MillraceBasics
import MillraceLimiterCore

/// An ended window that has left its key's counter.
package struct KeptWindow: Equatable, Sendable {
    /// Its ``Period/counter``.
    package let counter: UInt64
    package var used: Int64
    /// What was granted is only a part of its limit here.
    package var billed: Bill.Window

    package init(counter: UInt64, used: Int64, billed: Bill.Window) {
        (self.counter, self.used, self.billed) = (counter, used, billed)
    }

    /// Whether its dates stay when an operator sets the clock. Only the counters of durations are large and even.
    package var isFixed: Bool { KeptWindow.isFixed(counter) }

    static func isFixed(_ counter: UInt64) -> Bool { counter < Period.lengths.lowerBound || counter & 1 == 1 }

    /// Sorts windows by period and end. Two with the same end become one: the clock was set back in between.
    package static func ordered(_ windows: [KeptWindow]) -> [KeptWindow] {
        windows.sorted { ($0.counter, $0.billed.end) < ($1.counter, $1.billed.end) }.reduce(into: []) { all, window in
            var joined: KeptWindow = window
            if let last = all.last, (last.counter, last.billed.end) == (window.counter, window.billed.end) {
                joined.used = (Amount(all.removeLast().used) + window.used).value
                joined.billed.fromCredits = (Amount(last.billed.fromCredits) + window.billed.fromCredits).value
            }
            all.append(joined)
        }
    }

    // MARK: Packing

    /// Says how a window differs from the one before it.
    private struct Flags: OptionSet {
        let rawValue: UInt8

        static let otherPeriod = Flags(rawValue: 1)
        static let otherPlan = Flags(rawValue: 2)
        static let otherLimit = Flags(rawValue: 4)
        /// It does not begin where that one has ended.
        static let gap = Flags(rawValue: 8)
        static let credits = Flags(rawValue: 16)
        static let wholeSeconds = Flags(rawValue: 32)

        var timeUnit: Int64 { contains(.wholeSeconds) ? 1_000_000_000 : 1 }
    }

    private static let origin = KeptWindow(
        counter: 0, used: 0, billed: Bill.Window(start: 0, end: 0, limit: -1, plan: .none))

    /// The bytes of ``ordered(_:)`` windows. A month that follows one with the same plan takes about 8.
    static func packed(_ windows: [KeptWindow]) -> [UInt8] {
        var writer = ByteWriter()
        for (last, window) in zip([origin] + windows, windows) { window.encode(after: last, into: &writer) }
        return writer.bytes
    }

    private func encode(after last: KeptWindow, into writer: inout ByteWriter) {
        let since: Int64 = counter == last.counter ? last.billed.end : 0
        let (step, length): (Int64, Int64) = (billed.end - since, max(0, billed.end - billed.start))
        var flags: Flags = []
        if counter != last.counter { flags.insert(.otherPeriod) }
        if billed.plan != last.billed.plan { flags.insert(.otherPlan) }
        if billed.limit != last.billed.limit { flags.insert(.otherLimit) }
        if length != step { flags.insert(.gap) }
        if billed.fromCredits > 0 { flags.insert(.credits) }
        if [step, length].allSatisfy({ $0 % Flags.wholeSeconds.timeUnit == 0 }) { flags.insert(.wholeSeconds) }
        writer.write(flags.rawValue)
        if flags.contains(.otherPeriod) { writer.write(varying: Int64(counter)) }
        if flags.contains(.otherPlan) { writer.write(billed.plan.rawValue) }
        if flags.contains(.otherLimit) { writer.write(varying: billed.limit + 1) }
        writer.write(varying: step / flags.timeUnit)
        if flags.contains(.gap) { writer.write(varying: length / flags.timeUnit) }
        writer.write(varying: used)
        if flags.contains(.credits) { writer.write(varying: billed.fromCredits) }
    }

    static func unpacked(_ bytes: [UInt8]) throws(DecodingFailure) -> [KeptWindow] {
        var (reader, windows): (ByteReader, [KeptWindow]) = (ByteReader(bytes), [])
        while reader.remaining > 0 { windows.append(try next(after: windows.last ?? origin, from: &reader)) }
        return windows
    }

    private static func next(after last: KeptWindow, from reader: inout ByteReader) throws(DecodingFailure)
        -> KeptWindow
    {
        let flags = Flags(rawValue: try reader.read())
        let counter: UInt64 = flags.contains(.otherPeriod) ? UInt64(try reader.readVarying()) : last.counter
        let (since, unit): (Int64, Int64) = (counter == last.counter ? last.billed.end : 0, flags.timeUnit)
        var billed: Bill.Window = last.billed
        if flags.contains(.otherPlan) { billed.plan = PlanID(rawValue: try reader.read()) }
        if flags.contains(.otherLimit) { billed.limit = try reader.readVarying() - 1 }
        billed.end = since + unit * (try reader.readVarying(upTo: (ByteReader.latestEnd - since) / unit))
        billed.start =
            flags.contains(.gap) ? billed.end - unit * (try reader.readVarying(upTo: billed.end / unit)) : since
        let used: Int64 = try reader.readVarying()
        billed.fromCredits = flags.contains(.credits) ? try reader.readVarying() : 0
        return KeptWindow(counter: counter, used: used, billed: billed)
    }
}
