package import MillraceAccounts
import MillraceBasics
package import MillraceClusterState
import MillraceHolders
package import MillraceLimiterCore
import MillraceNodeRuntime
import Synchronization

/// A real runtime for the tests of front ends. A test can see its requests, hold them, or let them fail.
package final class TestRuntime: PendingRequestHandler {
    package typealias Held = (request: PendingRequest, sink: any DecisionSink)

    private struct Script {
        var failure: Decision.Cause?
        var hasRoom: Bool = true
        var isHolding: Bool = false
        var held: [Held] = []
        var batches: [(requests: [PendingRequest], sink: any DecisionSink)] = []

        /// The answer to a request that must not reach the runtime.
        func failure(of request: PendingRequest) -> Decision? {
            let bucket: RequestedBucket = request.bucket
            if let failure { return .unavailable(failure, limit: bucket.burst) }
            guard !hasRoom else { return nil }
            return .refused(by: .room, wait: .nanoseconds(10_000_000_000), limit: bucket.burst)
        }
    }

    private let clock: ManualClock
    private let path: SharedAllowances
    private let node = Mutex<LoneNode?>(nil)
    private let script = Mutex(Script())

    /// The path has no rules until the first call of ``change(_:)``, which forms the cluster.
    package init(clock: ManualClock, path: SharedAllowances) { (self.clock, self.path) = (clock, path) }

    /// Throws if the cluster refuses the changes.
    package func change(_ rules: [RuleChange]) throws {
        let result: Completion.Result = withNode { $0.change(rules) }
        guard case .applied = result else { throw InvalidValue("\(result)") }
    }

    package func put(_ rules: [Rule]) throws { try change(rules.map { .put($0) }) }

    /// Shows or changes one key, and returns its state. Throws if the cluster refuses.
    @discardableResult
    package func apply(_ action: KeyRequest.Action, to key: String, of rule: String) throws -> KeyState {
        let answer: KeyAnswer = withNode { $0.change(KeyRequest(rule: rule, key: Array(key.utf8), action: action)) }
        guard case .done(let state?) = answer else { throw InvalidValue("\(answer)") }
        return state
    }

    /// Why the log counts a rule; nil if its owners do.
    package func home(ofRule name: String) -> String? { withNode { $0.runtime.home(ofRule: name)?.text } }

    package var endOfJournal: JournalPage.Cursor? { withNode { $0.runtime.endOfJournal } }

    package func journal(after cursor: JournalPage.Cursor?, top: Int, for reader: String) -> JournalAnswer {
        withNode { $0.runtime.journal(after: cursor, top: top, for: reader) }
    }

    package var journalFigures: JournalFigures { withNode { $0.runtime.journalFigures } }

    package func acknowledgeJournal(through cursor: JournalPage.Cursor, by reader: String) -> JournalAnswer {
        withNode { $0.askJournal { $0.acknowledgeJournal(through: cursor, by: reader, number: 1, now: $1) } }
    }

    package func changeJournal(_ change: JournalChange) -> JournalAnswer {
        withNode { $0.askJournal { $0.changeJournal(change, number: 1, now: $1) } }
    }

    func withNode<Result: Sendable>(_ body: (inout LoneNode) -> Result) -> Result {
        node.withLock { [clock, path] node in
            if node == nil { node = LoneNode(clock: clock, path: path) }
            return body(&node!)
        }
    }

    // MARK: Deciding

    package func submit(_ requests: [PendingRequest], to sink: any DecisionSink) {
        let isHeld: Bool = script.withLock { script in
            script.batches.append((requests, sink))
            if script.isHolding { script.held += requests.map { ($0, sink) } }
            return script.isHolding
        }
        if !isHeld { answer(requests, to: sink) }
    }

    /// Decides a request, even while others are held.
    package func decide(_ request: PendingRequest) -> Decision { withNode { $0.decide([request])[0].decision } }

    /// Executes plain commands, even while requests are held.
    package func execute(_ commands: [PlainCommand]) -> PlainAnswer {
        script.withLock { $0.failure }.map { .unavailable($0) } ?? withNode { $0.execute(commands) }
    }

    private func answer(_ requests: [PendingRequest], to sink: any DecisionSink) {
        let failures: [Decision?] = script.withLock { requests.map($0.failure) }
        let passed: [PendingRequest] = zip(requests, failures).filter { $1 == nil }.map(\.0)
        let decided: [Holder.Decided] = withNode { $0.decide(passed) }
        sink.deliver(joint: decided.compactMap { one in one.joint.map { (one.number, $0) } })
        for case (let request, let failure?) in zip(requests, failures) {
            guard let permits = request.joint?.permits else { continue }
            sink.deliver(joint: [(request.number, JointAnswer(decisions: permits.map { _ in failure }))])
        }
        let failed: [(number: UInt64, decision: Decision)] = zip(requests, failures).compactMap { request, failure in
            failure.map { (request.number, $0) }
        }
        sink.deliver(failed + decided.map { ($0.number, $0.decision) })
    }

    // MARK: Failures

    /// From now on, requests get no decision, for this reason. Nil ends this.
    package func fail(_ cause: Decision.Cause?) { script.withLock { $0.failure = cause } }

    /// From now on, all keys count as new ones that find no room.
    package func runOutOfRoom() { script.withLock { $0.hasRoom = false } }

    // MARK: Holding

    /// Whether requests are held before they reach the runtime.
    package var isHolding: Bool {
        get { script.withLock { $0.isHolding } }
        set { script.withLock { $0.isHolding = newValue } }
    }

    package var heldCount: Int { script.withLock { $0.held.count } }

    package func hold() { isHolding = true }

    /// Removes and returns the requests that are held, in their order.
    package func takeHeld() -> [Held] { script.withLock { $0.held.takeAll() } }

    /// Stops holding, and answers the held requests one by one. `order` can change their order.
    package func release(_ order: (Int) -> [Int] = { Array(0..<$0) }) {
        isHolding = false
        let held: [Held] = takeHeld()
        for i in order(held.count) { answer([held[i].request], to: held[i].sink) }
    }

    // MARK: What was submitted

    /// All requests so far, with one for each permit of a joint call.
    package var submitted: [PendingRequest] {
        script.withLock { $0.batches.flatMap(\.requests) }.flatMap { request in
            request.joint?.permits.map {
                PendingRequest(bucket: $0.bucket, key: $0.key, cost: $0.cost, number: request.number)
            } ?? [request]
        }
    }

    /// Where the decisions of each batch so far go.
    package var sinks: [any DecisionSink] { script.withLock { $0.batches.map(\.sink) } }

    /// Whether each request so far has the very key that was hashed for its bucket. Owners find a key's record by it.
    package func keysMatchBuckets(in directory: RuleDirectory, adHocLimit: Limit? = nil) -> Bool {
        submitted.allSatisfy { request in
            guard request.bucket.ruleIndex < 0 else {
                return directory.current(request.bucket, key: request.keyBytes) != nil
            }
            let key: [UInt8] = request.key
            // For a key of no rule, this is the bucket that any caller gets.
            guard let adHocLimit else { return false }
            let own: RequestedBucket = directory.bucket(
                limit: adHocLimit, replacing: request.bucket, key: key.span.bytes)
            return (request.bucket.isInLog ? directory.ownLimit(own, key: key) : own).id == request.bucket.id
        }
    }
}
