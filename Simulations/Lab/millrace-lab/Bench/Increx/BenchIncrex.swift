import ArgumentParser
import Foundation
import MillraceAdminAPI
import MillraceCommandLineSupport
import MillraceServer

extension Bench {
    /// `millrace bench increx`: three nodes beside Redis's own limiter.
    struct Increx: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "CL.THROTTLE, INCREX and MR.ACQUIRE against INCREX in Redis 8.8 with two replicas.",
            discussion: """
                Each load gets three new nodes as processes, and a new Redis with two replicas and append-only files. \
                Three redis-benchmark processes with 16 connections each drive them in turn, and three more callers \
                measure the latency, up to a pipeline's last reply. The ratio is to Redis's speed with the same load. \
                The processor time is that of all three servers for one request.
                """)

        /// The nodes that get the load.
        enum Driven: String, CaseIterable, ExpressibleByArgument {
            case one, leader, spread

            var title: String {
                switch self {
                case .one: "at one address"
                case .leader: "at the leader"
                case .spread: "spread"
                }
            }

            /// The node for each of the three processes of the load.
            func nodes(leader: Int) -> [Int] {
                switch self {
                case .one: [1, 1, 1]
                case .leader: [leader, leader, leader]
                case .spread: [1, 2, 3]
                }
            }
        }

        @Option(parsing: .upToNextOption, help: "The loads to measure, with spaces between them. \(IncrexLoad.legend).")
        var rows: [IncrexLoad] = IncrexLoad.allCases

        @Option(parsing: .upToNextOption, help: "Whether the first node gets the load, the leader, or all three.")
        var driven: [Driven] = [.one, .spread]

        @Option(parsing: .upToNextOption, help: "How many commands a connection sends before it waits.")
        var depths: [Int] = [1, 16]

        @Option(help: "Seconds for each measurement; at most 60.")
        var seconds: Double = 3

        @Option(help: "Seconds of load before the first round; at most 60. Ownership follows the load in about four.")
        var warmUp: Double = 5

        @Option(help: "Rounds, of which the median counts.")
        var rounds: Int = 3

        @Option(
            help: ArgumentHelp(
                "Count all nodes' allocations, and fail if the average request takes more.", valueName: "most"))
        var allocations: Double?

        @Flag(help: "Compare with one Redis without replicas or disk.")
        var lone: Bool = false

        @Option(help: ArgumentHelp("The millrace program to measure, if not the one beside this.", valueName: "path"))
        var program: String?

        @Option(
            help: ArgumentHelp(
                "Compare CL.THROTTLE with another millrace program, such as an earlier release, and not with Redis.",
                valueName: "path"))
        var baseline: String?

        @Option(
            help: ArgumentHelp(
                "The redis-server, if not the one on the PATH. redis-cli and redis-benchmark must be beside it.",
                valueName: "path"))
        var redis: String?

        func validate() throws {
            guard !lone || baseline == nil else { throw ValidationError("use either --lone or --baseline") }
            guard (0.01...60).contains(seconds) else { throw ValidationError("--seconds must be from 0.01 to 60") }
            guard (0...60).contains(warmUp) else { throw ValidationError("--warm-up must be from 0 to 60") }
            guard (1...100).contains(rounds) else { throw ValidationError("--rounds must be from 1 to 100") }
            guard allocations ?? 0 >= 0 else { throw ValidationError("--allocations must be at least 0") }
            guard depths.allSatisfy((1...1_000).contains) else {
                throw ValidationError("--depths must be from 1 to 1,000")
            }
        }

        func run() async throws {
            try await withExitCodes {
                let folder: URL = try RedisPeer.folder(of: redis)
                var faults: [String] = []
                var table = ResultTable(headings: ["load", "depth", "system"])
                for depth in depths {
                    for row in rows where depth == 1 || row.hasPipelines {
                        for nodes in driven {
                            let measured: [Contender] = try await race(row, nodes, depth: depth, redis: folder)
                            let labels: [[String]] = measured.map { [$0.load, "\(depth)", $0.name] }
                            for (place, contender) in measured.enumerated() {
                                let line: String = "\(row.title), \(depth) deep, \(contender.name)"
                                say("  \(line): \(Bench.Increx.outcome(of: contender))")
                                if let fault = allocationFault(of: contender) { faults.append("\(line): \(fault)") }
                                guard contender.failure == nil else { continue }
                                table.add(contender.rounds, as: labels[place], beside: labels[0])
                            }
                        }
                    }
                }
                say("\n" + table.text)
                guard faults.isEmpty else { throw StartFailure(.failed, faults.joined(separator: "; ")) }
            }
        }
    }
}

extension Bench.Increx {
    private func race(_ row: IncrexLoad, _ driven: Driven, depth: Int, redis: URL) async throws -> [Contender] {
        let title: String = "\(row.title), \(driven.title), \(depth) deep"
        return try await BenchProcesses.with { (processes: BenchProcesses) async throws -> [Contender] in
            var contenders: [Contender] = try await start(row, driven, redis: redis, in: processes)
            await measure(&contenders, keys: row.keys, depth: depth, redis: redis, title: title)
            return contenders
        }
    }

    /// Starts the servers. The first contender is the one to compare with.
    private func start(_ row: IncrexLoad, _ driven: Driven, redis: URL, in owner: BenchProcesses) async throws
        -> [Contender]
    {
        let millrace: URL = program.map { URL(filePath: $0) } ?? MillraceCommandLineSupport.program("millrace")
        let counter: AllocationCounter? = allocations == nil ? nil : try AllocationCounter(in: owner.folder)
        let options: [String] = try row.nodeOptions(in: owner.folder)
        func cluster(_ name: String, of program: URL) async throws -> Contender {
            let nodes = try NodeProcesses(
                program, in: owner, options: options, environment: counter?.environment ?? [:])
            let leader: Int = try await nodes.settled().leader ?? 1
            let ports: [Int] = driven.nodes(leader: leader).map(row == .http ? nodes.httpPort : nodes.respPort)
            return Contender(
                "\(name), \(driven.title)", load: row.title, servers: Array(nodes.processes.values), ports: ports,
                command: row.throttle, counter: counter)
        }
        let ours: Contender = try await cluster("Millrace", of: millrace)
        func atOurs(_ name: String, _ command: [String]) -> Contender {
            Contender(
                "Millrace with \(name), \(driven.title)", load: row.title, servers: ours.servers, ports: ours.ports,
                command: command, counter: counter)
        }
        if let baseline { return [try await cluster("baseline", of: URL(filePath: baseline)), ours] }
        if row == .counters {
            // The fixed window of the library `limits`.
            let script: [String] = ["EVALSHA", "628bd136a573a06b346879695681af12ccef300f", "1", "60", "1"]
            return [atOurs("`INCREX`", row.increx), atOurs("`INCR`", ["INCR"]), atOurs("a known script", script)]
        }
        let durability: RedisPeer.Durability = lone ? .none : row.isSynced ? .always : .everySecond
        let peer: RedisPeer = try await RedisPeer.start(from: redis, durability, in: owner)
        let theirs = Contender(
            "Redis", load: row.reference.title, servers: peer.processes, ports: ours.ports.map { _ in peer.port },
            command: row.increx)
        return row == .hot ? [theirs, ours, atOurs("`INCREX`", row.increx)] : [theirs, ours]
    }

    private func measure(_ contenders: inout [Contender], keys: Int, depth: Int, redis: URL, title: String) async {
        let benchmark = InstalledProgram(at: redis.appending(path: "redis-benchmark"))
        for round in 0..<rounds {
            Bench.tell(title, round: round, of: rounds)
            for i in contenders.indices {
                // redis-benchmark takes a number of requests, and no duration. A short run finds that number.
                let isRedis: Bool = contenders[i].name.hasPrefix("Redis")
                let leadIns: [Double] = round > 0 ? [] : isRedis ? [0.3] : [0.3, warmUp].filter { $0 > 0 }
                for lead in leadIns {
                    await contenders[i].run(benchmark, keys: keys, depth: depth, seconds: lead, counts: false)
                }
                await contenders[i].run(benchmark, keys: keys, depth: depth, seconds: seconds, counts: true)
            }
        }
    }

    /// The speeds of its rounds and its allocations, or why it has failed.
    private static func outcome(of contender: Contender) -> String {
        if let failure = contender.failure { return "failed: \(failure)" }
        let speeds: String = ResultTable.speeds(of: contender.rounds)
        guard contender.counter != nil else { return speeds }
        return speeds + String(format: "    allocations %.2f", median(contender.samples.map { $0.allocations }))
    }

    /// Why a contender fails the check of `--allocations`; nil if it passes, or if nothing is checked.
    private func allocationFault(of contender: Contender) -> String? {
        guard let allocations else { return nil }
        if let failure = contender.failure { return failure }
        let counted: Double = median(contender.samples.map { $0.allocations })
        return counted > allocations ? "more than \(allocations) allocations a request" : nil
    }
}
