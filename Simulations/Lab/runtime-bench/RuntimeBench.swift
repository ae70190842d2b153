import MillraceBasics
import MillraceLimiterCore

/// Makes calls to the runtimes of three nodes, without sockets, disks or threads. It builds quickly, and each run does
/// the same, so a count of its instructions has no noise.
///
/// `.ci/instructions` holds each load to a budget. To see where the instructions go, this makes 20,000 measured calls,
/// to 10,000 keys with a rate and a quota, and 48 at a time:
///
///     .ci/build millrace-runtime-bench
///     valgrind --tool=callgrind --collect-atstart=no --toggle-collect='*measuredPart*' \
///         .build/release/millrace-runtime-bench both 20000 10000 48
@main
struct RuntimeBench {
    private let load: BenchLoad
    private let keys: [[UInt8]]
    /// The calls that reach the three nodes together.
    private let depth: Int
    private let nodes: BenchNodes
    private var made: UInt64 = 0
    private var linesRead: Int = 0

    /// The cluster gets 100,000 calls a second.
    private static let timePerCall: Int64 = 10_000
    private static let callsPerPage: Int = 1_000

    static func main() throws {
        let words: [String] = Array(CommandLine.arguments.dropFirst())
        guard words.count == 4, let load = BenchLoad(rawValue: words[0]), let calls = Int(words[1]),
            let keys = Int(words[2]), let depth = Int(words[3]), (1...10_000_000).contains(calls),
            (1...10_000_000).contains(keys), (1...1_000).contains(depth)
        else {
            let loads: String = BenchLoad.allCases.map(\.rawValue).joined(separator: "|")
            return print("usage: runtime-bench \(loads) CALLS KEYS DEPTH, such as: runtime-bench both 20000 10000 48")
        }
        var bench = RuntimeBench(
            load: load, keys: (0..<keys).map { Array("user:\($0)".utf8) }, depth: depth,
            nodes: try BenchNodes(rules: [load.rule()]))
        for request in load.signUp(bench.keys) { try bench.nodes.change(request) }
        try bench.call(keys) { $0 }
        let time: Duration = try ContinuousClock().measure { try bench.measuredPart(calls) }
        try bench.nodes.wait(1_000_000_000)
        print("\(calls) calls, each \(Int(time / calls / .nanoseconds(1))) ns")
        print("with the first call of each key: \(bench.nodes.answers.allowed) of \(bench.nodes.calls) allowed")
        if load.hasJournal { print("lines of the journal: \(bench.linesRead + bench.nodes.readJournal())") }
    }

    /// A profiler finds it by its name.
    @inline(never)
    private mutating func measuredPart(_ calls: Int) throws { try call(calls, SplitMix64.mix) }

    /// `pick` turns the number of a call into that of its key.
    private mutating func call(_ count: Int, _ pick: (UInt64) -> UInt64) throws {
        for i in 1...count {
            let (number, key): (UInt64, [UInt8]) = (made, keys[Int(pick(made) % UInt64(keys.count))])
            nodes.call(at: i) { load.call(number, key: key, in: $0) }
            if let commit = load.commit(beside: number) { nodes.call(at: i) { _ in commit } }
            made += 1
            if i % depth == 0 { try nodes.wait(Int64(depth) * RuntimeBench.timePerCall) }
            if i % RuntimeBench.callsPerPage == 0, load.hasJournal { linesRead += nodes.readJournal() }
        }
        try nodes.wait(0)
    }
}
