@testable import MillraceClusterState
@testable import MillraceHolders
import MillraceLimiterCore
@testable import MillraceOwners
import Raft

/// An owner of all ranges with one bucket. Tests send it reports.
final class TestOwner {
    private var state = ReplicatedState.newest()
    private var owner = Owner(processID: NodeProcessID(node: NodeID(1), incarnation: 7))
    private var numbers: [UInt64: UInt64] = [:]
    private var index: LogIndex = 2
    let bucket: RequestedBucket
    private let key: KeyIdentity
    var now = ClockTime(ns: 0)
    /// Whether holders promise to settle what they spend.
    var reportsSpent = false

    init(tokens: Int64, burst: Int64, reserveForCritical: Int = 0) throws {
        let rule = try Rule(name: "r", limit: Limit(tokens: tokens, per: 1_000_000_000, burst: burst)).reserving(
            percentForCritical: reserveForCritical)
        let directory = RuleDirectory(
            rules: [VersionedRule(rule: rule, version: 1)], hash: KeyedHash(secret: (1, 2)),
            drift: DriftBound(partsPerBillion: 500_000))
        bucket = directory.bucket(rule: Array("r".utf8).span.bytes, key: Array("k".utf8).span.bytes)!
        key = KeyIdentity(id: BucketID(high: 8, low: 30), rule: 0, version: 0)
        let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
        owner.applied(state.apply(.genesis(genesis), at: 1), state: state, now: now)
        let all = RangeID.all.map { Assignment(range: $0, replaces: 0, node: NodeID(1), incarnation: 7) }
        owner.applied(state.apply(.assign(all), at: 2), state: state, now: now)
        cover(bounds: false)
        // Without a record, the bound would count as handed out. So make a full one that expects the bound.
        _ = report(holder: 1_000, [WaitingGroup(firstTicket: 1, count: 1, time: 1, maximumWait: 0)])
        let at = owner.tenures[bucket.range].buckets.find(key.id)!
        owner.tenures[bucket.range].buckets[at].tat = AxisTime(ns: 0)
        owner.tenures[bucket.range].buckets[at].proposed = AxisTime(ns: 120_000_000_000)
        cover(bounds: true)
    }

    /// The log covers everything for a minute.
    private func cover(bounds: Bool) {
        index += 1
        let axis = owner.axis(of: bucket.range, at: now)!
        var cover = Cover(
            range: bucket.range, epoch: 2, stamp: axis, horizon: axis + 60_000_000_000,
            bounds: bounds
                ? [Bound(id: key.id, time: axis + 120_000_000_000, tag: LimitTag(rule: 0, terms: terms))] : [])
        if bounds { cover.queues = [LoggedQueue(of: key.id, unlistedEnd: axis + 120_000_000_000)] }
        owner.applied(
            state.apply(.covers([cover], RequestID(incarnation: 7, number: 1_000 + index)), at: index), state: state,
            now: now)
    }

    var token: Int64 { bucket.terms.emissionInterval }
    var terms: BucketTerms { bucket.terms }

    /// The answer to one report.
    func report(
        holder: Int, weight: UInt32 = 1, refused: UInt32 = 0, want: Int64 = 0, _ waiting: [WaitingGroup] = []
    ) -> (allowance: Allowance?, verdicts: [Verdict], tat: AxisTime?) {
        let conversation = UInt64(holder + 1)
        numbers[conversation, default: 0] += 1
        let number = numbers[conversation]!
        var item = ReportItem(range: bucket.range, id: bucket.id, terms: terms, want: want, waiting: waiting)
        item.key = key
        item.refused = refused
        item.weight = weight
        item.reportsSpent = reportsSpent
        let answer = owner.receive(
            Report(conversation: conversation, number: number, verdictsSeen: .max / 2, items: [item]),
            from: NodeID(UInt32(holder + 1)), state: state, now: now)!
        return (answer.items.first?.allowance, answer.verdicts.verdicts, answer.items.first?.tat)
    }

    /// How many of `count` requests are admitted; the report tells of one that was refused, as a holder that is short
    /// does.
    func ask(
        holder: Int, weight: UInt32 = 1, count: UInt32, priority: Priority = .normal, wait: Int64 = 0,
        isShort: Bool = false
    ) -> Int64 {
        let group = WaitingGroup(firstTicket: 1, count: count, time: token, maximumWait: wait, priority: priority)
        return report(holder: holder, weight: weight, refused: isShort ? 1 : 0, [group]).verdicts.reduce(0) {
            $0 + Int64($1.admitted)
        }
    }

    /// Serves the requests that give back and have waited. Returns how many still wait.
    func servePostponed() -> Int {
        owner.servePostponed(state: state, now: now)
        return owner.postponed.count
    }

    var axis: AxisTime { owner.axis(of: bucket.range, at: now)! }
}
