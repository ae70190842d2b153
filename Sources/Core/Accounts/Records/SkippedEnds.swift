import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// The planned ends that a leap of the clock has jumped over. If an operator takes the leap back, their keys get their
/// plans again.
struct SkippedEnds: Sendable {
    private var ends = PlanEnds()
    /// The plans that were stored until then.
    private var plans: [BucketID: PlanID] = [:]

    var isEmpty: Bool { ends.count == 0 }

    mutating func add(_ end: PlannedEnd, of plan: PlanID?, for account: BucketID) {
        ends.set(end, of: account)
        plans[account] = plan
    }

    /// Call it when an operator has decided about the key's plan since.
    mutating func forget(_ account: BucketID) {
        guard !isEmpty else { return }
        ends.set(nil, of: account)
        plans[account] = nil
    }

    /// Those that lie after a time, in the order of their accounts.
    func all(after time: Int64) -> [(account: BucketID, end: PlannedEnd, plan: PlanID?)] {
        ends.entries.ids.sorted().map { ($0, ends[$0]!, plans[$0]) }.filter { $0.end.end.until > time }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter) {
        ends.encode(into: &writer)
        for account in ends.entries.ids.sorted() { writer.write((plans[account] ?? .none).rawValue) }
    }

    mutating func read(from reader: inout ByteReader) throws(DecodingFailure) {
        try ends.read(from: &reader)
        for account in ends.entries.ids.sorted() {
            if case let plan = PlanID(rawValue: try reader.read()), plan != .none { plans[account] = plan }
        }
    }
}
