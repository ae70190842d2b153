import MillraceBasics
@testable import MillraceHolders
import MillraceLimiterCore
import MillraceOperations
import Testing

/// The lane for calls that only the log can decide. The tests play the log.
struct DirectCallTests {
    private typealias Sent = (number: UInt64, operation: AccountOperation)

    private let test = TestHolder()
    private let directory: RuleDirectory

    init() throws {
        let limit = try Limit(tokens: 100, per: 1_000_000_000, burst: 1_000)
        var rule = VersionedRule(rule: try Rule(name: "r", limit: limit), version: 1)
        rule.isInLog = true
        directory = RuleDirectory(rules: [rule], hash: test.directory.hash, drift: test.directory.drift)
        test.holder.directory = directory
    }

    @Test func outcomesFindTheirCallsInAnyOrder() {
        for cost in 1...200 { take(Int64(cost), key: "k\(cost)", withID: true) }
        let sent: [Sent] = takeSent()
        #expect(costs(of: sent) == Array(1...200) && test.holder.waitingCount == 200)
        for i in Array(0..<120) + (120..<200).reversed() {
            answer(sent[i], i % 3 == 0 ? .refused(by: .rate) : .admitted)
        }
        #expect(test.decided().map(\.isAllowed) == (0..<200).map { $0 % 3 != 0 })
        #expect(test.holder.waitingCount == 0 && test.holder.counters.requests == 200)
    }

    @Test(arguments: [0, 1])
    func callsOfBothLanesLeaveTogetherInTheirOrder(first: Int64) {
        for cost: Int64 in 1...5 { take(cost, withID: cost % 2 == first) }
        #expect(costs(of: takeSent()) == [1, 2, 3, 4, 5])
    }

    @Test(arguments: [true, false])
    func nothingOvertakesACallThatTheLogPostpones(withID: Bool) throws {
        take(1, withID: true)
        let first: Sent = try #require(takeSent().first)
        take(2, withID: withID)
        take(3, key: "other", withID: true)
        #expect(costs(of: takeSent()) == [3])
        answer(first, .postponed)
        #expect(takeSent().isEmpty)
        test.pass(20_000_000)
        #expect(costs(of: takeSent()) == [1, 2])
    }

    @Test func anAllowanceGoesBackBeforeTheCallLeaves() throws {
        for _ in 0..<20 { take(1, withID: false) }
        let borrowing: Sent = try #require(takeSent().first)
        take(7, withID: true)
        #expect(takeSent().isEmpty)
        var lending = AccountAnswer()
        (lending.admitted, lending.counted, lending.lent, lending.life) = (20, 20, 10, 800_000_000)
        test.holder.receive(.answer(lending), to: borrowing.number, store: test.store, now: test.now)
        #expect(hasLoans)
        let sent: [Sent] = takeSent()
        #expect(sent.map(\.operation.returnsTokens) == [true, false] && costs(of: sent) == [7])
        #expect(!hasLoans)
    }

    @Test func aSilentLogTimesACallOutAndThenCutsBothLanesOff() throws {
        take(1, withID: true)
        let late: Sent = try #require(takeSent().first)
        test.pass(1_000_000_000)
        #expect(test.decided().map(\.cause) == [.timeout] && test.holder.waitingCount == 0)
        test.pass(600_000_000)
        for withID in [true, false] { take(2, key: "other", withID: withID) }
        #expect(test.decided().map(\.cause) == [.isolated, .isolated] && takeSent().isEmpty)
        answer(late, .admitted)
        take(3, withID: false)
        #expect(test.decided().isEmpty && costs(of: takeSent()) == [3])
    }

    @Test func aReservationThatComesTooLateIsEnded() throws {
        let permit = JointCall.Permit(bucket: bucket("k"), key: Array("k".utf8), cost: 5)
        let request: PendingRequest = Call(reserving: [permit], id: 9, life: 60_000_000_000).request
        test.holder.submit(direct: request, sink: 0, store: test.store, now: test.now)
        let late: Sent = try #require(takeSent().first)
        test.pass(1_000_000_000)
        #expect(takeSent().isEmpty && test.decided().map(\.cause) == [.timeout])
        let kept = LoggedCall.Outcome(permits: [AccountAnswer()], reservation: .admitted)
        test.holder.receive(.call(kept), to: late.number, store: test.store, now: test.now)
        #expect(takeSent().map(\.operation) == [.end(reservation: 9, actual: .all(0))])
        #expect(test.decided().isEmpty && test.holder.waitingCount == 0)
    }

    private var hasLoans: Bool { test.holder.hasAccountLoans }

    private func bucket(_ key: String) -> RequestedBucket {
        directory.bucket(rule: Array("r".utf8).span.bytes, key: Array(key.utf8).span.bytes)!
    }

    /// The cost names the call.
    private func take(_ cost: Int64, key: String = "k", withID: Bool) {
        let id: IdempotencyKey? = withID ? IdempotencyKey(Array("call \(cost)".utf8).span.bytes) : nil
        let call = Call(taking: cost, from: bucket(key), key: Array(key.utf8))
        let request: PendingRequest = call.idempotent(by: id).numbered(UInt64(cost)).request
        guard request.isDirect else { return test.holder.submit(request, sink: 0, now: test.now) }
        test.holder.submit(direct: request, sink: 0, store: test.store, now: test.now)
    }

    private func takeSent() -> [Sent] {
        test.holder.serveAccounts(store: test.store, now: test.now)
        var sent: [Sent] = []
        test.holder.takeOperations()?.forEachNumbered { sent.append(($0, $1)) }
        return sent
    }

    private func costs(of sent: [Sent]) -> [Int64] {
        sent.compactMap { if case .request(let request) = $0.operation { request.cost } else { nil } }
    }

    private func answer(_ sent: Sent, _ result: CallResult) {
        var answer = AccountAnswer(result)
        if result == .admitted { (answer.admitted, answer.counted) = (1, costs(of: [sent])[0]) }
        test.holder.receive(.answer(answer), to: sent.number, store: test.store, now: test.now)
    }
}
