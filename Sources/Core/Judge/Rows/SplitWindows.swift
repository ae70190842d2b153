package import MillraceBasics
import MillraceLimiterCore

/// The stored ``WindowRows`` of one window.
struct SplitWindow: Sendable {
    /// Its ``Period/counter``.
    let counter: UInt64
    /// It belongs to the window that has this time, also after that has ended early or has joined another.
    var start: Int64
    var end: Int64
    /// As in ``Counter/keptUntil``.
    var keptUntil: UInt32
    var rows: [PlanRow]

    func belongs(to window: KeptWindow) -> Bool {
        counter == window.counter && window.billed.start <= start && start < window.billed.end
    }
}

/// All ``SplitWindow``s of one key. Only a key whose plan or limit has changed within a window has any, or one that
/// has paid credits on top of overage.
package struct SplitWindows: Sendable {
    let all: [SplitWindow]

    /// Nil if there are none.
    init?(_ all: [SplitWindow]) {
        guard !all.isEmpty else { return nil }
        self.all = all
    }

    package var keptUntil: UInt32 { all.lazy.map(\.keptUntil).max() ?? 0 }

    /// The memory that it takes, in bytes.
    package var allocatedBytes: Int {
        all.reduce(64) { bytes, window in
            window.rows.reduce(bytes + MemoryLayout<SplitWindow>.stride + 32) {
                $0 + MemoryLayout<PlanRow>.stride + $1.marks.allocatedBytes
            }
        }
    }

    /// Follows a step of the clock. A window of the calendar that has opened too early joins the present one.
    package func moved(by whole: Int64, from clock: ClusterClock) -> SplitWindows? {
        SplitWindows(
            all.map { old in
                let step: Int64 = KeptWindow.isFixed(old.counter) ? 0 : clock.part(of: whole, forTimesFrom: old.start)
                func moved(_ time: Int64) -> Int64 { min(time.moved(by: step), clock.time.moved(by: whole)) }
                var new: SplitWindow = old
                (new.start, new.end) = (moved(old.start), old.end.moved(by: step))
                new.keptUntil = old.keptUntil.kept(after: whole)
                for i in new.rows.indices {
                    new.rows[i].leftAt = moved(old.rows[i].leftAt)
                    new.rows[i].marks.moveTimes(moved)
                }
                return new
            })
    }

    // MARK: Snapshots

    package func encode(into writer: inout ByteWriter, _ semantics: Semantics) {
        writer.write(each: all) { writer, window in
            writer.write(window.counter)
            for time in [window.start, window.end] { writer.write(time) }
            writer.write(window.keptUntil)
            writer.write(each: window.rows) { writer, row in
                writer.write(row.plan.rawValue)
                writer.write(row.leftAt)
                for tokens in [
                    (row.limit ?? -1) + 1, row.included, row.fromCredits, row.overage, row.free, row.preceding,
                ] {
                    writer.write(varying: tokens)
                }
                guard !semantics.lacksAudit else { return }
                writer.write(varying: row.forgiven)
                row.marks.encode(into: &writer)
            }
        }
    }

    package init(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        var windows: [SplitWindow] = []
        for _ in 0..<(try reader.readCount(bytesEach: 32)) {
            var window = try SplitWindow(
                counter: reader.read(), start: reader.readTime(), end: reader.readTime(), keptUntil: reader.read(),
                rows: [])
            for _ in 0..<(try reader.readCount(bytesEach: 22)) {
                var row = PlanRow(plan: PlanID(rawValue: try reader.read()), limit: nil)
                row.leftAt = try reader.readTime()
                if case let limit = try reader.readVarying(), limit > 0 { row.limit = limit - 1 }
                (row.included, row.fromCredits) = try (reader.readVarying(), reader.readVarying())
                (row.overage, row.free) = try (reader.readVarying(), reader.readVarying())
                row.preceding = try reader.readVarying(upTo: Quota.maximumTokens)
                if !semantics.lacksAudit {
                    row.forgiven = try reader.readVarying(upTo: row.included)
                    row.marks = try RowMarks(from: &reader)
                }
                window.rows.append(row)
            }
            windows.append(window)
        }
        all = windows
    }
}
