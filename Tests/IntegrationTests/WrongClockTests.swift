import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Nodes whose wall clocks jump, and what an operator sees and does.
    @Suite(.timeLimit(.minutes(5)))
    struct WrongClockTests {
        private let hour: Int = 3_600
        private let year: Int = 365 * 86_400

        private func run(_ body: (ClusterHarness, FakeWallClock) throws -> Void) throws {
            let clock = try FakeWallClock()
            try ClusterHarness.run(nodes: 3, prepare: { $0.environment = clock.environment }) { cluster in
                try cluster.apply(
                    """
                    {"rules":[{"name":"month","quota":"100/month"},{"name":"short","quota":{"tokens":1,"per":"4s"}}]}
                    """)
                try body(cluster, clock)
                // A killed process would leave libfaketime's shared memory behind.
                cluster.endAll(with: SIGTERM)
            }
        }

        @Test("A leap of a year loses nothing and is reported, also across a restart, until an operator follows it")
        func leap() throws {
            try run { cluster, clock in
                #expect(try cluster.take(40, of: "month"))
                #expect(try cluster.command("key", "block", "month", "k", "1h").code == 0)
                let before: [String] = try cluster.standing()
                let skipped: Binary.Result = try cluster.command("clock", "skip", "--to", "2099-01-01")
                #expect(skipped.code != 0 && "\(skipped)".contains("millrace dev --date"), "\(skipped)")
                try cluster.move(clock, to: year, expectingOffset: -year)
                #expect(try cluster.standing() == before)
                let status: Binary.Result = try cluster.command("status", "--strict")
                #expect(status.code == 1 && status.output.contains("365 days behind"), "\(status)")
                try Browser.open("http://127.0.0.1:\(cluster.nodes[1].httpPort)/") { browser in
                    try browser.wait(for: "365 days behind", in: "body")
                }

                cluster.endAll(with: SIGTERM)
                try cluster.startAll()
                #expect(try cluster.standing() == before)
                try cluster.move(clock, to: 0, expectingOffset: 0)
                #expect(try cluster.standing() == before)
                #expect(try eventually(within: 20) { try cluster.command("status", "--strict").code == 0 })

                // These processes have started with the wrong time, and must not get used to it.
                try cluster.move(clock, to: year, expectingOffset: -year)
                #expect(try cluster.standing() == before)
                #expect(try cluster.command("clock", "sync").output.contains("was 365 days behind"))
                #expect(try cluster.take(100, of: "month") == false, "a block keeps its remaining time")
                #expect(try cluster.command("key", "unblock", "month", "k").code == 0)
                #expect(try cluster.take(100, of: "month"))
            }
        }

        @Test("After wall clocks were an hour ahead, limits hold, durations run, and an operator sets the clock back")
        func onceAhead() throws {
            try run { cluster, clock in
                try cluster.move(clock, to: hour, expectingOffset: 0)
                #expect(try cluster.take(40, of: "month"))
                try cluster.move(clock, to: 0, expectingOffset: hour)
                let shown: Binary.Result = try cluster.command("clock")
                #expect(shown.output.contains("minutes ahead of") && shown.output.contains("clock sync"), "\(shown)")

                let count: [String] = ["INCREX", "k", "UBOUND", "5", "EXAT", "\(clock.now + 60)", "ENX"]
                let client: RESPClient = try cluster.nodes[0].client()
                #expect(try (0..<50).count { _ in try client.ask(count).integers?.last == 1 } == 5)

                #expect(try cluster.take(1, of: "short"))
                pause(seconds: 5)
                cluster.endAll(with: SIGTERM)
                try cluster.startAll()
                #expect(try cluster.take(1, of: "short"))

                let before: [String] = try cluster.standing()
                #expect(try cluster.command("clock", "sync").output.contains("minutes ahead of"))
                #expect(try cluster.command("clock").output.contains("agrees with"))
                #expect(try eventually(within: 20) { try cluster.command("status", "--strict").code == 0 })
                #expect(try cluster.standing() == before)
            }
        }

        @Test("The time for which a cluster was idle still counts when its wall clocks go back")
        func backWhileIdle() throws {
            try run { cluster, clock in
                #expect(try cluster.take(1, of: "short"))
                pause(seconds: 5)
                try cluster.move(clock, to: -hour, expectingOffset: hour)
                #expect(try cluster.take(1, of: "short"))
            }
        }
    }
}

extension ClusterHarness {
    /// Moves all wall clocks, and waits until each node reports this offset of the cluster's clock, in seconds.
    fileprivate func move(_ clock: FakeWallClock, to error: Int, expectingOffset offset: Int) throws {
        try clock.set(error: error)
        // Metrics come first, since an idle cluster must notice it by itself.
        var offsets: [Double] = []
        let isNoticed: Bool = try eventually(within: 30, every: 0.1) {
            offsets = try nodes.map { try $0.metric("millrace_cluster_clock_offset_seconds") }
            guard offsets.allSatisfy({ abs($0 - Double(offset)) < 60 }) else { return false }
            return (try nodes[0].get("/v1/clock").json["wallTimeMs"] as? Int).map { abs($0 / 1_000 - clock.now) < 30 }
                ?? false
        }
        try #require(isNoticed, "the offsets are \(offsets), not \(offset)")
        try waitUntilWhole()
    }

    fileprivate func command(_ words: String...) throws -> Binary.Result {
        try Binary.run(program: Binary.path(), words + ["--http", "127.0.0.1:\(nodes[2].httpPort)"])
    }

    fileprivate func take(_ cost: Int, of rule: String) throws -> Bool {
        let reply: Reply = try nodes[0].client().ask("MR.ACQUIRE", rule, "k", "\(cost)")
        return try #require(reply.integers?.first, "\(reply)") == 0
    }

    /// The monthly key's usage, the end of its window, and that of its block.
    fileprivate func standing() throws -> [String] {
        let answer: HTTPAnswer = try nodes[1].get("/v1/rules/month/keys/k")
        let quota = try #require((answer.json["limits"] as? [[String: Any]])?.first, "\(answer)")
        return ["\(quota["used"]!)", "\(quota["resetsAt"]!)", answer.json["blockedUntil"] as? String ?? "no block"]
    }
}
