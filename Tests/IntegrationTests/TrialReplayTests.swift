import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Two ways to find out whom a new limit would refuse: to try it live, and to replay a recording.
    @Suite(.timeLimit(.minutes(5)))
    struct TrialReplayTests {
        /// The requests for a key that a new limit refused.
        private struct Refusals: CustomStringConvertible {
            var key: String
            var asked: Int
            var tried: Int
            var replayed: Int

            var difference: Int { abs(tried - replayed) }

            var description: String {
                "\(key): of \(asked) requests, the trial refused \(tried) and the replay \(replayed)"
            }
        }

        /// The first key asks for much more than its new limit, the second for a little more, and the third for less.
        private static func load(_ limits: [(tokens: Int64, seconds: Int64, burst: Int64)]) -> [Stream] {
            zip([("greedy", 60.0), ("steady", 20.0), ("modest", 1.0)], limits).map { key, limit in
                Stream(
                    name: key.0, tokens: limit.tokens, period: limit.seconds * 1_000_000_000, burst: limit.burst,
                    perSecond: key.1, rule: "api")
            }
        }

        /// The new limits, as fields of a rule.
        private static func limits(of load: [Stream]) -> String {
            let limits = load.map {
                #""rate":{"tokens":\#($0.tokens),"per":"\#($0.period / 1_000_000_000)s"},"burst":\#($0.burst)"#
            }
            let overrides = zip(load, limits).map { #""\#($0.name)":{\#($1)}"# }.joined(separator: ",")
            return #"\#(limits[0]),"overrides":{\#(overrides)}"#
        }

        /// A recording says when requests arrived, and a live bucket sees them when its owner runs. If the owner stands
        /// still while the bucket is full, the refill of that time is lost, and the replay cannot know. With these
        /// limits, a pause of up to two seconds stays within the bound.
        @Test("A replay refuses what the rule tried live did, within 1 % of each key's refusals or one request", .long)
        func sameRefusals() throws {
            let refusals = try measure(Self.load([(2, 1, 20), (1, 2, 100), (1, 3, 30)]), seconds: 4)
            for key in refusals { #expect(key.difference <= max(1, key.tried / 100), "\(key)") }
            #expect(refusals[0].tried > refusals[0].asked / 2 && refusals[2].tried == 0, "\(refusals)")
        }

        /// With these limits, a pause of 25 ms at the start is worth a request. So it records for two minutes.
        /// It needs a quiet machine: nodes that stand still for a second leave requests undecided.
        @Test(
            "With fast limits, both agree within 1 % of each key's refusals or one request, too",
            .long)
        func fastLimits() throws {
            let refusals = try measure(Self.load([(20, 1, 20), (40, 1, 40), (10, 1, 10)]), seconds: 120)
            for key in refusals { #expect(key.difference <= max(1, key.tried / 100), "\(key)") }
            #expect(refusals[0].tried > refusals[0].asked / 2 && refusals[2].tried <= 1, "\(refusals)")
        }

        /// Sends the load to a cluster that tries the new limits and is recorded, and then replays the recording.
        private func measure(_ load: [Stream], seconds: Double) throws -> [Refusals] {
            // A slow node must not count as dead: a takeover costs tokens, and is not in the recording either.
            try ClusterHarness.run(nodes: 3, with: ["--timescale", "500"]) { cluster in
                let rules = """
                    {"rules":[{"name":"api","rate":{"tokens":100000,"per":"1s"}},
                              {"name":"next","tries":"api",\(Self.limits(of: load))}]}
                    """
                let isKnown = try eventually(within: 60) {
                    _ = try HTTPCall.send("PUT /v1/rules", port: cluster.nodes[0].httpPort, body: rules)
                    return try cluster.nodes.allSatisfy { try $0.get("/v1/rules/next").status == 200 }
                }
                #expect(isKnown)
                let (file, outcomes) = try record(load, at: cluster, seconds: seconds)
                let replayed = try replay(file, of: load, in: cluster.folder)
                let admissions = try cluster.admissions()
                return load.enumerated().map { i, stream in
                    // Each limit has its own interval, so that shows the key.
                    let admitted = admissions.filter { $0.emissionInterval == stream.emissionInterval }
                        .reduce(0) { $0 + Int($1.time / $1.emissionInterval) }
                    let asked = outcomes.count { $0.stream == i && $0.kind == .admitted }
                    let refusals = Refusals(
                        key: stream.name, asked: asked, tried: asked - admitted, replayed: replayed[stream.name] ?? 0)
                    print("  \(refusals)")
                    return refusals
                }
            }
        }

        /// Sends the load for some seconds. Returns its recording, and what became of the requests.
        private func record(_ load: [Stream], at cluster: ClusterHarness, seconds: Double) throws -> (
            file: String, outcomes: [Outcome]
        ) {
            let (file, log) = (cluster.folder.file("traffic"), cluster.folder.file("record"))
            let recorder = try ChildProcess(
                try Binary.path(),
                ["record", file, "--http", "127.0.0.1:\(cluster.nodes[0].httpPort)", "--seconds", "600"],
                output: log, errors: log)
            #expect(eventually(within: 30) { Binary.text(of: log).contains("recording for 600 s") })
            // A node asks the others with its next tick.
            Thread.sleep(forTimeInterval: 0.5)
            let generator = LoadGenerator(load, at: cluster.nodes)
            Thread.sleep(forTimeInterval: seconds)
            let outcomes = generator.stop().outcomes
            Thread.sleep(forTimeInterval: 1)
            recorder.send(SIGINT)
            #expect(recorder.wait(upTo: 60) == .exited(0), "\(Binary.text(of: log))")
            return (file, outcomes)
        }

        /// By key, how many requests of a recording the new limits refuse. A key is missing if it is none.
        private func replay(_ file: String, of load: [Stream], in folder: TemporaryFolder) throws -> [String: Int] {
            let rules = try folder.write("new.yaml", #"{"rules":[{"name":"api",\#(Self.limits(of: load))}]}"#)
            let result = try Binary.run(
                program: try Binary.path(of: "simulate"), ["replay-traffic", file, "--rules", rules], within: 120)
            #expect(result.code == 0, "\(result)")
            // A line has the name, the rule, the requests, and those that were refused before and after.
            let lines = result.output.split(separator: "\n").map { $0.split(separator: " ") }
            let keys = lines.filter { $0.count > 4 && $0[1] == "(api)" }
            return Dictionary(
                keys.map { (String($0[0]), Int($0[4].replacing(",", with: "")) ?? 0) }, uniquingKeysWith: { $1 })
        }
    }
}
