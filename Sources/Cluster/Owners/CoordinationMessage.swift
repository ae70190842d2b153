public import MillraceBasics
public import MillraceClusterState
public import MillraceHolders
public import MillraceLimiterCore

/// A message between nodes that does not belong to Raft.
public enum CoordinationMessage: Hashable, Sendable {
    case report(Report)
    case answer(Answer)
    /// Verdicts that became known between two reports: sent at once, and again with the next answer.
    case verdicts(conversation: UInt64, VerdictBatch)
    /// The leader asks an owner to give a range back, to spread the load.
    case handOver(range: RangeID, epoch: UInt64)
    /// The leader tells a stopping process that it may go: no other process needs its vote to release ranges.
    case mayStop(incarnation: UInt64)
    /// A process asks an owner what its axes read, in case it has to take them over.
    case readAxes(incarnation: UInt64, askedAt: ClockTime)
    /// The answer, which repeats the question's numbers. An owner also sends it unasked, with a release.
    case axes(incarnation: UInt64, askedAt: ClockTime, [Stamp])
}

extension CoordinationMessage {
    /// Throws if no correct node could have sent this. It checks only sizes and numeric ranges. The receiver checks
    /// what is possible in the current epoch.
    public func validate() throws(InvalidValue) {
        switch self {
        case .report(let report):
            if report.items.contains(where: { $0.name != nil }) {
                throw InvalidValue("a node's report with a client's names")
            }
            try report.validate()
        case .answer(let answer): try answer.validate()
        case .verdicts(_, let batch): try batch.validate()
        case .axes(_, _, let readings):
            guard readings.allSatisfy(\.axis.isReading) else { throw InvalidValue("a reading that no axis can have") }
        case .handOver, .mayStop, .readAxes: break
        }
    }
}
