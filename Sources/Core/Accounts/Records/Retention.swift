import MillraceBasics
import MillraceLimiterCore

/// Says how far back each rule's windows are complete, so that an export never lacks one without saying so.
///
/// A key's values carry the time until which they are kept. When a rule wants to keep more, or memory is short, a
/// ``Review`` visits all keys, a few in each batch.
struct Retention: Sendable {
    /// The windows of one period of a rule. A span says how long after its end a window is kept.
    struct Series: Sendable {
        let counter: UInt64
        /// The span that all keys have, and the one that they will have after the review.
        var span: Int64
        var wantedSpan: Int64
        /// Windows that have ended up to this time may be missing, whatever the span.
        var floor: Int64
    }

    struct Progress: Sendable {
        /// The last account that it has visited.
        var last: BucketID?
        /// It drops the windows that have ended up to this time, unless they are among the latest.
        var cut: Int64 = 0
    }

    /// By the rules' hashes. Those of a deleted rule stay, as its keys do.
    private var series: [UInt64: [Series]] = [:]
    private(set) var review: Progress?
    /// The latest ``Progress/cut``.
    private(set) var lastCut: Int64 = 0
    /// How many windows have gone early, the latest end among them, and until when operators are warned of that.
    private(set) var dropped: (count: UInt64, lastEnd: Int64, warnsUntil: Int64) = (0, 0, 0)

    /// Beyond so many rules, the deleted ones are forgotten.
    private static let maximumRules: Int = 4 * RuleDirectory.maximumRules
    /// One step of a review visits so many keys, so that it does not keep the nodes from their heartbeats.
    private static let reviewedAtOnce: Int = 4_096
    private static let longestWarning: Int64 = 86_400_000_000_000

    /// The time up to which windows of a rule's period may be missing.
    func missingUntil(of rule: UInt64, counter: UInt64, at now: Int64) -> Int64 {
        series[rule]?.first { $0.counter == counter }.map { max($0.floor, now - $0.span) } ?? now
    }

    /// Takes the rules in force, and begins a review if one of the `changed` ones keeps more. `afterOneWindow` says
    /// that the log has kept only each last window until now.
    mutating func follow(_ changed: [UInt64], _ books: inout Books, afterOneWindow: Bool = false) {
        guard !books.now.semantics.keepsOneWindow else { return }
        let (policies, now): (WorkTable<UInt64, AccountPolicy>, Int64) = (books.rules.policies, books.now.time)
        var begins: Bool = false
        for (rule, all) in series where policies[rule] == nil && all.contains(where: { $0.wantedSpan != $0.span }) {
            series[rule] = all.map { Series(counter: $0.counter, span: $0.span, wantedSpan: $0.span, floor: $0.floor) }
        }
        for rule in changed {
            let (policy, known): (AccountPolicy, [Series]?) = (policies[known: rule], series[rule])
            var all: [Series] = []
            for (period, span) in zip(policy.periods, policy.spans) where !period.isSliding {
                var new = Series(counter: period.counter, span: span, wantedSpan: span, floor: known == nil ? 0 : now)
                if afterOneWindow {
                    // After a change of calendars, a window may be as short as a tenth of its period.
                    let last: Int64 = period.span(ofWindows: 1)
                    (new.span, new.wantedSpan, new.floor) = (last, last, max(0, now - period.length / 10))
                }
                let old: Series? = known?.first { $0.counter == period.counter }
                var one: Series = old ?? new
                // Keys may still have open windows of a period that comes back, with the span that it had then.
                let mayComeBack: Bool = known != nil && old == nil && !books.now.semantics.forgetsLostQuotas
                if mayComeBack || span != one.wantedSpan && span > one.span { begins = true }
                (one.span, one.wantedSpan) = (min(one.span, span), span)
                all.append(one)
            }
            series[rule] = all.isEmpty && (known == nil || books.now.semantics.forgetsLostQuotas) ? nil : all
        }
        if series.count > Retention.maximumRules { series = series.filter { policies[$0.key] != nil } }
        guard begins else { return }
        review = Progress(cut: review?.cut ?? 0)
        continueReview(&books)
    }

    /// Visits the next keys. Expired names do not count, since replicas differ in those.
    mutating func continueReview(_ books: inout Books) {
        guard let progress = review else { return }
        let clock: ClusterClock = books.now.clock
        var keys: [(id: BucketID, rule: UInt64)] = []
        let isAtEnd: Bool = books.store.keys.customers.scanNames(after: progress.last) { id, name in
            if clock.isPast(name.keptUntil) { return true }
            guard keys.count < Retention.reviewedAtOnce else { return false }
            keys.append((id, name.rule))
            return true
        }
        for (id, rule) in keys {
            let foreign: [BucketID] =
                books.rules.policies[rule]?.foreignPeriods.map { CounterTerms.id(of: $0, in: id) } ?? []
            let dropped: [KeptWindow] = books.update(id, rule: rule, counters: foreign) {
                Review(at: $1).visit(&$0, cut: progress.cut)
            }
            for window in dropped { noteDropped(window, of: rule, at: clock.time) }
        }
        if isAtEnd { endReview(at: clock.retentionTime) } else { review!.last = keys.last!.id }
    }

    mutating func beginReview(cutting cut: Int64) {
        (review, lastCut) = (Progress(cut: max(cut, review?.cut ?? 0)), cut)
    }

    /// Notes that all keys have their rules' spans. What was too old for the spans before is gone for good.
    private mutating func endReview(at now: Int64) {
        review = nil
        series = series.mapValues { all in
            all.map { one in
                let floor: Int64 = one.span < one.wantedSpan ? max(one.floor, now - one.span) : one.floor
                return Series(counter: one.counter, span: one.wantedSpan, wantedSpan: one.wantedSpan, floor: floor)
            }
        }
    }

    /// Notes a window that has gone early.
    private mutating func noteDropped(_ window: KeptWindow, of rule: UInt64, at now: Int64) {
        guard let at = series[rule]?.firstIndex(where: { $0.counter == window.counter }) else { return }
        let (end, one): (Int64, Series) = (window.billed.end, series[rule]![at])
        series[rule]![at].floor = max(one.floor, end)
        let until: Int64 = min(end.moved(by: one.wantedSpan), now + Retention.longestWarning)
        dropped = (dropped.count &+ 1, max(dropped.lastEnd, end), max(dropped.warnsUntil, until))
    }

    /// Follows a step of the clock. Windows that a wrong clock has let expire do not come back.
    mutating func move(by step: Int64, from clock: ClusterClock) {
        series = series.mapValues { all in
            all.map { one in
                // Windows of a duration move with the clock, and their gaps with them.
                let floor: Int64 = max(one.floor, clock.retentionTime - one.span).moved(by: max(0, step))
                return Series(
                    counter: one.counter, span: one.span, wantedSpan: one.wantedSpan,
                    floor: min(floor, clock.time.moved(by: step)))
            }
        }
        (lastCut, dropped.warnsUntil) = (0, dropped.warnsUntil.moved(by: step))
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        writer.write(each: series.sorted { $0.key < $1.key }) { writer, rule in
            writer.write(rule.key)
            writer.write(each: rule.value) { writer, one in
                writer.write(one.counter)
                for time in [one.span, one.wantedSpan, one.floor] { writer.write(time) }
            }
        }
        writer.write(dropped.count)
        for time in [lastCut, dropped.lastEnd, dropped.warnsUntil] { writer.write(time) }
        writer.write(review != nil)
        guard let review else { return }
        writer.write(review.cut)
        writer.write(review.last != nil)
        if let last = review.last { writer.write(last) }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        for _ in 0..<(try reader.readCount(bytesEach: 12)) {
            let rule: UInt64 = try reader.read()
            series[rule] = try reader.readEach(limit: Quota.maximumPeriods, bytesEach: 32) {
                (reader: inout ByteReader) throws(DecodingFailure) -> Series in
                try Series(
                    counter: reader.read(), span: reader.readTime(), wantedSpan: reader.readTime(),
                    floor: reader.readTime())
            }
        }
        (dropped.count, lastCut) = try (reader.read(), reader.readTime())
        (dropped.lastEnd, dropped.warnsUntil) = try (reader.readTime(), reader.readTime())
        guard try reader.readBool() else { return }
        let cut: Int64 = try reader.readTime()
        review = Progress(last: try reader.readBool() ? try reader.readBucketID() : nil, cut: cut)
    }
}
