import Foundation
import MillraceBasics
import MillraceLimiterModel
import TestSupport
import Testing

extension SystemTests {
    /// Sends the same commands to a node and to a real Redis, and compares the replies.
    @Suite(.timeLimit(.minutes(5)))
    struct RedisComparisonTests {
        @Test("INCREX and the plain commands answer as Redis does")
        func randomCommands() throws {
            let redis = try RealRedis()
            defer { redis.stop() }
            try ClusterHarness.run(nodes: 3) { cluster in
                let leader: ClusterHarness.Node = try cluster.leader()
                let follower: ClusterHarness.Node = try #require(cluster.nodes.first { $0.id != leader.id })
                for (seed, node) in Tier.sample([follower, leader]).enumerated() {
                    var pair = Pair(ours: try node.client(timeout: 60), theirs: redis.client)
                    var commands = RandomCommands(seed: UInt64(seed))
                    for _ in 0..<60 { try pair.compare(commands.batch()) }
                    try compareBusyKey(&pair, &commands)
                    try compareExpiry(&pair, key: "brief:\(seed)")
                    try comparePlainCommands(&pair, seed: UInt64(seed))
                }
            }
        }

        private func comparePlainCommands(_ pair: inout Pair, seed: UInt64) throws {
            var (commands, random) = (CounterCommands(seed: seed), SplitMix64(seed: seed))
            let now = Int64(Date().timeIntervalSince1970)
            for _ in 0..<(Tier.isLong ? 2_000 : 60) {
                let all: [[String]] = (0...random.below(16)).map { _ in
                    random.chance(oneIn: 8) ? commands.mistake() : commands.next(now: now)
                }
                let timeless: [[String]] = all.filter { !Pair.asksForTime($0[0]) }
                try pair.compare(random.chance(oneIn: 4) ? [["MULTI"]] + timeless + [["EXEC"]] : all)
            }
            // This key has allowances out.
            let busy: [[String]] = Array(
                repeating: ["INCREX", "lent:\(seed)", "UBOUND", "9999", "EX", "3000", "ENX"], count: 50)
            for round in 0..<12 { try pair.compare(busy + (round < 10 ? [] : [["INCR", "lent:\(seed)"]])) }
        }

        /// Keeps a key busy until many of its requests were decided from allowances, and then uses up its window.
        private func compareBusyKey(_ pair: inout Pair, _ commands: inout RandomCommands) throws {
            let start: Int = try pair.decidedAtOnce()
            for round in 0..<400 where try round < 40 || pair.decidedAtOnce() < start + 1_000 {
                try pair.compare(commands.busyBatch(amounts: 1...3))
            }
            #expect(try pair.decidedAtOnce() >= start + 1_000, "the busy key got no allowances")
            for _ in 0..<30 { try pair.compare(commands.busyBatch(amounts: 1...1_000)) }
        }

        private func compareExpiry(_ pair: inout Pair, key: String) throws {
            try pair.compare([["INCREX", key, "UBOUND", "1", "PX", "200", "ENX"]])
            let clients: [RESPClient] = [pair.ours, pair.theirs]
            #expect(try eventually(within: 60) { try clients.allSatisfy { try $0.ask("GET", key) == .null } })
            try pair.compare([["TTL", key], ["INCREX", key, "UBOUND", "1", "EX", "3000", "ENX"], ["TTL", key]])
        }
    }
}

/// Connections to a node and to Redis.
private struct Pair {
    let ours: RESPClient
    let theirs: RESPClient
    private var history: [[String]] = []

    init(ours: RESPClient, theirs: RESPClient) { (self.ours, self.theirs) = (ours, theirs) }

    /// Sends a pipeline to both, and throws at the first replies that differ.
    mutating func compare(_ commands: [[String]]) throws {
        for (command, (our, their)) in zip(commands, zip(try ours.ask(all: commands), try theirs.ask(all: commands))) {
            history.append(command)
            if our == their || Pair.isSameExpiry(our, their, for: command[0]) { continue }
            let last: [String] = history.suffix(40).map { $0.joined(separator: " ") }
            throw HarnessError("the node says \(our), and Redis \(their), after:\n\(last.joined(separator: "\n"))")
        }
    }

    /// The servers are not asked at the same moment. But the commands' expiries are 1,000 seconds apart.
    private static func isSameExpiry(_ our: Reply, _ their: Reply, for command: String) -> Bool {
        guard case .integer(let a) = our, case .integer(let b) = their, a > 0, b > 0 else { return false }
        return asksForTime(command) && abs(a - b) < (command.hasPrefix("P") ? 500_000 : 500)
    }

    static func asksForTime(_ command: String) -> Bool { command.hasSuffix("TTL") || command.hasSuffix("TIME") }

    /// How many requests the node has decided from its table.
    func decidedAtOnce() throws -> Int {
        let info: String = "\(try ours.ask("INFO", "stats"))"
        return try #require(info.firstMatch(of: #/decided_here:([0-9]+)/#).flatMap { Int($0.1) })
    }
}

/// Commands for a few keys: limiters, looks, refunds, resets and mistakes. No counter goes below 0.
private struct RandomCommands {
    private var random: SplitMix64
    private let keys: [String]
    private let busyKey: String
    private let now = Int64(Date().timeIntervalSince1970)

    init(seed: UInt64) {
        random = SplitMix64(seed: seed)
        keys = (0..<4).map { "key:\(seed):\($0)" }
        busyKey = "busy:\(seed)"
    }

    /// A pipeline or a transaction.
    mutating func batch() -> [[String]] {
        let commands: [[String]] = (0...random.below(12)).map { _ in command() }
        guard random.chance(oneIn: 5) else { return commands }
        return [["MULTI"]] + commands.filter { !$0[0].hasSuffix("TTL") } + [["EXEC"]]
    }

    /// A pipeline of equal limiters for the busy key. Some have another command for it in between.
    mutating func busyBatch(amounts: ClosedRange<Int64>) -> [[String]] {
        let limit: [String] = ["UBOUND", "400000", "EX", "3000", "ENX"]
        var commands: [[String]] = (0..<50).map { _ in
            ["INCREX", busyKey, "BYINT", "\(random.within(amounts))"] + limit
        }
        let others: [[String]] = [
            ["GET", busyKey], ["TTL", busyKey], ["INCREX", busyKey, "BYINT", "-2", "LBOUND", "0"],
            ["INCREX", busyKey, "UBOUND", "500000", "EX", "3000", "ENX"],
            ["INCREX", busyKey, "BYINT", "9", "SATURATE"] + limit,
        ]
        if random.chance(oneIn: 3) { commands.insert(random.pick(others), at: random.below(51)) }
        if amounts.count < 10, random.chance(oneIn: 15) { commands.insert(["DEL", busyKey], at: random.below(51)) }
        return commands
    }

    private mutating func command() -> [String] {
        let key: String = random.pick(keys)
        switch random.below(16) {
        case 0...3: return [random.pick(["GET", "GET", "TTL", "PTTL"]), key]
        case 4: return [random.pick(["DEL", "UNLINK"]), key] + (random.chance(oneIn: 3) ? [random.pick(keys)] : [])
        case 5: return ["INCREX", key, "BYINT", "-\(1 + random.below(3))", "LBOUND", "0"]
        case 6: return ["EVAL", "return redis.call('INCREX', KEYS[1], unpack(ARGV))", "1", key] + shuffled(options())
        case 7...8: return ["INCREX", key] + shuffled(withMistake(options()))
        default: return ["INCREX", key] + shuffled(options())
        }
    }

    private mutating func options() -> [[String]] {
        let amount: Int64 = random.chance(oneIn: 20) ? random.pick([.min, .max]) : random.within(-2...5)
        let seconds: Int64 = 1_000 * random.within(1...4)
        let expiries: [[String]] = [
            ["EX", "\(seconds)"], ["px", "\(seconds)000"], ["EXAT", "\(now + seconds)"],
            ["PXAT", "\(now + seconds)000"],
        ]
        var options: [[String]] = [
            ["UBOUND", random.pick(["0", "3", "8", "8", "8", "20"])],
            random.chance(oneIn: 20) ? ["EXAT", "1"] : random.pick(expiries),
        ]
        if amount != 1 || random.chance(oneIn: 2) { options.append(["BYINT", "\(amount)"]) }
        if amount < 0 || random.chance(oneIn: 4) { options.append(["LBOUND", "0"]) }
        if random.chance(oneIn: 4) { options.append(["SATURATE"]) }
        if random.chance(percent: 70) { options.append(["ENX"]) }
        return options
    }

    private mutating func withMistake(_ options: [[String]]) -> [[String]] {
        var options: [[String]] = options
        switch random.below(5) {
        case 0: options.append(random.pick([["NX"], ["PERSIST"], ["EX", "1"], ["UBOUND", "1"]]))
        case 1: options[0][1] = random.pick(["x", "+1", "01", "-0", "1.5", "", "9223372036854775808"])
        case 2: options[1][1] = random.pick(["x", "0", "-1", "1e3"])
        case 3: options[1] = ["ENX"]
        default: options[0] = ["UBOUND", "2", "LBOUND", "3"]
        }
        return options
    }

    private mutating func shuffled(_ options: [[String]]) -> [String] {
        var rest: [[String]] = options
        return options.flatMap { _ in rest.remove(at: random.below(rest.count)) }
    }
}
