import MillraceAccounts
import MillraceBasics
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import TestSupport
import Testing

/// Plain counters on three simulated nodes.
struct PlainCounterTests {
    private let millisecond: Int64 = 1_000_000
    private let window = try! CallerWindow(tokens: 1_000_000, end: .after(3_600_000_000_000), options: .isBounded)

    private func formed(seed: UInt64 = 1, keyMemory: Int? = nil) -> SimulatedCluster {
        var options = SimulatedCluster.Options()
        (options.compactAfterBytes, options.keyMemory) = (8_000, keyMemory)
        let cluster = SimulatedCluster(seed: seed, options: options)
        cluster.form()
        return cluster
    }

    private func bucket(_ key: String, in cluster: SimulatedCluster) -> RequestedBucket {
        let bytes: [UInt8] = Array(key.utf8)
        return cluster.nodes[0].process!.directory!.bucket(window: window, key: bytes.span.bytes)
    }

    private func answer(_ commands: [PlainCommand], at node: Int, _ cluster: SimulatedCluster) -> PlainAnswer? {
        var answer: PlainAnswer?
        cluster.execute(commands, at: node) { answer = $0 }
        _ = cluster.run(atMost: 4_000 * millisecond) { _ in answer != nil }
        return answer
    }

    @Test(arguments: Tier.sample(UInt64(1)...100))
    func countersAreLinearizableUnderFaults(seed: UInt64) {
        let cluster: SimulatedCluster = formed(seed: seed)
        let keys: [BucketID] = ["a", "b"].map { bucket($0, in: cluster).id }
        var random = SplitMix64(seed: seed)
        var (seen, highest, sent): (Set<Int64>, Int64, Int64) = ([], 0, 0)
        for step in 0..<600 {
            if step % 100 == 20 { injectFault(step / 100 + Int(seed), into: cluster, &random) }
            let (adds, confirmed): (Bool, Int64) = (!random.chance(oneIn: 3), highest)
            if adds { sent += 1 }
            cluster.execute(keys.map { PlainCommand(adds ? .add(Addition(1)) : .read, key: $0) }, at: random.below(3)) {
                guard let numbers = $0.results?.map(\.number) else { return }
                #expect(numbers[0] == numbers[1], "half of a list has counted")
                #expect(numbers[0] >= confirmed + (adds ? 1 : 0) && numbers[0] <= sent)
                #expect(!adds || seen.insert(numbers[0]).inserted)
                highest = max(highest, numbers[0])
            }
            cluster.run(for: step % 100 == 19 ? random.within(1...2 * millisecond) : 20 * millisecond)
        }
        #expect(seen.count > 150 && cluster.failures.isEmpty)
    }

    private func injectFault(_ kind: Int, into cluster: SimulatedCluster, _ random: inout SplitMix64) {
        let victim: Int = random.chance(oneIn: 3) ? random.below(3) : cluster.leader ?? 0
        let time: Int64 = random.within(100...1_500) * millisecond
        switch kind % 4 {
        case 0: cluster.crash(victim, restartingAfter: time)
        case 1: cluster.pause(victim, for: time)
        case 2: for node in 0..<3 { cluster.crash(node, restartingAfter: time) }
        default:
            cluster.partition([[victim], (0..<3).filter { $0 != victim }])
            cluster.after(time) { $0.heal() }
        }
    }

    @Test func aWriteWaitsForAllowancesAndEndsThem() throws {
        let cluster: SimulatedCluster = formed()
        let bucket: RequestedBucket = bucket("busy", in: cluster)
        var admitted: Int64 = 0
        func load(rounds: Int) {
            for node in (0..<3 * rounds).map({ $0 % 3 }) {
                cluster.ask(node, for: 1, from: bucket, key: "busy") { if $0.isAllowed { admitted += 1 } }
                cluster.run(for: millisecond)
            }
            cluster.run(for: 30 * millisecond)
        }
        func count() throws -> Int64 {
            try #require(answer([PlainCommand(.read, key: bucket.id)], at: 1, cluster)?.results)[0].number
        }
        load(rounds: 100)
        #expect(try count() > admitted, "the key has lent nothing")
        cluster.execute([PlainCommand(.add(Addition(1)), key: bucket.id)], at: 0) {
            if $0.results != nil { admitted += 1 }
        }
        load(rounds: 500)
        #expect(try count() == admitted && admitted == 1_801)
    }

    @Test func aNodeThatIsCutOffReadsNothing() {
        let cluster: SimulatedCluster = formed()
        let read: [PlainCommand] = [PlainCommand(.read, key: bucket("k", in: cluster).id)]
        cluster.partition([[0], [1, 2]])
        #expect(answer(read, at: 0, cluster) == .unavailable(.timeout))
        #expect(answer(read, at: 0, cluster) == .unavailable(.isolated))
        cluster.heal()
        cluster.run(for: 1_000 * millisecond)
        #expect(answer(read, at: 0, cluster)?.results?.count == 1)
    }

    @Test func onlySoManyCommandsWait() {
        let cluster: SimulatedCluster = formed()
        let read = PlainCommand(.read, key: bucket("k", in: cluster).id)
        var answers: [PlainAnswer] = []
        // One list enters, and four fill the line at the door.
        for count in Array(repeating: PlainCommands.maximumCount, count: 5) + [1] {
            cluster.execute(Array(repeating: read, count: count), at: 0) { answers.append($0) }
        }
        #expect(answers == [.unavailable(.overloaded)])
    }

    @Test func keysWithoutExpiryStayWithinTheBudget() throws {
        let cluster: SimulatedCluster = formed(keyMemory: 1 << 20)
        func failures(_ action: PlainCommand.Action, _ keys: Range<Int>) throws -> Int {
            let commands: [PlainCommand] = keys.map { PlainCommand(action, key: bucket("\($0)", in: cluster).id) }
            return try #require(answer(commands, at: 0, cluster)?.results).count { $0.failure == .noRoom }
        }
        cluster.run(for: 2_000 * millisecond)
        let budget: Int = cluster.act(0) { runtime, _ in runtime.accountFigures.budget }
        try #require(budget < 50_000, "the log has not taken the budget yet")
        let refused: Int = try (0...budget / 500).reduce(0) {
            try $0 + failures(.add(Addition(1)), 500 * $1..<500 * $1 + 500)
        }
        let figures: AccountFigures = cluster.act(0) { runtime, _ in runtime.accountFigures }
        #expect((0.8..<0.9).contains(figures.budgetUsed) && figures.refusedKeys == refused)
        #expect(try failures(.add(Addition(1)), 0..<10) == 0 && failures(.delete, 0..<10) == 0)
        #expect(try failures(.add(Addition(1)), -20..<0) == 10)
    }
}

extension PlainAnswer {
    fileprivate var results: [PlainResult]? { if case .results(let all) = self { all } else { nil } }
}
