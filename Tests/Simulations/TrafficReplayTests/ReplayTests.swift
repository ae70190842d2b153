import MillraceLimiterCore
import MillraceRunReports
import MillraceSimulator
import TestSupport
import Testing

@testable import MillraceTrafficReplay

/// Recorded traffic in a simulated cluster.
@Suite struct ReplayTests {
    static let load = RecordedLoad(
        rules: [
            RecordedLoad.rule("api", 20, burst: 40), RecordedLoad.rule("login", 1, burst: 5),
            RecordedLoad.rule("free", 1_000, burst: 1_000),
        ],
        parts: [
            .init(rule: "api", keys: 4, perSecond: 10), .init(rule: "api", keys: 2, perSecond: 40, node: 2),
            .init(rule: "api", perSecond: 30, tokens: 3.5), .init(rule: "api", perSecond: 5, cost: 6),
            .init(rule: "login", keys: 5, perSecond: 1, tokens: 1.25), .init(rule: "login", perSecond: 3),
            .init(rule: "free", perSecond: 20, tokens: -400),
        ], seconds: 10)

    /// The refusals of each key.
    static func count(_ recording: Recording, _ isRefused: (Int) -> Bool) -> [Int] {
        var counts = Array(repeating: 0, count: recording.keys.count)
        for (i, request) in recording.requests.enumerated() where isRefused(i) { counts[request.key] += 1 }
        return counts
    }

    @Test("Under the old and under new rules, it refuses what a simple token bucket refuses", .slow)
    func agreesWithATokenBucket() throws {
        let recording = try Self.load.recording()
        let changes = [RecordedLoad.rule("api", 5, burst: 10), RecordedLoad.rule("login", 1, burst: 20)]
        for changes in Tier.sample([changes, []]) {
            let replay = try Replay(recording, KeyNames(numbersOf: recording), changes: changes)
            let outcomes = try replay.run().outcomes
            #expect(!outcomes.contains(.unanswered) && !outcomes.contains(.admittedAlone))
            let limits = Dictionary(uniqueKeysWithValues: changes.map { ($0.name, $0.limit) })
            let ideal = TokenBucket.refusals(of: recording, under: limits)
            let expected = Self.count(recording) { ideal[$0] }
            let refused = Self.count(recording) { outcomes[$0] == .refused }
            #expect(expected.reduce(0, +) > 150)
            for (key, (refused, expected)) in zip(refused, expected).enumerated() {
                let allowed = max(1, expected / 100)
                #expect(
                    abs(refused - expected) <= allowed,
                    "key \(key): refused \(refused), a bucket would refuse \(expected)")
            }
        }
    }
}

extension ReplayTests {
    @Test("A trial among the new rules replaces the rule that it is tried beside")
    func aTrial() throws {
        let recording = try Self.load.recording()
        let strict = RecordedLoad.rule("api", 5, burst: 10)
        let trial = try Rule(name: "api-next", limit: strict.limit).trying(beside: "api")
        let replay = try Replay(recording, KeyNames(numbersOf: recording), changes: [Self.load.rules[0], trial])
        #expect(replay.rules.first { $0.name == "api" } == strict)
    }

    @Test("While the leader is cut off, some callers get no answer, and later all of them do", .slow)
    func aSplit() throws {
        let load = RecordedLoad(
            rules: [RecordedLoad.rule("api", 50, burst: 50)], parts: [.init(rule: "api", keys: 12, perSecond: 4)],
            seconds: 9)
        let recording = try load.recording()
        let names = KeyNames(numbersOf: recording)
        let incident = try #require(Incident(.split, at: 1_000_000_000, for: 4_000_000_000))
        let (calm, split) = (try Replay(recording, names), try Replay(recording, names, incident: incident))
        let (before, after) = (try calm.run().outcomes, try split.run().outcomes)
        #expect(before.allSatisfy { $0 == .allowed })
        let unanswered = after.indices.filter { after[$0] == .unanswered }.map { recording.requests[$0].at }
        #expect(unanswered.count > 5)
        #expect(unanswered.allSatisfy { (1_000_000_000...6_000_000_000).contains($0) }, "\(unanswered)")

        let comparison = Comparison(
            before: .init("calm", calm, before), after: .init("split", split, after))
        #expect(comparison.all.after.unanswered == unanswered.count && comparison.all.before.unanswered == 0)
        #expect(comparison.steps.map(\.requests).reduce(0, +) == recording.requests.count)
        #expect(comparison.text.contains("In the second run, from 1 s to 5 s, the leader is cut off"))
        #expect(comparison.html.contains("<rect class=\"incident\""))
        #expect(Incident(.beyond, at: 0, for: 1) == nil)
    }

    @Test("The table and the story of a fault count from what the keys had used before")
    func aReport() throws {
        var text = """
            {"recording":1,"seconds":6,"nodes":3,"rules":[\
            {"name":"open","rate":"100/1h","onIsolation":"allow"},\
            {"name":"paid","quota":"9/day","onIsolation":"allow","plans":{"pro":{"quota":"500/day"}}}],"keys":[\
            {"key":0,"rule":"open","tokens":20},{"key":1,"rule":"paid","plan":"pro","quotas":[{"left":20,"endsIn":99}]},\
            {"key":2,"limit":{"tokens":99,"per":"1s","burst":99},"tokens":99}]}

            """
        for step in 0..<60 {
            for (key, plan) in ["", #","plan":"pro""#, ""].enumerated() {
                text += #"{"at":\#(Double(step) / 10),"node":\#(step % 3 + 1),"key":\#(key),"cost":1,"#
                text += #""outcome":"allowed"\#(plan)}\#n"#
            }
        }
        let recording = try RecordedLoad.read(text)
        let incident = Incident(.split, at: 1_000_000_000, for: 4_500_000_000)
        let replay = try Replay(recording, KeyNames(numbersOf: recording), incident: incident)
        let (table, story) = try #require(try replay.run(reports: true).report)
        #expect(table.rows.map(\.name) == ["open", "paid", "(callers' own limits)"])
        #expect(table.rows.allSatisfy { $0.admitted + $0.refused + $0.unanswered == 60 }, "\(table.text)")
        #expect(
            table.rows.prefix(2).allSatisfy { $0.overLimit > 0 && $0.overLimit <= $0.admitted - 20 }, "\(table.text)")
        #expect(table.rows[2].longestPause > 0, "\(table.text)")
        #expect(
            story.text.contains(#/(?s)1.00 s  Node . \(the leader\) is cut off.*Callers of paid on plan pro see/#),
            "\(story.text)")
    }

    @Test("A recording has no requests for slots, so it cannot say what another concurrency would do")
    func slots() throws {
        let load = RecordedLoad(
            rules: [RecordedLoad.rule("api", 100, burst: 100)], parts: [.init(rule: "api", keys: 2, perSecond: 20)],
            seconds: 1)
        let recording = try load.recording()
        let change = try Rule(name: "api", limit: .unlimited).limiting(to: Concurrency(slots: 5, lease: 1_000_000_000))
        #expect(throws: ReplayError.self) { try Replay(recording, KeyNames(numbersOf: recording), changes: [change]) }
    }

    @Test("Keys begin with their recorded windows, plans, grants and blocks, also under other rules", .slow)
    func quotas() throws {
        let rules = """
            {"name":"api","quota":["10/day","100/month"],"plans":{"pro":{"rate":"20/1h","quota":"1000/month"}}},\
            {"name":"login","quota":"5/8s"},{"name":"sms","quota":{"tokens":3,"per":"8s","sliding":true}}
            """
        // Each key asks four times in the first second, and four times after midnight, in the third.
        let keys: [(state: String, cost: Int, answers: String)] = [
            (#""api","quotas":[{"left":2,"endsIn":1.5},{"left":5,"endsIn":9e5}]"#, 1, "++--+++-"),
            (#""api","plan":"pro","tokens":3,"quotas":[{"left":500,"endsIn":9e5}]"#, 1, "+++-----"),
            (#""api","quotas":[{"left":15,"endsIn":1.5},{"left":105,"endsIn":9e5}]"#, 5, "+++-++--"),
            (#""api","blockedFor":1.5"#, 1, "----++++"),
            (#""login","quotas":[{"left":1,"endsIn":1.5}]"#, 1, "+---++++"),
            (#""sms","quotas":[{"left":0,"endsIn":1.5}]"#, 1, "----+++-"),
            (#""sms","quotas":[{"left":0,"endsIn":7,"returnsIn":[0.3,1.5,7]}]"#, 1, "--+-+---"),
        ]
        let heads: String = keys.indices.map { #"{"key":\#($0),"rule":\#(keys[$0].state)}"# }.joined(separator: ",")
        var text = #"{"recording":1,"started":"2026-12-20T23:59:58.500Z","seconds":3,"nodes":3,"#
        text += #""rules":[\#(rules)],"keys":[\#(heads)]}\#n"#
        for at in [0, 0.2, 0.4, 0.6, 2.2, 2.4, 2.6, 2.8] {
            for (i, key) in keys.enumerated() {
                let plan: String = i == 1 ? #","plan":"pro""# : ""
                text += #"{"at":\#(at),"node":1,"key":\#(i),"cost":\#(key.cost),"outcome":"allowed"\#(plan)}\#n"#
            }
        }
        var reader = RecordingReader(file: "r")
        try reader.take(Array(text.utf8))
        let recording = try reader.finish()
        func answers(_ changes: [Rule]) throws -> [String] {
            let result = try Replay(recording, KeyNames(numbersOf: recording), changes: changes).run(reports: true)
            let table = try #require(result.report).table
            #expect(table.rows.map { $0.overLimit + $0.wronglyRefused } == [0, 0, 0], "\(table.text)")
            var answers = [String](repeating: "", count: keys.count)
            for (request, outcome) in zip(recording.requests, result.outcomes) {
                answers[request.key] += outcome == .allowed ? "+" : outcome == .refused ? "-" : "?"
            }
            return answers
        }
        let found = try answers([])
        #expect(found == keys.map(\.answers))
        let larger = try Rule(name: "api", limit: .unlimited).with(quotas: [Quota(tokens: 101, per: .calendar(.month))])
        #expect(try answers([larger])[0] == "++++++--")
    }

    @Test("Overrides need the names of the keys, and then they apply")
    func overrides() throws {
        let load = RecordedLoad(
            rules: [RecordedLoad.rule("api", 100, burst: 100)], parts: [.init(rule: "api", keys: 2, perSecond: 20)],
            seconds: 3)
        let recording = try load.recording()
        let limit = RecordedLoad.rule("api", 1, burst: 1).limit
        let change = try Rule(name: "api", limit: recording.rules[0].limit).overriding([
            .init(key: "user:1", limit: limit)
        ])
        let error = #expect(throws: ReplayError.self) {
            try Replay(recording, KeyNames(numbersOf: recording), changes: [change])
        }
        #expect(try #require(error).description.contains("name the file with their names"))

        let text = "{\"key\":0,\"name\":\"user:0\"}\n{\"key\":1,\"name\":\"user:1\"}\n"
        let names = try KeyNames(Array(text.utf8), file: "r.names", of: recording)
        let outcomes = try Replay(recording, names, changes: [change]).run().outcomes
        let refused = Self.count(recording) { outcomes[$0] == .refused }
        #expect(refused[0] == 0 && refused[1] > 30)
    }

    @Test(
        "A cluster may have had any size, and its nodes any numbers",
        arguments: Tier.isLong ? Array(1...Recording.maximumNodes) : [1, Recording.maximumNodes])
    func anyClusterSize(nodes: Int) throws {
        let text = RecordingReaderTests.head.replacing("\"nodes\":3", with: "\"nodes\":\(nodes)")
        let requests = [3, 17, 4_000_000_000].map {
            RecordingReaderTests.request.replacing("\"node\":2", with: "\"node\":\($0)").replacing(
                "\"cost\":3", with: "\"cost\":2")
        }
        let recording = try RecordedLoad.read(text + requests.joined())
        let outcomes = try Replay(recording, KeyNames(numbersOf: recording)).run().outcomes
        // All three come at the same time, and there are tokens for one.
        #expect(outcomes.count { $0 == .allowed } == 1 && outcomes.count { $0 == .refused } == 2)
    }

    @Test("A shadow rule refuses nobody, so enforcing it shows as a change")
    func fromShadowToEnforcing() throws {
        let head = RecordingReaderTests.head.replacing(#""name":"api","#, with: #""name":"api","shadow":true,"#)
        let requests = ["allowed", "shadowed", "shadowed"].enumerated().map {
            #"{"at":1.0\#($0 * 4),"node":1,"key":0,"cost":2,"outcome":"\#($1)"}\#n"#
        }
        let recording = try RecordedLoad.read(head + requests.joined())
        let names = KeyNames(numbersOf: recording)
        let shadow = try Replay(recording, names)
        let enforcing = try Replay(recording, names, changes: [RecordedLoad.rule("api", 5, burst: 5)])
        let comparison = Comparison(
            before: .init("shadow", shadow, try shadow.run().outcomes),
            after: .init("enforcing", enforcing, try enforcing.run().outcomes)
        )
        #expect(comparison.all.before.refused == 0 && comparison.all.after.refused == 2 && comparison.changedKeys == 1)
        #expect(comparison.text.contains("The real cluster refused 0 requests."))
        #expect(comparison.text.contains("shadow rules: 2 in the real cluster, 2 before, 0 after."))
    }

    @Test("What was charged afterwards counts, and is never refused")
    func charges() throws {
        let request = "{\"at\":1,\"node\":1,\"key\":0,\"cost\":5,\"outcome\":\"allowed\"}\n"
        let charge = request.replacing("\"cost\":5", with: "\"cost\":30,\"charge\":true").replacing(
            ":1,", with: ":0.5,")
        let recording = try RecordedLoad.read(
            RecordingReaderTests.head + charge.replacing("\"node\":0.5", with: "\"node\":1") + request)
        let result = try Replay(recording, KeyNames(numbersOf: recording)).run(reports: true)
        #expect(result.outcomes == [.allowed, .refused])
        #expect(result.report?.table.rows.map { [$0.admitted, $0.refused, $0.wronglyRefused] } == [[0, 1, 0]])
    }

    @Test("A recorded override keeps its limit, and callers' own limits are like rules")
    func recordedLimits() throws {
        var text = RecordedLoad(
            rules: [RecordedLoad.rule("api", 100, burst: 100)], parts: [.init(rule: "api", keys: 3, perSecond: 20)],
            seconds: 3
        ).text
        let limit = "\"limit\":{\"tokens\":1,\"per\":\"1s\",\"burst\":2}"
        text.replace("{\"key\":1,\"rule\":\"api\",", with: "{\"key\":1,\"rule\":\"api\",\(limit),")
        text.replace("{\"key\":2,\"rule\":\"api\",", with: "{\"key\":2,\(limit),")
        let recording = try RecordedLoad.read(text.replacing("\"tokens\":100.0}", with: "\"tokens\":2}"))
        let replay = try Replay(recording, KeyNames(numbersOf: recording))
        let outcomes = try replay.run().outcomes
        let refused = Self.count(recording) { outcomes[$0] == .refused }
        #expect(refused[0] == 0 && refused[1] > 30 && refused[2] > 30)
        let comparison = Comparison(before: .init("a", replay, outcomes), after: .init("b", replay, outcomes))
        #expect(comparison.rules.map(\.name) == ["api", "(callers' own limits)"])
        #expect(comparison.text.contains("Nothing changes for any key."))
    }
}
