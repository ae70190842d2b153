import MillraceBasics
import MillraceLimiterCore
import TestSupport
import Testing

@testable import MillraceHolders

/// What a process records of its requests.
@Suite struct RecorderTests {
    private let directory: RuleDirectory
    private let drift = DriftBound(partsPerBillion: 0)

    init() throws {
        let limit = try Limit(tokens: 10, per: 1_000_000_000, burst: 10)
        directory = RuleDirectory(
            rules: [VersionedRule(rule: try Rule(name: "api", limit: limit), version: 1)],
            hash: KeyedHash(secret: (1, 2)), drift: drift)
    }

    private func request(
        _ key: String, _ decision: Decision, cost: Int64 = 1, at time: Int64 = 0, purpose: Purpose = .take
    ) throws -> WatchedRequest {
        let bytes = Array(key.utf8)
        let found = directory.bucket(rule: Array("api".utf8).span.bytes, key: bytes.span.bytes)
        return WatchedRequest(
            try #require(found), key: bytes, cost: cost, purpose: purpose, decision: decision,
            arrived: ClockTime(ns: time))
    }

    private func recorder(isClient: Bool = false, sampled: UInt32 = .max) -> Recorder {
        Recorder(process: 7, isClient: isClient, sampled: sampled)
    }

    @Test("Each key is told once, with what it had before its first request")
    func story() throws {
        var recorder = recorder()
        // Seven of ten tokens were there, and two are spent.
        let allowed = Decision.admitted(limit: 10, remaining: 5, resetAfter: 500_000_000)
        recorder.note(try request("a", allowed, cost: 2, at: 30), by: directory)
        recorder.note(
            try request("a", Decision.refused(by: .rate, wait: .forever, limit: 10, resetAfter: 1), at: 40),
            by: directory)
        recorder.note(try request("b", allowed, cost: 0), by: directory)
        recorder.note(try request("b", allowed, purpose: .giveBack), by: directory)
        let first = recorder.takeBatch(now: ClockTime(ns: 100))
        #expect(first.keys.map(\.name) == [Array("a".utf8)] && first.keys.map(\.left) == [700_000_000])
        #expect(first.keys[0].rule == "api" && first.firstKey == 0 && first.total == 2)
        #expect(first.requests.map(\.age) == [70, 60] && first.requests.map(\.outcome) == [.allowed, .limited])
        #expect(try RecordedBatch(decoding: first.bytes) == first)
        recorder.note(try request("b", .unavailable(.isolated, limit: 10)), by: directory)
        recorder.note(try request("a", allowed), by: directory)
        let second = recorder.takeBatch(now: ClockTime(ns: 200))
        #expect(second.firstKey == 1 && second.keys.map(\.left) == [1_000_000_000])
        #expect(second.requests.map(\.key) == [1, 0] && second.total == 4)
    }

    @Test("A limit that replaces its rule's is recorded as a caller's", arguments: [1, Rule.maximumKeyBytes])
    func replacedRule(length: Int) throws {
        let allowed = Decision.admitted(limit: 3)
        var request = try request(String(repeating: "a", count: length), allowed)
        let (limit, key) = (try Limit(tokens: 3, per: 1_000_000_000, burst: 3), request.key)
        let bucket = directory.bucket(limit: limit, replacing: request.bucket, key: key.span.bytes)
        request = WatchedRequest(bucket, key: key, cost: 1, purpose: .take, decision: allowed, arrived: request.arrived)
        var recorder = recorder()
        recorder.note(request, by: directory)
        let recorded = try RecordedBatch(decoding: recorder.takeBatch(now: ClockTime(ns: 1)).bytes).keys
        #expect(recorded.map(\.rule) == [RuleDirectory.adHocName] && recorded.map(\.terms) == [BucketTerms(limit)])
        #expect(recorded[0].name.starts(with: "api/a".utf8))
    }

    @Test("Requests beyond the limit are counted, and there is room again after the next batch")
    func maximumRequests() throws {
        let allowed = Decision.admitted(limit: 10)
        let request = try request("a", allowed)
        for (isClient, maximum) in [(false, Recorder.maximumRequests), (true, Recorder.maximumClientRequests)] {
            var recorder = recorder(isClient: isClient)
            for _ in 0...maximum { recorder.note(request, by: directory) }
            let batch = recorder.takeBatch(now: ClockTime(ns: 0))
            #expect(batch.requests.count == maximum && batch.total == UInt64(maximum) + 1)
            recorder.note(request, by: directory)
            #expect(recorder.takeBatch(now: ClockTime(ns: 0)).requests.count == 1)
        }
    }

    @Test("If there are too many keys, it goes on with half of them, and has all requests of those", .slow)
    func maximumKeys() throws {
        var recorder = recorder()
        let allowed = Decision.admitted(limit: 10)
        for i in 0..<Recorder.maximumKeys { recorder.note(try request("\(i)", allowed), by: directory) }
        let all = recorder.takeBatch(now: ClockTime(ns: 0))
        #expect(all.keys.count == Recorder.maximumKeys && all.sampled == .max)
        for i in 0...Recorder.maximumKeys { recorder.note(try request("\(i)", allowed), by: directory) }
        let half = recorder.takeBatch(now: ClockTime(ns: 0))
        #expect(half.sampled == UInt32.max / 2)
        let kept = all.keys.indices.filter { all.keys[$0].sample <= half.sampled }
        // The first one that was too many comes last, and the others before it were noted as long as there was room.
        #expect(Set(half.requests.map { Int($0.key) }).isSuperset(of: kept))
    }

    @Test("Changed batches are refused, or are valid ones, and never end the process")
    func hostile() throws {
        var recorder = recorder(isClient: true)
        let allowed = Decision.admitted(limit: 10, dueIn: 5)
        for key in ["a", "b", "a"] { recorder.note(try request(key, allowed), by: directory) }
        let bytes = recorder.takeBatch(now: ClockTime(ns: 1_000)).bytes
        var random = SplitMix64(seed: 3)
        var refused = 0
        for _ in FuzzRun("recorded batches", usually: 10_000) {
            var changed = bytes
            random.change(&changed)
            guard let batch = try? RecordedBatch(decoding: changed) else {
                refused += 1
                continue
            }
            if batch.bytes != changed { Issue.record("\(changed)") }
        }
        #expect(refused > FuzzRun.share(of: 1_000))
        #expect(throws: (any Error).self) { try RecordedBatch(decoding: bytes + [0]) }
    }
}
