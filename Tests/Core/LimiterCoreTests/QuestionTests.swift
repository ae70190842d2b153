import MillraceLimiterCore
import Testing

/// What is asked of an owner when the table cannot decide, and what callers hear of its decision.
@Suite struct QuestionTests {
    private let bucket: RequestedBucket

    init() throws {
        let limit = try Limit(tokens: 10, per: 1_000_000_000, burst: 10)
        bucket = RequestedBucket(id: BucketID(high: 1, low: 30), range: RangeID(0), limit: limit)
    }

    /// An admission whose turn comes after a second.
    private let later = Decision.admitted(limit: 10, remaining: 3, resetAfter: 7, dueIn: 1_000_000_000)

    private func asked(_ cost: Int64) -> (Question, PendingRequest) {
        let request: PendingRequest = Call(taking: cost, from: bucket, key: [7], within: 5).numbered(9).request
        return (request.question, request)
    }

    @Test("A request for tokens hears exactly what the owner says")
    func take() {
        let (question, request) = asked(10)
        #expect(request.cost == 10 && request.key == [7] && request.maximumWait == 5 && request.number == 9)
        #expect(question.answer(later) == later)
    }

    @Test("A request for nothing never waits for its turn")
    func look() {
        let (question, request) = asked(0)
        #expect(request.cost == 0)
        let answer = question.answer(later)
        #expect(answer.isAllowed && answer.dueIn == 0 && answer.remaining == 3)
    }

    @Test("A request that can never pass takes nothing", arguments: [11, Int64.max])
    func neverPasses(cost: Int64) {
        let (question, request) = asked(cost)
        #expect(request.cost == 0)
        #expect(
            question.answer(later)
                == Decision.refused(by: .rate, wait: .forever, limit: 10, remaining: 3, resetAfter: 7))
        let nobody = Decision.unavailable(.isolated, limit: 10)
        #expect(question.answer(nobody) == nobody)
    }

    @Test("A negative number gives tokens back", arguments: [(-1, 1), (-7, 7), (Int64.min, Int64.max)])
    func givesBack(cost: Int64, tokens: Int64) {
        let (question, request) = asked(cost)
        #expect(request.purpose == .giveBack && request.cost == tokens && request.maximumWait == 0)
        #expect(question.answer(later).isAllowed && question.answer(later).dueIn == 0)
    }
}

extension Question {
    fileprivate func answer(_ decision: Decision) -> Decision {
        var decision: Decision = decision
        interpret(&decision)
        return decision
    }
}
