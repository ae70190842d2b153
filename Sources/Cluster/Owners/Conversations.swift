import MillraceHolders
import MillraceLimiterCore

/// The conversations with holders, on the side that answers: numbered reports, repeated answers, and numbered verdicts
/// that are repeated until the holder has seen them (design, section 5).
///
/// An owner has such conversations with nodes, and a node has them with embedded clients. `Recipient` is the address to
/// answer to.
///
/// The verdict of a request that has waited for the log goes out in a message of its own, so that the holder need not
/// wait for its next report. A holder takes only the first verdict for each ticket, so a repeat does no harm.
/// Allowances are never sent this way.
struct Conversations<Recipient: Sendable> {
    fileprivate struct Record {
        let id: UInt64
        var holder: Recipient
        var lastNumber: UInt64 = 0
        var lastAnswer: Answer?
        /// Verdicts that the holder has not acknowledged.
        var unseen: [Verdict] = []
        /// The number of the first unseen verdict.
        var firstUnseen: UInt64 = 1
        /// How many of the unseen verdicts have been sent at least once.
        var sent = 0
        /// When an answer or verdicts were last sent again.
        var lastRepeat: ClockTime?
        var lastHeard: ClockTime
    }

    /// How a report relates to those before it.
    enum Arrival {
        /// A new report. Answer it with ``answer(_:readings:items:)``.
        case new
        /// A repeated report. Send its answer again, which now has all verdicts that are still unseen.
        case repeated(Answer)
        /// A duplicate that gets no answer. Either the report is old, or its answer was repeated too recently.
        case late
    }

    /// The maximum number of conversations. A new one replaces the least recently active one.
    let maximumCount: Int
    private var records: [Record] = []
    /// The index of each conversation in ``records``, by its number.
    private var places: [UInt64: Int] = [:]
    /// Conversations with verdicts that were not sent at once. Some may have been sent since, and some may be listed
    /// twice.
    private var pending: [UInt64] = []

    init(maximumCount: Int) { self.maximumCount = maximumCount }

    var count: Int { records.count }

    /// Records a report, and which verdicts it acknowledges.
    mutating func heard(_ report: Report, from holder: Recipient, now: ClockTime) -> Arrival {
        let at = place(of: report.conversation, holder, now: now)
        records[at].lastHeard = now
        // A client may have a new connection.
        records[at].holder = holder
        records[at].acknowledge(through: report.verdictsSeen)
        let last = records[at].lastNumber
        if report.number == last {
            // A real duplicate has all of the report's items. Without this check, an empty report could trigger a very
            // large answer.
            guard var answer = records[at].lastAnswer, report.items.count >= answer.items.count,
                records[at].mayRepeat(at: now)
            else { return .late }
            records[at].lastRepeat = now
            answer.verdicts = records[at].takeUnseen()
            return .repeated(answer)
        }
        return report.number > last ? .new : .late
    }

    func has(_ conversation: UInt64) -> Bool { places[conversation] != nil }

    func holder(of conversation: UInt64) -> Recipient? { places[conversation].map { records[$0].holder } }

    /// Whether this reading of a range is from the last answer in a conversation. Call it before building the next
    /// answer.
    func isCurrent(_ reading: AxisReading, in conversation: UInt64) -> Bool {
        guard let at = places[conversation], let answer = records[at].lastAnswer else { return false }
        return answer.readings.contains(reading)
    }

    /// Makes the answer to a new report, with the verdicts that the holder has not seen. They count as sent. Those that
    /// were sent before are left out if something was repeated a moment ago.
    mutating func answer(_ report: Report, readings: [AxisReading], items: [AnswerItem]) -> Answer {
        let at = places[report.conversation]!
        let now = records[at].lastHeard
        let repeats = records[at].sent > 0 && records[at].mayRepeat(at: now)
        if repeats { records[at].lastRepeat = now }
        let answer = Answer(
            conversation: report.conversation, number: report.number, readings: readings, items: items,
            verdicts: repeats ? records[at].takeUnseen() : records[at].takeUnsent())
        records[at].lastNumber = report.number
        records[at].lastAnswer = answer
        // A repeated answer gets the verdicts that are unseen by then.
        records[at].lastAnswer?.verdicts.verdicts = []
        return answer
    }

    /// Adds a verdict for a conversation. It is sent with the next answer, or with ``takePending()``.
    mutating func give(_ verdict: Verdict, to conversation: UInt64) {
        // The conversation may have been dropped in the meantime. Then its holder gave up long ago.
        guard let at = places[conversation] else { return }
        if records[at].sent == records[at].unseen.count { pending.append(conversation) }
        records[at].unseen.append(verdict)
        if records[at].unseen.count > Owner.maximumUnseen { records[at].drop(Owner.maximumUnseen / 4) }
    }

    /// The verdicts that were added since each conversation's last answer.
    mutating func takePending() -> [(holder: Recipient, conversation: UInt64, batch: VerdictBatch)] {
        guard !pending.isEmpty else { return [] }
        var batches: [(holder: Recipient, conversation: UInt64, batch: VerdictBatch)] = []
        for conversation in pending.takeAll().sorted() {
            guard let at = places[conversation], records[at].sent < records[at].unseen.count else { continue }
            batches.append((records[at].holder, conversation, records[at].takeUnsent()))
        }
        return batches
    }

    /// The number of verdicts and buckets that are kept to be repeated.
    var keptCount: Int { records.reduce(0) { $0 + $1.keptCount } }

    /// Drops what is kept for repeats, the largest conversations first, until the rest fits `limit`. A holder that has
    /// missed something lets its requests time out.
    mutating func keep(atMost limit: Int) {
        var excess = keptCount - limit
        guard excess > 0 else { return }
        for at in records.indices.sorted(by: { (records[$1].keptCount, $0) < (records[$0].keptCount, $1) })
        where excess > 0 {
            excess -= records[at].keptCount
            records[at].drop(records[at].sent)
            records[at].lastAnswer = nil
        }
    }

    /// Ends a conversation.
    mutating func remove(_ id: UInt64) {
        guard let at = places.removeValue(forKey: id) else { return }
        records.swapAt(at, records.count - 1)
        records.removeLast()
        if at < records.count { places[records[at].id] = at }
    }

    private mutating func place(of id: UInt64, _ holder: Recipient, now: ClockTime) -> Int {
        if let known = places[id] { return known }
        if records.count >= maximumCount {
            // Break ties by conversation number.
            let oldest = records.indices.min {
                (records[$0].lastHeard, records[$0].id) < (records[$1].lastHeard, records[$1].id)
            }!
            remove(records[oldest].id)
        }
        records.append(Record(id: id, holder: holder, lastHeard: now))
        places[id] = records.count - 1
        return records.count - 1
    }
}

extension Conversations.Record {
    fileprivate var keptCount: Int { sent + (lastAnswer?.items.count ?? 0) }

    /// Forgets the verdicts up to this number, which the holder has seen.
    fileprivate mutating func acknowledge(through number: UInt64) {
        guard number >= firstUnseen else { return }
        drop(min(Int(number - firstUnseen + 1), unseen.count))
    }

    /// Forgets the first verdicts.
    fileprivate mutating func drop(_ count: Int) {
        unseen.removeFirst(count)
        // One burst must not keep its memory for ever.
        if unseen.capacity > 4 * unseen.count + 256 { unseen = unseen.map { $0 } }
        firstUnseen += UInt64(count)
        sent = max(0, sent - count)
    }

    fileprivate func mayRepeat(at now: ClockTime) -> Bool {
        lastRepeat.map { now - $0 >= Owner.minimumRepeatPause } ?? true
    }

    /// The verdicts that have never been sent. They count as sent now.
    fileprivate mutating func takeUnsent() -> VerdictBatch {
        let from = sent
        sent = unseen.count
        return VerdictBatch(first: firstUnseen + UInt64(from), verdicts: Array(unseen[from...]))
    }

    /// All unseen verdicts. They count as sent now.
    fileprivate mutating func takeUnseen() -> VerdictBatch {
        sent = unseen.count
        return VerdictBatch(first: firstUnseen, verdicts: unseen)
    }
}
