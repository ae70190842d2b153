import Foundation
import MillraceServer

/// Servers and the command that they get from three `redis-benchmark` processes, with what was measured so far.
struct Contender {
    /// The result of one run.
    struct Sample {
        let perSecond: Double
        /// The processor time of all servers for one request, in microseconds.
        let processorTime: Double
        /// The highest p99 of the three processes, in milliseconds.
        let p99: Double
        /// Those of all servers for one request; 0 if nobody counts them.
        let allocations: Double
    }

    let name: String
    let servers: [Process]
    /// The port for each process of the load.
    let ports: [Int]
    /// The command without its key, which follows its name, its rule, or a script's number of keys.
    let command: [String]
    let counter: AllocationCounter?
    private(set) var samples: [Sample] = []
    /// Why a run has failed. Then it gets no further ones.
    private(set) var failure: String?
    /// The requests a second of the last run, which say how many requests the next one needs.
    private var rate: Double = 10_000
    private var runs: Int = 0

    /// The connections of each process of the load.
    static let connections: Int = 16

    init(_ name: String, servers: [Process], ports: [Int], command: [String], counter: AllocationCounter? = nil) {
        self.counter = counter
        (self.name, self.servers, self.ports, self.command) = (name, servers, ports, command)
    }

    /// Sends load for about `seconds`, to keys that no earlier run has used.
    mutating func run(_ benchmark: InstalledProgram, keys: Int, depth: Int, seconds: Double, counts: Bool) {
        guard failure == nil else { return }
        runs += 1
        let requests: Int = max(Contender.connections * depth, Int(rate * seconds) / ports.count)
        // Commands that share their servers must not share keys.
        let key: String = "\(command[0].suffix(1))\(runs):__rand_int__"
        let keyPlace: Int = command[0] == "EVALSHA" ? 3 : command[0] == "MR.ACQUIRE" ? 2 : 1
        let arguments: [String] =
            ["--csv", "-c", "\(Contender.connections)", "-P", "\(depth)", "-r", "\(keys)", "-n", "\(requests)"]
            + command.prefix(keyPlace) + [key] + command.dropFirst(keyPlace)
        do {
            let before: Double = try processorTime()
            let allocated: Int = try counter?.read() ?? 0
            let loads: [() throws -> String] = try ports.map {
                try benchmark.start(["-p", "\($0)"] + arguments, against: servers)
            }
            let figures: [(perSecond: Double, p99: Double)] = try loads.map { try $0() }.map(Contender.figures)
            let used: Double = try processorTime() - before
            // All have sent the same number of requests, so the slowest says how long the run took.
            rate = figures.map(\.perSecond).min()! * Double(ports.count)
            let each: Double = used * 1e6 / Double(requests * ports.count)
            let allocations = Double(try (counter?.read() ?? 0) - allocated) / Double(requests * ports.count)
            if counts {
                samples.append(
                    Sample(
                        perSecond: rate, processorTime: each, p99: figures.map(\.p99).max()!, allocations: allocations))
            }
        } catch {
            failure = "\(error)"
        }
    }

    private func processorTime() throws -> Double { try servers.reduce(0) { try $0 + $1.processorTime() } }

    /// Reads the last line of `redis-benchmark --csv`: the command, the rate, and six latencies with p99 as the fifth.
    static func figures(_ output: String) throws -> (perSecond: Double, p99: Double) {
        let lines: [Substring] = output.split(separator: "\n")
        let last: Substring = lines.first { $0.hasPrefix("Error") } ?? lines.last ?? ""
        let numbers: [Double] = last.split(separator: "\"").compactMap { Double($0) }
        // It stops at the first error. A run that is too short for its clock has an infinite rate.
        guard numbers.count == 7 else { throw StartFailure(.failed, String(last.prefix(200))) }
        return (numbers[0].isFinite ? numbers[0] : 100_000, numbers[5])
    }
}
