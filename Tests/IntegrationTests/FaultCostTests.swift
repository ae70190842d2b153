import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// What crashes, stops and outages cost callers who are within their limits.
    @Suite(.timeLimit(.minutes(5)))
    struct FaultCostTests {
        @Test("Six seconds after a crash, new keys have their whole limit", arguments: Tier.sample([3, 1]))
        func newKeysAfterACrash(nodes: Int) throws {
            try ClusterHarness.run(nodes: nodes) { cluster in
                cluster.kill(cluster.nodes[nodes - 1])
                if nodes == 1 { try cluster.startAll() } else { try cluster.waitUntilWhole() }
                pause(seconds: 6)

                let client = try cluster.nodes[0].client()
                let daily = try client.admitted(of: numberedKeys("daily", 900).map { Throttle.oncePerDay.command($0) })
                let logins = Throttle(tokens: 5, seconds: 900)
                let round = numberedKeys("login", 600).map { logins.command($0) }
                let tries = try (0..<6).map { _ in try client.admitted(of: round) }
                print("  \(daily) of 900 new keys pass once a day; of 600 with five tries, \(tries) pass at each try")
                #expect(daily == 900)
                #expect(tries == [600, 600, 600, 600, 600, 0])
            }
        }

        @Test(
            "Four crashes take nothing from monthly quotas that were used once before each",
            arguments: Tier.sample([3, 1]))
        func monthlyQuota(nodes: Int) throws {
            try ClusterHarness.run(nodes: nodes) { cluster in
                let keys = numberedKeys("quota", 60)
                // Swift 6.3 mixes up a closure inside `#expect` with the next one here.
                let calls = keys.map { Throttle.monthly.command($0) }
                for round in 0..<4 {
                    let node = cluster.nodes[round % nodes]
                    #expect(try node.client().admitted(of: calls) == keys.count)
                    cluster.kill(node)
                    try cluster.startAll()
                }
                let looks = try cluster.nodes[0].client().decide(
                    all: keys.map { Throttle.monthly.command($0, cost: 0) })
                let gone = Set(looks.map { 10_000 - $0.remaining })
                print("  after four calls and four crashes, \(gone.sorted()) of 10,000 are gone")
                #expect(gone == [4])
                #expect(try PromiseChecker.violations(cluster.admissions()).isEmpty)
            }
        }

        @Test("SIGTERM to all nodes costs neither busy keys nor new ones a token", arguments: [3, 1])
        func cleanStop(nodes: Int) throws {
            try ClusterHarness.run(nodes: nodes) { cluster in
                let keys = numberedKeys("busy", 8)
                // Each node borrows tokens for each key.
                let requests = (0..<300).flatMap { _ in keys.map { Throttle.monthly.command($0) } }
                for node in cluster.nodes { #expect(try node.client().admitted(of: requests) == requests.count) }
                cluster.endAll(with: SIGTERM)
                for node in cluster.nodes { #expect(!node.logText.contains("could not hand"), "\(node.logTail)") }
                try cluster.startAll()

                let client = try cluster.nodes[0].client()
                let lost = try keys.map { try 10_000 - Int64(300 * nodes) - client.remaining($0, under: .monthly) }
                let hourly = Throttle(tokens: 1, seconds: 3_600)
                let fresh = try client.admitted(of: numberedKeys("new", 600).map { hourly.command($0) })
                print("  busy keys have lost \(lost) tokens, and \(fresh) of 600 new keys pass")
                #expect(lost.allSatisfy { $0 == 0 })
                #expect(fresh == 600)
            }
        }

        @Test("The nodes of one process give their ranges back together")
        func cleanStopOfOneProcess() throws {
            let folder = try TemporaryFolder()
            let log = folder.file("log")
            let offset = try FreePorts.takeOffset(for: Binary.devPorts)
            let dev = try ChildProcess(
                Binary.path(), ["dev", "--log-level", "info", "--port-offset", "\(offset)"], output: log, errors: log)
            defer { dev.destroy() }
            try #require(eventually(within: 60) { Binary.text(of: log).contains("Millrace is up") })
            dev.send(SIGTERM)
            #expect(dev.wait(upTo: 30) == .exited(0))
            let text = Binary.text(of: log)
            #expect(text.ranges(of: "stopping: handing the ranges over").count == 3, "\(text)")
            #expect(!text.contains("could not hand"), "\(text)")
        }

        // MARK: Outages

        /// It refills during the outages of these tests.
        private let short = Throttle(tokens: 10, seconds: 3)
        /// It gains a token each millisecond, and so measures the time that has counted.
        private let meter = Throttle(tokens: 1_000_000, seconds: 1_000)

        /// What the two buckets hold after an outage, and the milliseconds since they were used up.
        private struct Refill {
            var short: Int64
            var meter: Int64
            var up: Int64
            var down: Int64
        }

        private func outage(
            of cluster: ClusterHarness, by signal: Int32, seconds: Double, meanwhile: () throws -> Void = {}
        ) throws -> Refill {
            // Nodes store the axes in the background.
            let files = cluster.nodes.map { $0.dataFolder + "/axes" }
            try #require(eventually(within: 20) { files.allSatisfy(FileManager.default.fileExists) })
            var client = try cluster.nodes[0].client()
            let both = [short.command("short", cost: short.tokens), meter.command("meter", cost: meter.tokens)]
            var began: Int64 = 0
            for command in both {
                // The buckets of a new cluster may need a moment to be full.
                let isEmpty = try eventually(within: 20) {
                    began = MachineClock.now()
                    return try client.decide(command).isAllowed
                }
                try #require(isEmpty)
            }
            pause(seconds: 0.3)
            cluster.endAll(with: signal)
            let ended = MachineClock.now()
            try meanwhile()
            pause(seconds: seconds)
            let down = MachineClock.now() - ended
            try cluster.startAll()
            client = try cluster.nodes[0].client()
            let tokens = (try client.remaining("short", under: short), try client.remaining("meter", under: meter))
            let up = MachineClock.now() - began - down
            return Refill(short: tokens.0, meter: tokens.1, up: up / 1_000_000 + 1, down: down / 1_000_000 + 1)
        }

        @Test("An outage refills buckets, for no longer than it lasted", arguments: Tier.sample([3, 1]))
        func refillAfterACrash(nodes: Int) throws {
            try ClusterHarness.run(nodes: nodes) { cluster in
                let refill = try outage(of: cluster, by: SIGKILL, seconds: 4)
                print("  \(refill)")
                #expect(refill.short == 10)
                #expect(refill.meter <= refill.up + refill.down + 10)
            }
        }

        @Test("All of the time after a clean stop counts", arguments: Tier.sample([3, 1]))
        func refillAfterAStop(nodes: Int) throws {
            try ClusterHarness.run(nodes: nodes, with: ["--outage-refill", "same-boot"]) { cluster in
                let refill = try outage(of: cluster, by: SIGTERM, seconds: 3)
                print("  \(refill)")
                #expect(refill.short == 10)
                #expect(refill.meter >= refill.down && refill.meter <= refill.up + refill.down + 10)
            }
        }

        @Test("With --outage-refill never, only the time in which the cluster ran counts")
        func noRefill() throws {
            try ClusterHarness.run(nodes: 1, with: ["--outage-refill", "never"]) { cluster in
                let refill = try outage(of: cluster, by: SIGTERM, seconds: 2)
                print("  \(refill)")
                #expect(refill.meter <= refill.up + 10)
            }
        }

        @Test("A node stores the axes as soon as its disk takes them again")
        func refusedAxes() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let (node, axes) = (cluster.nodes[0], cluster.nodes[0].dataFolder + "/axes")
                try #require(eventually(within: 20) { mkdir(axes + ".unfinished", 0o700) == 0 })
                unlink(axes)
                cluster.kill(cluster.nodes[2])
                try cluster.waitUntilWhole()
                try #require(eventually(within: 20) { node.logText.contains("cannot store when this node last ran") })
                pause(seconds: 1)
                rmdir(axes + ".unfinished")
                #expect(eventually(within: 20) { FileManager.default.fileExists(atPath: axes) })
            }
        }

        @Test("A node starts with damaged axes, warns, and counts no outage")
        func damagedAxes() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                let refill = try outage(of: cluster, by: SIGTERM, seconds: 1) {
                    let file = URL(filePath: node.dataFolder + "/axes")
                    var bytes = try Data(contentsOf: file)
                    bytes[20] ^= 1
                    try bytes.write(to: file)
                    #expect(try Binary.run("log", "inspect", node.dataFolder).code == 0)
                }
                #expect(refill.meter <= refill.up + 10)
                #expect(node.logText.contains("does not measure this outage"), "\(node.logTail)")
            }
        }
    }
}
