import MillraceBasics
import MillraceLimiterCore

/// A holder's exchange of reports and answers with one owner. One report is in flight, and it takes one answer.
struct Conversation {
    let processID: NodeProcessID
    /// A random number.
    let id: UInt64
    private var number: UInt64 = 0
    /// The report in flight. The bracket of its answer begins at ``firstSent``.
    private(set) var outstanding: Report?
    private(set) var firstSent = ClockTime(ns: 0)
    private(set) var lastSent = ClockTime(ns: 0)
    /// The buckets whose keys were reset or blocked since ``firstSent``. The answer's items for them are ignored.
    private(set) var outdated: Set<BucketID> = []
    private var verdictsSeen: UInt64 = 0
    /// The time since which reports have not been answered.
    private(set) var unansweredSince: ClockTime?
    /// The readings of the last answer. There are none after a report was given up.
    private(set) var readings: [AxisReading] = []
    /// When the last answer came.
    private var lastHeard: ClockTime

    /// How long a report waits for its answer before it is repeated.
    private static let repeatAfter: Int64 = 50_000_000
    /// The longest time between two repeats.
    private static let maximumRepeatAfter: Int64 = 200_000_000

    init(with processID: NodeProcessID, id: UInt64, now: ClockTime) {
        (self.processID, self.id, lastHeard) = (processID, id, now)
    }

    /// Whether nothing was sent or heard for so long that an empty report may follow.
    @inline(__always)
    func isSilent(now: ClockTime) -> Bool { now - max(lastSent, lastHeard) > Conversation.repeatAfter }

    /// Makes the next report. One that `isAddressed` is for this process of the owner's node only.
    mutating func report(_ items: [ReportItem], isAddressed: Bool, now: ClockTime) -> Report {
        number += 1
        var report = Report(conversation: id, number: number, verdictsSeen: verdictsSeen, items: items)
        if isAddressed { report.addressee = processID.incarnation }
        (outstanding, firstSent, lastSent) = (report, now, now)
        if !outdated.isEmpty { outdated = [] }
        if unansweredSince == nil { unansweredSince = now }
        return report
    }

    /// Whether to send the report in flight again. The first repeats come quickly, because a packet may be lost. Later
    /// waits are a quarter of the time so far, so that a slow owner is not flooded.
    mutating func repeats(now: ClockTime) -> Bool {
        let wait: Int64 = min(
            Conversation.maximumRepeatAfter, max(Conversation.repeatAfter, (lastSent - firstSent) / 4))
        guard now - lastSent > wait else { return false }
        lastSent = now
        return true
    }

    /// Takes an answer, and returns the items of its report. Nil if that is not the report in flight: a second answer
    /// would install the same allowances again.
    mutating func accept(_ answer: Answer, now: ClockTime) -> [ReportItem]? {
        guard outstanding?.number == answer.number else { return nil }
        (unansweredSince, lastHeard, readings) = (nil, now, answer.readings)
        return outstanding.take()?.items ?? []
    }

    /// Acknowledges verdicts with the next report, unless an earlier one is missing.
    mutating func acknowledge(_ batch: VerdictBatch) {
        if batch.first <= verdictsSeen + 1, !batch.verdicts.isEmpty { verdictsSeen = max(verdictsSeen, batch.last) }
    }

    /// Notes that a bucket's key has changed. The answer to a report in flight may have been made before that.
    mutating func outdate(_ bucket: BucketID) { if outstanding != nil { outdated.insert(bucket) } }

    /// Gives up the report in flight, and returns its items. Its answer will be ignored.
    mutating func abandon() -> [ReportItem] {
        // The owner may have taken its settlements. They are never sent again.
        readings = []
        return outstanding.take()?.items ?? []
    }

    /// The reading for a range's current epoch in the last answer.
    func reading(of range: RangeID, by brackets: Brackets) -> AxisReading? {
        readings.first { $0.range == range && $0.epoch == brackets[range].epoch }
    }
}
