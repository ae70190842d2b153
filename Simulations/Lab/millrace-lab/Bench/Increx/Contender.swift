import Foundation
import MillraceServer

/// Servers and the command that they get from three `redis-benchmark` processes, with what was measured so far.
struct Contender {
    /// The result of one run.
    struct Sample {
        let perSecond: Double
        /// The processor time of all servers for one request, in microseconds.
        let processorTime: Double
        /// The highest p99 of the three processes, in milliseconds. Over HTTP it is not measured, and NaN.
        let p99: Double
        /// The longest time that a request has taken, in the same way.
        let longest: Double
        /// Those of all servers for one request; 0 if nobody counts them.
        let allocations: Double
    }

    /// What a load says of its run. The times are in milliseconds.
    typealias Figures = (perSecond: Double, p99: Double, longest: Double)

    let name: String
    let servers: [Process]
    /// The port for each process of the load.
    let ports: [Int]
    /// The command without its key, which follows its name, its rule, or a script's number of keys.
    /// ``AcquireLoad/name`` and a rule stand for calls over HTTP.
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
    mutating func run(_ benchmark: InstalledProgram, keys: Int, depth: Int, seconds: Double, counts: Bool) async {
        guard failure == nil else { return }
        let requests: Int = max(Contender.connections * depth * ports.count, Int(rate * seconds))
        do {
            let sample: Sample = try await send(requests, by: benchmark, keys: keys, depth: depth)
            if counts { samples.append(sample) }
        } catch {
            failure = "\(error)"
        }
    }

    /// Sends about this many requests, to keys that no earlier run has used.
    mutating func send(_ requests: Int, by benchmark: InstalledProgram, keys: Int, depth: Int) async throws -> Sample {
        runs += 1
        // Commands that share their servers must not share keys.
        let prefix: String = "\(command[0].suffix(1))\(runs):"
        let (time, allocated): (Double, Int) = (try processorTime(), try counter?.read() ?? 0)
        let (sent, figures): (Double, Figures) =
            command[0] == AcquireLoad.name
            ? try await post(seconds: Double(requests) / rate, prefix: prefix, keys: keys)
            : try drive(benchmark, each: requests / ports.count, prefix: prefix, keys: keys, depth: depth)
        rate = figures.perSecond
        return Sample(
            perSecond: rate, processorTime: (try processorTime() - time) * 1e6 / sent, p99: figures.p99,
            longest: figures.longest, allocations: Double(try (counter?.read() ?? 0) - allocated) / sent)
    }

    /// Runs a `redis-benchmark` for each port. Returns the number of requests, and the figures of all together.
    private func drive(_ benchmark: InstalledProgram, each requests: Int, prefix: String, keys: Int, depth: Int) throws
        -> (Double, Figures)
    {
        let keyPlace: Int = command[0] == "EVALSHA" ? 3 : command[0] == "MR.ACQUIRE" ? 2 : 1
        let key: String = prefix + "__rand_int__"
        let arguments: [String] =
            ["--csv", "-c", "\(Contender.connections)", "-P", "\(depth)", "-r", "\(keys)", "-n", "\(requests)"]
            + command.prefix(keyPlace) + [key] + command.dropFirst(keyPlace)
        let loads: [() throws -> String] = try ports.map {
            try benchmark.start(["-p", "\($0)"] + arguments, against: servers)
        }
        let all: [Figures] = try loads.map { try $0() }.map(Contender.figures)
        // All have sent the same number of requests, so the slowest says how long the run took.
        let perSecond: Double = all.map(\.perSecond).min()! * Double(ports.count)
        return (Double(requests * ports.count), (perSecond, all.map(\.p99).max()!, all.map(\.longest).max()!))
    }

    /// The same over HTTP, where the load takes a duration.
    private func post(seconds: Double, prefix: String, keys: Int) async throws -> (Double, Figures) {
        let load = AcquireLoad(rule: command[1], prefix: prefix, keys: keys)
        let start: ContinuousClock.Instant = .now
        let perSecond: Double = try await load.rate(at: ports, connections: Contender.connections, seconds: seconds)
        guard perSecond > 0 else { throw StartFailure(.failed, "no call was answered") }
        return (perSecond * (start.duration(to: .now) / .seconds(1)), (perSecond, .nan, .nan))
    }

    private func processorTime() throws -> Double { try servers.reduce(0) { try $0 + $1.processorTime() } }

    /// Reads the last line of `redis-benchmark --csv`: the command, the rate, and six latencies with p99 as the fifth.
    static func figures(_ output: String) throws -> Figures {
        let lines: [Substring] = output.split(separator: "\n")
        let last: Substring = lines.first { $0.hasPrefix("Error") } ?? lines.last ?? ""
        let numbers: [Double] = last.split(separator: "\"").compactMap { Double($0) }
        // It stops at the first error. A run that is too short for its clock has an infinite rate.
        guard numbers.count == 7 else { throw StartFailure(.failed, String(last.prefix(200))) }
        return (numbers[0].isFinite ? numbers[0] : 100_000, numbers[5], numbers[6])
    }
}
