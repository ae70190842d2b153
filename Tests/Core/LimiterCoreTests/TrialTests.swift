import Synchronization
import Testing

@testable import MillraceLimiterCore

/// A rule that is tried beside another one. The clock and the axis start together and do not drift.
@Suite struct TrialTests {
    private let drift = DriftBound(partsPerBillion: 0)
    private let path = SharedAllowances(capacity: 64, shards: 4, clock: { ClockTime(ns: 0) })
    private let now = ClockTime(ns: 0)
    private let asked = Requests()
    private let key = Array("k".utf8)

    private final class Requests: Sendable {
        let all = Mutex<[PendingRequest]>([])
    }

    /// `api` has ten tokens, and `next` would have four.
    init() throws {
        func limit(_ burst: Int64) throws -> Limit { try Limit(tokens: 10, per: 1_000_000_000, burst: burst) }
        let rules = [
            try Rule(name: "api", limit: limit(10)), try Rule(name: "other", limit: limit(10)),
            try Rule(name: "next", limit: limit(4), onLimit: .delay(5)).trying(beside: "api"),
        ]
        path.setDirectory(
            RuleDirectory(
                rules: rules.map { VersionedRule(rule: $0, version: 7) }, hash: KeyedHash(secret: (1, 2)),
                drift: drift))
        path.trials.ask { [asked] request in asked.all.withLock { $0.append(request) } }
    }

    private func bucket(_ rule: String) throws -> RequestedBucket {
        let found = path.directory?.bucket(rule: Array(rule.utf8).span.bytes, key: key.span.bytes)
        return try #require(found)
    }

    private func lend(_ tokens: Int64, of rule: String) throws {
        let id = try bucket(rule).id
        path.withTable(for: id) {
            _ = $0.install(
                id, span: (AxisTime(ns: 1), AxisTime(ns: 1 + tokens * 100_000_000)), tat: .never, base: 0, tag: 1,
                scaled: 0)
        }
    }

    private func held(_ rule: String) throws -> Int64 {
        let id = try bucket(rule).id
        return path.withTable(for: id) { $0.held(id, scaled: 0) } / 100_000_000
    }

    private func tell(
        _ cost: Int64, _ outcome: Decision.Outcome = .allowed, purpose: Purpose = .take, wait: Int64? = nil,
        of rule: String = "api"
    ) throws {
        var watched = WatchedRequest(
            try bucket(rule).with(.critical), key: key, cost: cost, purpose: purpose,
            decision: outcome == .allowed
                ? .admitted(limit: 10)
                : outcome == .limited ? .neverPasses(limit: 10) : .unavailable(.timeout, limit: 10), arrived: now)
        if let wait { watched.maximumWait = wait }
        path.tell(watched)
    }

    private func takeAsked() -> [PendingRequest] { asked.all.withLock { $0.takeAll() } }

    @Test("Requests for the rule in force take tokens of the one that is tried, whatever was decided about them")
    func charged() throws {
        #expect(try bucket("api").isWatched && !bucket("next").isWatched && !bucket("other").isWatched)
        #expect(try bucket("next").isShadow)
        try lend(4, of: "next")
        try tell(1)
        try tell(2, .limited)
        #expect(try held("next") == 1 && takeAsked().isEmpty)
        // Nobody knows whether its tokens were spent.
        try tell(1, .unavailable)
        try tell(0)
        try tell(1, purpose: .giveBack)
        #expect(try held("next") == 1 && takeAsked().isEmpty)
        // Only the owner can tell, and what can never pass counts as well.
        try tell(2)
        try tell(5)
        try tell(1, purpose: .charge)
        try tell(1, purpose: .charge)
        let asked = takeAsked()
        #expect(asked.map(\.cost) == [2, 5, 1] && asked.map(\.purpose) == [.take, .take, .charge])
        #expect(try asked.allSatisfy { try $0.bucket.id == bucket("next").id && $0.key == key })
        #expect(asked[0].bucket.priority == .critical && asked[1].time == nil)
    }

    @Test("A caller waits as long as it would under the rule in force, or as the new rule says")
    func waiting() throws {
        try tell(1)
        try tell(1, wait: 9)
        #expect(takeAsked().map(\.maximumWait) == [5, 9])
    }

    @Test("Only so many requests wait for owners; the next ones are not counted until there are answers")
    func maximumWaiting() throws {
        for _ in 0...Trials.maximumWaiting { try tell(1) }
        #expect(takeAsked().count == Trials.maximumWaiting && path.trials.waitingCount == Trials.maximumWaiting)
        path.trials.deliver([(0, Decision.admitted(limit: 1))])
        for _ in 0..<2 { try tell(1) }
        #expect(takeAsked().count == 1)
    }
}
