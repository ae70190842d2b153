import MillraceBasics
import MillraceJudge
import MillraceLimiterCore

/// The planned ends that a leap of the clock has jumped over. If an operator takes the leap back, their keys get their
/// plans and their own quotas again.
struct SkippedEnds: Sendable {
    private var ends = PlanEnds()
    private var before: [BucketID: EndedPlan] = [:]

    var isEmpty: Bool { ends.count == 0 }

    mutating func add(_ end: PlannedEnd, of plan: EndedPlan, for account: BucketID) {
        ends.set(end, of: account)
        before[account] = plan
    }

    /// Call it when an operator has decided about the key's plan since.
    mutating func forget(_ account: BucketID) {
        guard !isEmpty else { return }
        ends.set(nil, of: account)
        before[account] = nil
    }

    /// Those that lie after a time, in the order of their accounts.
    func all(after time: Int64) -> [(account: BucketID, end: PlannedEnd, plan: EndedPlan)] {
        ends.entries.ids.sorted().map { ($0, ends[$0]!, before[$0]!) }.filter { $0.end.end.until > time }
    }

    // MARK: Snapshots

    func encode(into writer: inout ByteWriter, _ semantics: Semantics) {
        ends.encode(into: &writer)
        for account in ends.entries.ids.sorted() {
            writer.write((before[account]!.stored ?? .none).rawValue)
            if !semantics.lacksAudit { writer.write(plain: before[account]!.ownQuotas) }
        }
    }

    mutating func read(from reader: inout ByteReader, _ semantics: Semantics) throws(DecodingFailure) {
        try ends.read(from: &reader)
        for account in ends.entries.ids.sorted() {
            let plan = PlanID(rawValue: try reader.read())
            let quotas: [Quota] = semantics.lacksAudit ? [] : try reader.readPlainQuotas()
            before[account] = EndedPlan(stored: plan == .none ? nil : plan, ownQuotas: quotas)
        }
    }
}
