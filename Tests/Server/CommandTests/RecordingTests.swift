import MillraceBasics
import MillraceHolders
import MillraceLimiterCore
import TestSupport
import Testing

@testable import millrace

private let second: Int64 = 1_000_000_000

/// How the batches of many processes become a file.
@Suite struct RecordingTests {
    private let terms: BucketTerms
    private let rule: Rule

    init() throws {
        let limit = try Limit(tokens: 10, per: second, burst: 10)
        terms = BucketTerms(limit)
        rule = try Rule(name: "api", limit: limit).overriding([.init(key: "secret", limit: limit)])
    }

    private func key(_ name: String, sample: UInt32 = 0, left: Int64 = second, rule: String = "api")
        -> RecordedBatch.Key
    {
        .init(rule: rule, name: Array(name.utf8), sample: sample, terms: terms, left: left)
    }

    /// A batch of a process, at a time of its clock, with the number of its first new key.
    private func batch(
        _ process: UInt64, at clock: Int64, first: UInt32 = 0, _ keys: [RecordedBatch.Key],
        _ requests: [RecordedBatch.Request]
    ) -> RecordedBatch {
        var batch = RecordedBatch(
            process: process, isClient: false, madeAt: ClockTime(ns: clock), sampled: .max,
            total: UInt64(requests.count), firstKey: first)
        batch.keys = keys
        batch.requests = requests
        return batch
    }

    private func lines(_ recording: Recording, seconds: Int64 = 10) throws -> (
        recording: [Substring], names: [Substring]
    ) {
        let files = recording.files(rules: [rule], started: "2026-12-20T01:02:03Z", length: seconds * second)
        var (text, names) = ("", "")
        files.writeRecording { text += $0 }
        files.writeNames { names += $0 }
        return (text.split(separator: "\n"), names.split(separator: "\n"))
    }

    @Test("The last batches of the recording before neither shrink the sample nor count as lost")
    func leftOver() {
        var recording = Recording()
        var (busy, sampled) = (batch(1, at: 0, first: 7, [], []), batch(2, at: 0, [], []))
        (busy.total, sampled.sampled) = (50, 5)
        for old in [busy, sampled] { recording.add(old, of: 1, at: second / 10) }
        #expect(recording.part == 1 && recording.lost == 0)
        // Later, such a batch means that the first ones of its process are missing.
        recording.add(busy, of: 1, at: second)
        #expect(recording.lost == 50)
    }

    @Test("Clocks are matched by the quickest batch, and the process that saw a key first says what it had")
    func merged() throws {
        var recording = Recording()
        let request = RecordedBatch.Request(key: 0, age: second / 2, cost: 1, outcome: .allowed)
        // Node 1's clock reads 100 s at the start, and node 2's 7 s. One batch of node 2 was late.
        recording.add(batch(1, at: 101 * second, [key("a", left: second / 4)], [request]), of: 1, at: second)
        var late = RecordedBatch.Request(key: 0, age: 0, cost: 2, outcome: .limited)
        late.waited = 1_500_000
        late.priority = .critical
        var ofClient = batch(2, at: 8 * second, [key("a")], [late])
        ofClient.isClient = true
        recording.add(ofClient, of: 2, at: 3 * second)
        var next = batch(2, at: 9 * second, first: 1, [], [])
        next.total = 4
        recording.add(next, of: 2, at: 2 * second)
        #expect(recording.lost == 3 && recording.nodes == [1, 2])
        let (text, names) = try lines(recording)
        let expected = #"""
            {"recording":1,"started":"2026-12-20T01:02:03Z","seconds":10.000000,"nodes":2,"part":1.0,"lost":3,"rules":[\#
            {"name":"api","rate":{"tokens":10,"per":"1s"},"burst":10,"onLimit":"reject","onIsolation":"deny",\#
            "exact":false,"shadow":false,"reserveForCritical":"0%","overrides":{}}],\#
            "keys":[{"key":0,"rule":"api","tokens":2.5}]}
            {"at":0.500000,"node":1,"key":0,"cost":1,"outcome":"allowed"}
            {"at":1.000000,"node":2,"key":0,"cost":2,"outcome":"limited","priority":"critical","client":true,\#
            "waited":0.001500}
            """#
        #expect(text.joined(separator: "\n") == expected)
        #expect(names == [#"{"key":0,"name":"a"}"#])
    }

    @Test("Tokens that were only lent do not count as used")
    func lent() throws {
        var recording = Recording()
        let keys = ["light", "heavy", "refused"].map { key($0, left: second / 10 * 9) }
        let requests: [RecordedBatch.Request] = [
            .init(key: 0, age: 0, cost: 1, outcome: .allowed), .init(key: 1, age: 0, cost: 10, outcome: .allowed),
            .init(key: 2, age: 0, cost: 1, outcome: .limited),
        ]
        recording.add(batch(1, at: 0, keys, requests), of: 1, at: 0)
        let head = try lines(recording).recording[0]
        for (key, tokens) in [10.0, 9, 9].enumerated() {
            #expect(head.contains(#"{"key":\#(key),"rule":"api","tokens":\#(tokens)}"#))
        }
    }

    @Test("A key has its first plan, its windows and its block, and each request its own plan")
    func quotas() throws {
        var keys: [RecordedBatch.Key] = [key("a"), key("a")]
        keys[0].account = RecordedAccount(plan: nil, windows: [.init(left: 2, endsIn: 3 * second)], blockedFor: second)
        keys[0].account?.windows[0].returnsIn = [second, 3 * second]
        keys[1].account = RecordedAccount(plan: "pro", windows: [])
        let requests: [RecordedBatch.Request] = [0, 1].map { .init(key: $0, age: 0, cost: 1, outcome: .allowed) }
        let sent: RecordedBatch = batch(1, at: 0, keys, requests)
        #expect(try RecordedBatch(decoding: sent.bytes) == sent)
        var recording = Recording()
        recording.add(sent, of: 1, at: 0)
        let text: [Substring] = try lines(recording).recording
        let window = #"{"left":2,"endsIn":3.000000,"returnsIn":[1.000000,3.000000]}"#
        let state = #""quotas":[\#(window)],"blockedFor":1.000000,"tokens":10.0"#
        #expect(text[0].hasSuffix(#""keys":[{"key":0,"rule":"api",\#(state)}]}"#))
        #expect(text.map { $0.contains(#""plan":"pro""#) } == [false, false, true])
    }

    @Test("A node that dies or restarts leaves a gap")
    func gaps() {
        var recording = Recording()
        for time in stride(from: 0, through: 5 * second, by: 500_000_000) {
            recording.add(batch(1, at: time, [], []), of: 1, at: time)
            if time <= second { recording.add(batch(2, at: time, [], []), of: 2, at: time) }
            if time <= second { recording.add(batch(3, at: time, [], []), of: 3, at: time) }
            if time >= 3 * second { recording.add(batch(4, at: time, [], []), of: 3, at: time) }
        }
        let (restart, end) = (3 * second, 5 * second)
        #expect(recording.gap(of: 1, until: end) == nil)
        #expect(recording.gap(of: 2, until: end) == second..<end)
        #expect(recording.gap(of: 3, until: end) == second..<restart)
    }

    @Test("Limits that callers bring, and those of single keys, stand beside the key")
    func limits() throws {
        var recording = Recording()
        var own = key("own")
        own.terms = BucketTerms(try Limit(tokens: 3, per: second, burst: 6))
        own.left = own.terms.tolerance
        var raw = key("", rule: RuleDirectory.adHocName)
        raw.name = [0xFF, 0]
        let requests = (0..<2).map { RecordedBatch.Request(key: $0, age: 0, cost: 1, outcome: .allowed) }
        recording.add(batch(1, at: 0, [own, raw], requests), of: 1, at: 0)
        let (text, names) = try lines(recording)
        #expect(
            text[0].hasSuffix(
                #""keys":[{"key":0,"rule":"api","limit":{"tokens":1,"per":"333333334ns","burst":6},"tokens":6.0},"#
                    + #"{"key":1,"limit":{"tokens":1,"per":"100ms","burst":10},"tokens":10.0}]}"#), "\(text[0])")
        #expect(names == [#"{"key":0,"name":"own"}"#, #"{"key":1,"base64":"/wA="}"#])
    }

    @Test("Neither a rule that came and went nor a key full of combining marks makes the files unreadable")
    func strangers() throws {
        var recording = Recording()
        let marked = key("a" + String(repeating: "\u{301}", count: 31), rule: "fleeting")
        recording.add(batch(1, at: 0, [marked], [.init(key: 0, age: 0, cost: 1, outcome: .allowed)]), of: 1, at: 0)
        let (text, names) = try lines(recording)
        #expect(text[0].contains(#""keys":[{"key":0,"limit":"#), "\(text[0])")
        #expect(names[0].hasPrefix(#"{"key":0,"base64":"#))
    }

    @Test("With a smaller part of the keys, all requests of the others are gone")
    func sampled() throws {
        var recording = Recording()
        let keys = [key("low", sample: 10), key("high", sample: .max)]
        let requests = [0, 1, 0].map { RecordedBatch.Request(key: $0, age: 0, cost: 1, outcome: .allowed) }
        recording.add(batch(1, at: 0, keys, requests), of: 1, at: 0)
        recording.add(batch(2, at: 0, [], []), of: 2, at: 0)
        var half = batch(2, at: 0, keys, requests)
        half.sampled = .max / 2
        recording.add(half, of: 2, at: 0)
        var next = batch(1, at: 0, first: 2, [], requests)
        next.total = 6
        recording.add(next, of: 1, at: 0)
        #expect(recording.part == 0.5 && recording.lost == 0)
        let (text, names) = try lines(recording)
        #expect(text.count == 7 && names == [#"{"key":0,"name":"low"}"#])
    }

    @Test("One key more than the maximum halves them; at the maximum of requests the recording is full", .long)
    func maximum() {
        var recording = Recording()
        let keys = (0...Recording.maximumKeys).map { key("\($0)", sample: UInt32($0) << 15) }
        recording.add(batch(1, at: 0, Array(keys.dropLast()), []), of: 1, at: 0)
        #expect(recording.keys.count == Recording.maximumKeys)
        recording.add(batch(1, at: 0, first: UInt32(Recording.maximumKeys), [keys.last!], []), of: 1, at: 0)
        #expect(recording.keys.count == 65_536 && recording.part == 0.5)
        let request = RecordedBatch.Request(key: 0, age: 0, cost: 1, outcome: .allowed)
        let many = batch(1, at: 0, first: 0, [], Array(repeating: request, count: Recording.maximumRequests + 1))
        recording.add(many, of: 1, at: 0)
        #expect(recording.isFull && recording.requests.count == Recording.maximumRequests && recording.lost == 1)
    }

    @Test("The node's answer may come in parts of any length")
    func stream() throws {
        let batch = batch(1, at: 5, [key("a")], [])
        var writer = ByteWriter()
        for (node, bytes) in [(0, []), (3, batch.bytes), (0, []), (4, batch.bytes)] as [(UInt32, [UInt8])] {
            writer.write(node)
            writer.write(counted: bytes)
        }
        for size in [1, 7, 1_000] {
            var stream = RecordingStream()
            var found: [UInt32] = []
            for start in stride(from: 0, to: writer.bytes.count, by: size) {
                for (node, read) in try stream.read(writer.bytes[start..<min(start + size, writer.bytes.count)]) {
                    #expect(read == batch)
                    found.append(node)
                }
            }
            #expect(found == [3, 4])
        }
        var stream = RecordingStream()
        #expect(throws: (any Error).self) { try stream.read([1, 0, 0, 0, 1, 0, 128, 0]) }
    }
}
