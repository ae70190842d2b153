import Foundation
import MillraceRunReports
import MillraceSimulator
import MillraceWorkloadFiles
import TestSupport
import Testing

/// The callers of a scenario, and its answer.
struct ServiceTests {
    private static let second: Int64 = 1_000_000_000
    private static let meter: String = "{name: api, quota: 100000/month}"

    private func run(
        rules: String = ServiceTests.meter, load: String, seconds: Int = 3, faults: String = "", expect: String = ""
    ) throws -> (result: Run.Result, answer: ServiceAnswer) {
        let text: String =
            "seconds: \(seconds)\nrules: [\(rules)]\nload: [\(load)]\nfaults: [\(faults)]\nexpect: {\(expect)}"
        let result: Run.Result = try Run.run(SavedScheduleTests.read(text, named: "<shop>"), keepsTrace: true)
        #expect(result.isFine, "\(result.violations)")
        return (result, try #require(try ServiceAnswer(result)))
    }

    private func expectExactBill(_ answer: ServiceAnswer, sourceLocation: SourceLocation = #_sourceLocation) {
        let isExact: Bool = answer.bills.allSatisfy { $0.admitted > 0 && $0.billed != nil && $0.wronglyBilled == 0 }
        #expect(isExact && !answer.bills.isEmpty, "\(answer.text)", sourceLocation: sourceLocation)
    }

    // MARK: Callers

    @Test(arguments: ["", ", embedded: 2"])
    func noCallFailsIfTheLeaderCrashes(client: String) throws {
        let answer: ServiceAnswer = try run(
            load: "{rule: api, keys: 3, perSecond: 40\(client)}", faults: "{at: 1s, crash: leader}"
        ).answer
        #expect(answer.total.calls > 80 && answer.total.admitted == answer.total.calls, "\(answer.text)")
        #expect(answer.total.longestWait < 2 * Self.second, "\(answer.text)")
        expectExactBill(answer)
    }

    /// Of six clients, some begin at the node that is cut off.
    @Test(arguments: ["api", "plain"])
    func anEmbeddedClientLeavesANodeThatIsCutOff(rule: String) throws {
        let (result, answer) = try run(
            rules: "{name: api, quota: 9999/day}, {name: plain, rate: 999/s}",
            load: "{rule: \(rule), keys: 20, perSecond: 60, embedded: 6}", seconds: 7,
            faults: "{at: 1s, for: 6s, partition: [1]}")
        let failed = result.service!.calls.filter { $0.outcome == .failed }
        let first = try #require(result.service!.calls.map(\.asked).min())
        #expect(!failed.isEmpty && failed.allSatisfy { $0.asked - first < 4 * Self.second }, "\(answer.text)")
    }

    @Test(arguments: ["powerLoss", "pause"])
    func aSilentNodeCostsTheTimeOfOneAttempt(fault: String) throws {
        let (result, answer) = try run(
            load: "{rule: api, perSecond: 20}", seconds: 5, faults: "{at: 1s, for: 3s, \(fault): leader}")
        #expect(answer.total.failed == 0 && answer.total.longestWait / (Self.second / 10) == 20, "\(answer.text)")
        // The later calls avoid a node that has not answered.
        #expect((1...8).contains(result.service!.calls.count { $0.ended - $0.asked >= 2 * Self.second }))
        expectExactBill(answer)
    }

    /// The calls of 0.2 s are on the disks when all nodes crash, and count when the nodes are back.
    private static let outage: String = "{at: 0s, for: 1s, delay: 100ms}, {at: 900ms, for: 12s, crash: all}"

    @Test(arguments: ["", ", embedded: 1"])
    func aCallThatIsGivenUpIsUndone(client: String) throws {
        let answer: ServiceAnswer = try run(
            load: "{rule: api, perSecond: 20\(client)}", seconds: 14, faults: Self.outage
        ).answer
        #expect(answer.total.failed > 0, "\(answer.text)")
        #expect(answer.total.longestWait / Self.second == (client.isEmpty ? 10 : 1), "\(answer.text)")
        expectExactBill(answer)
    }

    @Test func theUndosOfAProcessDieWithIt() throws {
        let answer: ServiceAnswer = try run(
            load: "{rule: api, perSecond: 20, embedded: 1}", seconds: 14,
            faults: Self.outage + ", {at: 5s, crashClients: 1}"
        ).answer
        #expect(try #require(answer.bills[0].billed) > answer.bills[0].admitted, "\(answer.text)")
        #expect(answer.text.contains("A client that has crashed"))
    }

    @Test func ofManyLoadsTheTableHasTheWorstOfEachColumn() throws {
        let failing = (1...9).map { "{rule: api, key: k\($0), perSecond: 4, embedded: 1}" }
        let answer: ServiceAnswer = try run(
            rules: Self.meter + ", {name: patient, rate: 100/s}",
            load: (failing + ["{rule: patient, perSecond: 2}"]).joined(separator: ", "), seconds: 5,
            faults: "{at: 500ms, for: 4s, pause: all}"
        ).answer
        #expect(answer.total.failed > 9 && answer.text.contains("\npatient "), "\(answer.text)")
    }

    @Test func aChainKeepsEarlierTokensAndPermitsDoNot() throws {
        let rules: String = "{name: wide, quota: 9/day, lend: true}, {name: narrow, quota: 3/day}"
        func taken(_ form: String) throws -> Int {
            let (result, answer) = try run(rules: rules, load: "{\(form): [wide, narrow], perSecond: 10}", seconds: 2)
            #expect(answer.total.admitted == 3 && answer.total.wronglyRefused == 0, "\(answer.text)")
            expectExactBill(answer)
            return result.requests.count { $0.rule == "wide" && $0.outcome == .admitted }
        }
        #expect(try [taken("chain"), taken("permits")] == [9, 3])
    }

    @Test(arguments: ["", ", embedded: 1"])
    func aReservationBillsWhatItUses(client: String) throws {
        let answer: ServiceAnswer = try run(
            load: "{rule: api, perSecond: 10, cost: 10, reserve: {for: 500ms, use: 30%}\(client)}",
            faults: "{at: 1s, for: 1s, crash: leader}"
        ).answer
        #expect(answer.bills.map(\.billed) == [3 * Int64(answer.total.admitted)], "\(answer.text)")
        expectExactBill(answer)
    }

    @Test(.slow, arguments: ["", ", embedded: 1"])
    func aReservationThatExpiresInAnOutageIsStillBilled(client: String) throws {
        expectExactBill(
            try run(
                load: "{rule: api, perSecond: 1, cost: 10, reserve: {for: 3s}\(client)}", seconds: 80,
                faults: "{at: 3s, for: 75s, pause: all}"
            ).answer)
    }

    @Test(arguments: ["", ", embedded: 1"])
    func slotsAreGivenBack(client: String) throws {
        let answer: ServiceAnswer = try run(
            rules: "{name: jobs, concurrency: 2}", load: "{rule: jobs, perSecond: 30, work: 1s\(client)}"
        ).answer
        #expect(answer.total.admitted == 6 && answer.total.overLimit + answer.total.failed == 0, "\(answer.text)")
    }

    @Test(arguments: ["", ", embedded: 1"])
    func partiesShareSlotsByTheirWeights(client: String) throws {
        let load: String = "{rule: jobs, perSecond: 50, work: 200ms, wait: 200ms\(client)"
        let answer: ServiceAnswer = try run(
            rules: "{name: jobs, concurrency: 4, weights: {batch: 1, web: 3}}",
            load: "\(load), client: batch}, \(load), client: web}"
        ).answer
        #expect(answer.rows[1].figures.admitted * 2 > answer.rows[0].figures.admitted * 3, "\(answer.text)")
        #expect(answer.total.overLimit + answer.total.failed == 0, "\(answer.text)")
    }

    @Test func aCallWaitsForItsTurn() throws {
        let answer: ServiceAnswer = try run(
            rules: "{name: api, rate: 1/s, burst: 1, onLimit: {delay: 4s}}", load: "{rule: api, perSecond: 5}"
        ).answer
        #expect(answer.total.longestWait / Self.second == 3 && answer.total.failed == 0, "\(answer.text)")
        #expect(answer.total.overLimit == 0, "\(answer.text)")
    }

    @Test(.slow) func embeddedClientsShareAKeyByTheirWeights() throws {
        let load: String = "{rule: api, perSecond: 400, embedded: 1"
        let answer: ServiceAnswer = try run(
            rules: "{name: api, rate: 200/s, burst: 20}", load: "\(load)}, \(load), weight: 3}", seconds: 5
        ).answer
        #expect(answer.rows.map(\.name) == ["api (embedded)", "api (weight 3)"])
        let ratio = Double(answer.rows[1].figures.admitted) / Double(answer.rows[0].figures.admitted)
        #expect((2.5...3.5).contains(ratio), "\(answer.text)")
    }

    @Test func aTrialHasARowAndIsNotInTheTotal() throws {
        let answer: ServiceAnswer = try run(
            rules: "{name: api, rate: 100/s}, {name: next, tries: api, rate: 1/h}", load: "{rule: api, perSecond: 10}",
            seconds: 1
        ).answer
        #expect(answer.rows.map(\.name) == ["api", "next"] && answer.total == answer.rows[0].figures)
        #expect(answer.rows[1].figures.overLimit == answer.rows[1].figures.calls - 1, "\(answer.text)")
    }

    // MARK: The answer

    @Test(.slow) func callsThatPassInIsolationAreMissingFromTheBill() throws {
        let (result, answer) = try run(
            rules: "{name: api, quota: 10/day, onIsolation: allow}", load: "{rule: api, perSecond: 10}", seconds: 6,
            faults: "{at: 500ms, crash: [1, 2]}", expect: "failed: 0, overLimit: 0, wronglyBilled: 0")
        #expect(answer.bills[0].wronglyBilled > 0 && answer.text.contains("The bill of api is wrong by"))
        #expect(answer.misses.map { $0.prefix { $0 != " " } } == ["overLimit", "wronglyBilled"], "\(answer.misses)")
        let page: String = timelineHTML(Story(result, answer: answer))
        #expect(page.matches(of: #/<rect [^>]*class="fault-time"><title>/#).count == 1)
        #expect(page.contains("class=\"excess\"><title>") && page.contains("Not as expected: overLimit is"))
        #expect(page.contains("<h1>&lt;shop&gt;</h1>"))
    }

    @Test func overageIsWithinTheLimitAndSecretKeysAreOnTheBill() throws {
        let answer: ServiceAnswer = try run(
            rules: "{name: api, quota: 3/day, overage: 2, key: {secret: true}}", load: "{rule: api, perSecond: 10}",
            seconds: 1, expect: "overLimit: 0, wronglyRefused: 0, wronglyBilled: 0"
        ).answer
        #expect(answer.total.admitted == 5 && answer.misses.isEmpty, "\(answer.text)")
    }

    @Test func aFaultThatDoesNotHappenIsNamed() throws {
        let answer: ServiceAnswer = try run(
            load: "{rule: api, perSecond: 1}", seconds: 2, faults: "{at: 1s, crash: nextLeader}"
        ).answer
        #expect(answer.text.contains("The fault at 1 s did not happen"), "\(answer.text)")
    }

    /// A hundred calls of each load. The n-th waits for n milliseconds, and the last one fails.
    private func answer(expect: String = "", loads: Int = 1, bill: [String: Int64]? = nil) throws -> ServiceAnswer {
        let load: String = Array(repeating: "{rule: api, perSecond: 1}", count: loads).joined(separator: ", ")
        let schedule: Schedule = try SavedScheduleTests.read(
            "rules: [\(Self.meter)]\nload: [\(load)]\nfaults: []\nexpect: {\(expect)}")
        var (calls, requests): ([SeenCall], [SeenRequest]) = ([], [])
        for i in 0..<100 * loads {
            let (wait, fails) = (Int64(i % 100 + 1) * 1_000_000, i % 100 == 99)
            calls.append(
                SeenCall(load: i / 100, asked: 0, ended: wait, outcome: fails ? .failed : .admitted, requests: [i]))
            requests.append(SeenRequest(rule: "api", key: i < 9 ? "ann" : "bob", cost: 1, asked: 0))
            requests[i].outcome = fails ? .unanswered : .admitted
        }
        let record = ServiceRecord(start: 0, calls: calls, bills: bill.map { ["api": $0] } ?? [:])
        return try ServiceAnswer(record, requests: requests, schedule)
    }

    @Test(arguments: [
        ("failed: 1", "failed: 0"), ("failed: 1%", "failed: 0.99%"), ("medianWait: 50ms", "medianWait: 49ms"),
        ("p99Wait: 99ms", "p99Wait: 98ms"), ("longestWait: 0.1s", "longestWait: 99ms"),
        ("wronglyBilled: 2", "wronglyBilled: 1"),
    ])
    func anExpectationIsAMaximum(holds: String, fails: String) throws {
        let bill: [String: Int64] = ["ann": 10, "bob": 89]
        #expect(try answer(expect: holds, bill: bill).verdict == ["All is as expected."])
        #expect(try answer(expect: fails, bill: bill).misses.count == 1)
    }

    @Test func aBillThatCannotBeReadIsNotExact() throws {
        #expect(try answer(expect: "wronglyBilled: 0").misses.count == 1)
    }

    @Test func theAnswerFitsAScreenAndItsJSONHasEverything() throws {
        let answer: ServiceAnswer = try answer(loads: 30)
        let lines: [Substring] = answer.text.split(separator: "\n", omittingEmptySubsequences: false)
        #expect(lines.count < 20 && lines.allSatisfy { $0.count <= 80 }, "\(answer.text)")
        let json = try #require(try JSONSerialization.jsonObject(with: Data(answer.json.utf8)) as? [String: Any])
        #expect((json["loads"] as? [Any])?.count == 30)
        #expect((json["all"] as? [String: Double])?["failed"] == 30)
        #expect((json["all"] as? [String: Double])?["p99WaitMs"] == 99)
    }
}
