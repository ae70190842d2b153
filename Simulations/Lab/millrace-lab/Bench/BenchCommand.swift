import ArgumentParser
import Foundation
import MillraceBasics
import MillraceCommandLineSupport
import MillraceLimiterCore
import MillraceServer
import MillraceSystemCalls
import NIOCore
import NIOPosix

/// `millrace bench`: measurements, each with a reference from the same run.
struct Bench: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run benchmarks, each beside a reference in the same run.",
        discussion: """
            Machines differ and are noisy, so what counts are the ratios. Measure a release build, and build all of it \
            after each change: swift build -c release && .build/release/millrace bench local. ('swift run millrace' \
            does not update the measurements.) All load goes to 127.0.0.1 and ends by itself.
            """,
        subcommands: [
            Local.self, RESP.self, Increx.self, Keys.self, Customers.self, Regions.self, HTTP.self, GRPC.self,
            Bounds.self,
            Failover.self, Idle.self, Billing.self, SameWork.self, Piles.self, Backups.self,
            Overload.self, Client.self, Scenarios.self,
        ])

    /// One line of a table.
    static func row(_ what: String, _ figure: String, _ reference: String, ratio: Double, target: String) {
        let columns = [
            what.padding(toLength: 44, withPad: " ", startingAt: 0),
            figure.padding(toLength: 16, withPad: " ", startingAt: 0),
            reference.padding(toLength: 26, withPad: " ", startingAt: 0), String(format: "%.2fx", ratio),
            "(target \(target))",
        ]
        say("  " + columns.joined(separator: " "))
    }

    static func perSecond(_ value: Double) -> String {
        value >= 1e6 ? String(format: "%.2fM/s", value / 1e6) : String(format: "%.1fk/s", value / 1e3)
    }

    struct Local: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Decisions from an allowance, in this process.",
            discussion: """
                Hot key: rule look-up, keyed hash and decision, against one clock reading, one uncontended lock and the same \
                hash. A million keys: the decision for identities that are hashed already, against a walk over the same table \
                in C with a lock; in both, each step depends on the one before, as requests do that arrive one by one.
                """)

        @Option(help: "Rounds, of which the median counts.")
        var rounds = 15

        func run() async throws {
            try await withExitCodes {
                do { say(try LocalBench.run(rounds: rounds).description) } catch {
                    throw StartFailure(.failed, "\(error)")
                }
            }
        }
    }

    struct Client: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Decisions of the embedded client, and many clients against three nodes.",
            discussion: """
                First what a decision costs in this process, at one and two threads, by name and prehashed, against one clock \
                reading, one uncontended lock and the keyed hash. Then many clients that ask for more than there is, die and \
                pause at random: messages, the nodes' processor time, use of the limit, and whether any window admitted too much.
                """)

        @Option(help: "Rounds, of which the median counts.")
        var rounds = 7

        @Option(help: "The number of keys in measurements with many keys.")
        var keys = 1_000_000

        @Option(help: "Clients against three nodes; 0 for none.")
        var clients = 200

        @Option(help: "Seconds for which the clients are watched.")
        var seconds = 20.0

        func validate() throws {
            guard (1...100).contains(rounds), (1_000...10_000_000).contains(keys), (0...2_000).contains(clients),
                seconds > 0, seconds <= 600
            else {
                throw ValidationError(
                    "rounds from 1 to 100, keys from 1,000 to 10,000,000, clients up to 2,000, seconds up to 600")
            }
        }

        func run() async throws {
            try await withExitCodes {
                try BenchClientLocal(keys: keys).run(rounds: rounds, operations: 1_000_000)
                if clients > 0 { try await BenchClientFleet(clients: clients, seconds: seconds).run() }
            }
        }
    }

    struct Load: ParsableArguments {
        @Option(help: "Seconds for each measurement; at most 60.")
        var seconds = 3.0

        @Option(help: "Rounds, of which the median counts.")
        var rounds = 5

        @Option(help: "Connections.")
        var connections = 50

        func validate() throws {
            guard seconds > 0, seconds <= LoadGenerator.maximumSeconds, (1...100).contains(rounds),
                (1...1000).contains(connections)
            else { throw ValidationError("seconds from 0 to 60, rounds from 1 to 100, connections from 1 to 1000") }
        }
    }

    struct RESP: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "resp", abstract: "CL.THROTTLE against a GCRA Lua script in redis-server.",
            discussion: """
                Starts three nodes and, if they are installed, a redis-server, and a redis-benchmark that drives both. With \
                --tls, --idle or --readers, it measures what TLS, idle connections or readers of events cost instead.
                """)

        @OptionGroup var load: Load

        @Flag(help: "Compare connections with and without TLS.")
        var tls = false

        @Option(
            help: ArgumentHelp("Compare latencies with and without this many idle connections.", valueName: "count"))
        var idle: Int?

        @Option(
            help: ArgumentHelp(
                "Compare latencies with and without this many readers of /v1/events.", valueName: "count"))
        var readers: Int?

        func validate() throws {
            guard [tls, idle != nil, readers != nil].count(where: { $0 }) <= 1 else {
                throw ValidationError("--tls, --idle and --readers are different measurements: choose one")
            }
            guard (1...BenchReaders.maximum).contains(readers ?? 1) else {
                throw ValidationError("--readers takes from 1 to \(BenchReaders.maximum) readers")
            }
            guard (1...BenchIdleConnections.maximum).contains(idle ?? 1) else {
                throw ValidationError("--idle takes from 1 to \(BenchIdleConnections.maximum) connections")
            }
        }

        func run() async throws {
            try await withExitCodes {
                if tls { return try await BenchTLS(load: load).run() }
                if let readers { return try await BenchReaders(load: load, readers: readers).run() }
                if let idle { return try await BenchIdleConnections(load: load, idle: idle).run() }
                try await BenchThrottle(load: load).run()
            }
        }
    }

    struct HTTP: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "http", abstract: "/v1/acquire against an nginx with one worker and limit_req.",
            discussion: "Starts three nodes and, if they are installed, an nginx, and a wrk that drives both in turn.")

        @OptionGroup var load: Load

        func run() async throws {
            try await withExitCodes {
                let rules = "rules: [{name: bench, rate: {tokens: 1000000, per: 1s}, burst: 1000000}]"
                let cluster = try await BenchCluster.start(rules: rules)
                let clients = MultiThreadedEventLoopGroup(numberOfThreads: 1)
                let nginx = try BenchNginx(port: 18_070)
                if nginx == nil { say("nginx is not installed (apt install nginx): no reference") }
                try await Task.sleep(for: .milliseconds(500))
                for (name, keys, target) in [("one key", 1, "0.45x"), ("100,000 keys", 100_000, "0.35x")] {
                    var (ours, theirs): ([Double], [Double]) = ([], [])
                    for round in 0..<load.rounds {
                        tell(name, round: round, of: load.rounds)
                        ours.append(
                            try await WebLoad.acquire(rule: "bench", keys: keys)
                                .run(port: cluster.httpPorts[0], load, clients))
                        guard let nginx else { continue }
                        theirs.append(try await WebLoad.nginx(keys: keys).run(port: nginx.port, load, clients))
                    }
                    row(
                        "POST /v1/acquire, \(name)", perSecond(median(ours)),
                        nginx == nil ? "-" : "nginx \(perSecond(median(theirs)))",
                        ratio: median(zip(ours, theirs).map { $0 / $1 }), target: target)
                }
                nginx?.stop()
                await cluster.stop()
                try? await clients.shutdownGracefully()
            }
        }
    }

    struct Bounds: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "bounds",
            abstract: "Requests that need a bound in the log, with fdatasync.")

        @OptionGroup var load: Load

        func run() async throws {
            try await withExitCodes {
                let cluster = try await BenchCluster.start()
                let clients = MultiThreadedEventLoopGroup(numberOfThreads: 1)
                // Buckets have one token that refills once a minute, so every first request needs a bound.
                let run = UInt32.random(in: 0 ... .max)
                try await latencies(cluster, run)
                say(
                    "  buckets of one token, each asked once; \(load.connections) connections, one node of three driven\n"
                )
                for pipeline in [1, 16, 128] {
                    var (rates, errors): ([Double], Int) = ([], 0)
                    for round in 0..<load.rounds {
                        tell("\(pipeline) deep", round: round, of: load.rounds)
                        let before = try await bounds(cluster)
                        let began = Date()
                        let result = try await LoadGenerator(
                            port: cluster.respPorts[0], connections: load.connections, pipeline: pipeline,
                            framing: .lines(6)
                        ) { respCommand(["CL.THROTTLE", "r\(run)-\(pipeline)-\(round)-\($0)", "0", "1", "60", "1"]) }
                        .run(seconds: load.seconds, group: clients)
                        errors += result.errors
                        rates.append(Double(try await bounds(cluster) - before) / Date().timeIntervalSince(began))
                    }
                    say(
                        "  \(pipeline) deep: \(Bench.perSecond(median(rates))) bounds\(errors > 0 ? ", \(errors) errors" : "")"
                    )
                }
                say(
                    "  (target 100k/s on nodes with a disk of their own; here three nodes and the load share this machine)"
                )
                await cluster.stop()
                try? await clients.shutdownGracefully()
            }
        }

        /// Measures how long a caller waits for the first request on a new key, one request at a time.
        private func latencies(_ cluster: BenchCluster, _ run: UInt32) async throws {
            // A full bucket of 1,000 tokens can use its slack. A bucket of one token has none.
            let kinds: [(name: String, burst: Int64, period: Int64, isHere: Bool, target: String)] = [
                ("owned here, inside slack", 1_000, 1, true, "-"),
                ("owned elsewhere, inside slack", 1_000, 1, false, "one peer round trip; 150 us wanted"),
                ("owned elsewhere, logged", 1, 60, false, "two round trips and a sync; 350 us wanted"),
            ]
            say("  the first request on a cold key, one caller, median:\n")
            let port = cluster.respPorts[0]
            let pings = Array(repeating: respCommand(["PING"]), count: 2_000)
            let ping = try await Task.detached { try LatencyProbe(port: port).median(of: pings, lines: 1) }.value
            say(String(format: "  PING: %.0f us", ping))
            for (i, (name, burst, period, isHere, target)) in kinds.enumerated() {
                let limit = try Limit(tokens: burst, per: period * 1_000_000_000, burst: burst)
                var commands: [[UInt8]] = []
                for n in 0..<20_000 where commands.count < 1_000 {
                    let key = "l\(run)-\(i)-\(n)"
                    guard let owner = await cluster.nodes[0].owner(ofKey: key, limit: limit), (owner == 1) == isHere
                    else {
                        continue
                    }
                    commands.append(
                        respCommand(["CL.THROTTLE", key, "\(burst - 1)", "\(burst)", "\(period)", "1"]))
                }
                let chosen = commands
                let time = try await Task.detached { try LatencyProbe(port: port).median(of: chosen, lines: 6) }.value
                say(String(format: "  %@: %.0f us (%@)", name, time, target))
            }
            say("")
        }

        private func bounds(_ cluster: BenchCluster) async throws -> Int {
            var sum = 0
            for node in cluster.nodes { sum += await node.counter("millrace_owner_bounds_proposed_total") }
            return sum
        }
    }

    struct Idle: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "The cost of an idle cluster: CPU, messages, syncs.")

        @Option(help: "Seconds to watch; at most 600.")
        var seconds = 20.0

        func run() async throws {
            try await withExitCodes {
                let cluster = try await BenchCluster.start()
                try await Task.sleep(for: .seconds(3))
                let names = ["millrace_peer_messages_sent_total", "millrace_log_syncs_total"]
                var before: [[Int]] = []
                for node in cluster.nodes { before.append(await counters(node, names)) }
                let cpu = cpuSeconds()
                try await Bench.wait(for: "idle nodes", seconds: min(seconds, 600))
                let used = cpuSeconds() - cpu
                say(
                    String(
                        format: "  CPU: %.2f %% of a core a node (target 1 %%; 0.5 %% wanted)",
                        used / seconds / Double(cluster.nodes.count) * 100))
                for (i, node) in cluster.nodes.enumerated() {
                    let after = await counters(node, names)
                    say(
                        String(
                            format: "  node %d: %.0f peer messages a second sent (target 100), %d syncs", i + 1,
                            Double(after[0] - before[i][0]) / seconds, after[1] - before[i][1]))
                }
                await cluster.stop()
            }
        }

        private func counters(_ node: Node, _ names: [String]) async -> [Int] {
            var values: [Int] = []
            for name in names { values.append(await node.counter(name)) }
            return values
        }

        private func cpuSeconds() -> Double {
            let usage: rusage = ProcessResources.usage()
            func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1e6 }
            return seconds(usage.ru_utime) + seconds(usage.ru_stime)
        }
    }
}

extension Node {
    /// The sum of a metric's values, as operators read it.
    func counter(_ name: String) async -> Int {
        await metricsText().split(separator: "\n").filter { $0.hasPrefix(name + " ") || $0.hasPrefix(name + "{") }
            .compactMap { $0.split(separator: " ").last.flatMap { Int($0) } }.reduce(0, +)
    }
}
