import MillraceLimiterCore
import MillraceOperations

extension JointAnswer {
    init(_ undo: UndoOutcome) {
        self.init()
        self.undo = undo
    }

    init(_ progress: ProgressOutcome) {
        self.init()
        self.progress = progress
    }

    init(lifeLeft: Int64) {
        self.init()
        self.lifeLeft = lifeLeft
    }

    /// The answer to the end of a reservation. It has one result for each number in `actual`.
    init(_ actual: ActualCosts, results: [EndedReservation.Result]) {
        let rests: [Int64] = results.indices.map { results[$0].tokens - actual[$0] }
        let above: Int? = rests.firstIndex { $0 < 0 }
        self.init(end: above.map { .exceeded(reserved: results[$0].tokens) } ?? .returned(rests.max() ?? 0))
        isAfterFinalBill = results.contains(where: \.isAfterFinalBill)
        if actual.list != nil { returned = rests }
    }

    /// The answer to a call about a reservation that has changed nothing. Nil if it replays an end for another call.
    init?(_ ineffective: IneffectiveEnd, to kind: JointCall.Kind?) {
        switch ineffective {
        case .notOpen(let earlier):
            self.init(end: .notOpen)
            earlierEnd = earlier
        case .expired(let billed):
            self.init(end: .notOpen)
            (earlierEnd, self.billed) = (.expired, billed)
        case .wrongLength(let permits): self.init(end: .wrongLength(permits: permits))
        case .tooManyLabels: self.init(end: .tooManyLabels)
        case .replayed(let results):
            guard case .end(_, let actual)? = kind else { return nil }
            self.init(actual, results: results)
        }
    }
}
