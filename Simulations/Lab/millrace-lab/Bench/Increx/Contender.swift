import Foundation
import MillraceServer

/// Servers and the command that they get from three `redis-benchmark` processes, with what was measured so far.
struct Contender {
    /// The result of one run.
    struct Sample {
        var requests: Double
        let seconds: Double
        /// The processor time of all servers, in seconds.
        let processorSeconds: Double
        /// The allocations of all servers; 0 if nobody counts them.
        let allocated: Int
        /// The longest time that a request has taken, in milliseconds. Over HTTP it is not measured, and NaN.
        let longest: Double
        /// What ``TimedCallers`` have measured beside the load.
        var latency: Latency = Latency(of: [])

        var perSecond: Double { requests / seconds }
        /// For one request, in microseconds.
        var processorTime: Double { processorSeconds * 1e6 / requests }
        var allocations: Double { Double(allocated) / requests }
    }

    /// What a load says of its run. The time is in milliseconds.
    typealias Figures = (perSecond: Double, longest: Double)

    /// Its line in the results: the load and the system.
    let load: String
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

    init(
        _ name: String, load: String, servers: [Process], ports: [Int], command: [String],
        counter: AllocationCounter? = nil
    ) {
        (self.load, self.counter) = (load, counter)
        (self.name, self.servers, self.ports, self.command) = (name, servers, ports, command)
    }

    /// Sends load for about `seconds`, to keys that no earlier run has used.
    mutating func run(_ benchmark: InstalledProgram, keys: Int, depth: Int, seconds: Double, counts: Bool) async {
        guard failure == nil else { return }
        let requests: Int = max(Contender.connections * depth * ports.count, Int(rate * seconds))
        let timed: TimedCallers = TimedCallers.start(timedCall(keys: keys), depth: depth, at: ports)
        do {
            var sample: Sample = try await send(requests, by: benchmark, keys: keys, depth: depth)
            let times: [Duration] = try timed.stop()
            sample.requests += Double(times.count * depth)
            sample.latency = Latency(of: times)
            if counts { samples.append(sample) }
        } catch {
            _ = try? timed.stop()
            failure = "\(error)"
        }
    }

    /// Sends about this many requests, to keys that no earlier run has used.
    mutating func send(_ requests: Int, by benchmark: InstalledProgram, keys: Int, depth: Int) async throws -> Sample {
        let prefix: String = nextPrefix
        runs += 1
        let (time, allocated): (Double, Int) = (try processorTime(), try counter?.read() ?? 0)
        let (sent, figures): (Double, Figures) =
            command[0] == AcquireLoad.name
            ? try await post(seconds: Double(requests) / rate, prefix: prefix, keys: keys)
            : try drive(benchmark, each: requests / ports.count, prefix: prefix, keys: keys, depth: depth)
        rate = figures.perSecond
        let (timeAfter, allocatedAfter): (Double, Int) = (try processorTime(), try counter?.read() ?? 0)
        return Sample(
            requests: sent, seconds: sent / rate, processorSeconds: timeAfter - time,
            allocated: allocatedAfter - allocated, longest: figures.longest)
    }

    var rounds: [ResultTable.Round] {
        samples.map { ResultTable.Round(perSecond: $0.perSecond, latency: $0.latency, processorTime: $0.processorTime) }
    }

    /// The beginning of the next run's keys. Commands that share their servers must not share keys.
    private var nextPrefix: String { "\(command[0].suffix(1))\(runs + 1):" }

    /// The command as `redis-benchmark` gets it.
    private func words(prefix: String) -> [String] {
        let keyPlace: Int = command[0] == "EVALSHA" ? 3 : command[0] == "MR.ACQUIRE" ? 2 : 1
        var words: [String] = command
        words.insert(prefix + "__rand_int__", at: keyPlace)
        return words
    }

    /// A call of the next run, for ``TimedCallers``. `keys` is a power of ten.
    private func timedCall(keys: Int) -> [UInt8] {
        // `redis-benchmark` writes twelve digits.
        let drawn: Int = String(keys).count - 1
        let number: String = String(repeating: "0", count: 12 - drawn) + String(repeating: "~", count: drawn)
        guard command[0] != AcquireLoad.name else {
            return AcquireLoad.request(rule: command[1], key: nextPrefix + number, id: RequestForm.id)
        }
        return respCommand(words(prefix: nextPrefix).map { $0.replacingOccurrences(of: "__rand_int__", with: number) })
    }

    /// Runs a `redis-benchmark` for each port. Returns the number of requests, and the figures of all together.
    private func drive(_ benchmark: InstalledProgram, each requests: Int, prefix: String, keys: Int, depth: Int) throws
        -> (Double, Figures)
    {
        let arguments: [String] =
            ["--csv", "-c", "\(Contender.connections)", "-P", "\(depth)", "-r", "\(keys)", "-n", "\(requests)"]
            + words(prefix: prefix)
        let loads: [() throws -> String] = try ports.map {
            try benchmark.start(["-p", "\($0)"] + arguments, against: servers)
        }
        let all: [Figures] = try loads.map { try $0() }.map(Contender.figures)
        // All have sent the same number of requests, so the slowest says how long the run took.
        let perSecond: Double = all.map(\.perSecond).min()! * Double(ports.count)
        return (Double(requests * ports.count), (perSecond, all.map(\.longest).max()!))
    }

    /// The same over HTTP, where the load takes a duration.
    private func post(seconds: Double, prefix: String, keys: Int) async throws -> (Double, Figures) {
        let load = AcquireLoad(rule: command[1], prefix: prefix, keys: keys)
        let start: ContinuousClock.Instant = .now
        let perSecond: Double = try await load.rate(at: ports, connections: Contender.connections, seconds: seconds)
        guard perSecond > 0 else { throw StartFailure(.failed, "no call was answered") }
        return (perSecond * (start.duration(to: .now) / .seconds(1)), (perSecond, .nan))
    }

    private func processorTime() throws -> Double { try servers.reduce(0) { try $0 + $1.processorTime() } }

    /// Reads the last line of `redis-benchmark --csv`: the command, the rate, and six latencies, the longest last.
    static func figures(_ output: String) throws -> Figures {
        let lines: [Substring] = output.split(separator: "\n")
        let last: Substring = lines.first { $0.hasPrefix("Error") } ?? lines.last ?? ""
        let numbers: [Double] = last.split(separator: "\"").compactMap { Double($0) }
        // It stops at the first error. A run that is too short for its clock has an infinite rate.
        guard numbers.count == 7 else { throw StartFailure(.failed, String(last.prefix(200))) }
        return (numbers[0].isFinite ? numbers[0] : 100_000, numbers[6])
    }
}
