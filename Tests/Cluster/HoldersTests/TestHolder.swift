@testable import MillraceClusterState
@testable import MillraceHolders
import MillraceLimiterCore
import MillraceOwners
import Raft

/// A store with one table.
final class PlainStore: AllowanceStore {
    var table = AllowanceTable(capacity: 64)
    func withTable<Result>(for id: BucketID, _ body: (inout AllowanceTable) -> Result) -> Result { body(&table) }
    func withEachTable(_ body: (inout AllowanceTable) -> Void) { body(&table) }
}

/// A holder whose ranges all belong to node 2. Tests call it event by event.
final class TestHolder {
    let store = PlainStore()
    let directory = RuleDirectory(
        rules: [], hash: KeyedHash(secret: (1, 2)), drift: DriftBound(partsPerBillion: 500_000))
    var holder: Holder
    var now = ClockTime(ns: 1_000_000_000)
    private var number: UInt64 = 0

    /// The log index at which node 2 got all ranges.
    static let epoch: UInt64 = 2

    init(_ role: Holder.Role = .node(ofCluster: 3), keys: Int? = nil) {
        holder = Holder(
            role, seed: 1, requestTimeout: 1_000_000_000, isolationAfter: 1_500_000_000, keys: keys ?? role.hotKeys)
        var state = ReplicatedState()
        let genesis = Genesis(secretHigh: 1, secretLow: 2, cluster: 3, parameters: ClusterParameters())
        holder.directory = directory
        holder.applied(state.apply(.genesis(genesis), at: 1), state: state, now: now)
        let all = RangeID.all.map { Assignment(range: $0, replaces: 0, node: NodeID(2), incarnation: 7) }
        holder.applied(state.apply(.assign(all), at: TestHolder.epoch), state: state, now: now)
    }

    func bucket(_ limit: Limit, key: String = "k") -> RequestedBucket {
        directory.bucket(limit: limit, key: Array(key.utf8).span.bytes)
    }

    func submit(_ bucket: RequestedBucket, cost: Int64 = 1) {
        number += 1
        holder.submit(
            PendingRequest(bucket: bucket, key: Array("k".utf8), cost: cost, number: number), sink: 0, now: now)
    }

    /// Lets `ns` nanoseconds pass, with a tick at the end.
    func pass(_ ns: Int64) {
        now = now + ns
        holder.tick(store: store, now: now)
    }

    func bracket(of range: RangeID) -> Holder.Bracket? { holder.bracket(of: range) }

    /// The decisions since the last call, in the order of the requests.
    func decided() -> [Decision] { holder.takeDecided().sorted { $0.number < $1.number }.map(\.decision) }

    func isIsolated(_ range: RangeID) -> Bool { holder.isIsolated(range, now: now) }

    /// The reports that are due now.
    func reports() -> [Report] { holder.reportsDue(store: store, now: now).map(\.report) }

    /// An answer of the owner. Its axis reads `axis` nanoseconds.
    func answer(
        _ report: Report, axis: Int64, epoch: UInt64 = TestHolder.epoch, items: [AnswerItem] = [],
        _ verdicts: [Verdict] = []
    ) {
        let ranges = Set(report.items.map(\.range)).sorted()
        holder.receive(
            Answer(
                conversation: report.conversation, number: report.number,
                readings: ranges.map { AxisReading(range: $0, epoch: epoch, axis: AxisTime(ns: axis)) }, items: items,
                verdicts: VerdictBatch(first: 1, verdicts: verdicts)), store: store, now: now)
    }
}
