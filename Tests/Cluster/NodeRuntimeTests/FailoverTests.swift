import MillraceBasics
import MillraceClusterState
import MillraceLimiterCore
import MillraceNodeRuntime
import MillraceSimulator
import Raft
import TestSupport
import Testing

@Suite struct FailoverTests {
    static func rules() throws -> [Rule] {
        [
            try Rule(name: "fast", limit: limit(200, burst: 40)),
            try Rule(name: "slow", limit: limit(20, burst: 100)),
        ]
    }

    @Test func survivorsStayReadyUnlessTheyHaveNoMajority() throws {
        let cluster = cluster(seed: 1, try Self.rules())
        for i in cluster.living { cluster.act(i) { runtime, _ in runtime.wasReady = true } }
        cluster.crash(cluster.leader!, parts: 0)
        var (reasons, lacksLeader) = (Set<String>(), false)
        for _ in 0..<1_000 {
            cluster.run(for: millisecond)
            for i in cluster.living {
                cluster.act(i) { runtime, now in
                    if let reason = runtime.notReadyReason(now: now) { reasons.insert(reason) }
                    if runtime.leader == nil { lacksLeader = true }
                }
            }
        }
        #expect(reasons == [] && lacksLeader)
        cluster.crash(try #require(cluster.leader), parts: 0)
        cluster.run(for: 2 * second)
        #expect(cluster.act(cluster.living[0]) { $0.notReadyReason(now: $1) }?.hasPrefix("no leader is known") == true)
    }

    /// Puts load on a fast and a slow key that the victim owns, and on one that it does not own.
    private func watched(_ cluster: SimulatedCluster, victim: Int, seconds: Int64) -> (
        fast: String, slow: String, other: String
    ) {
        let other = (victim + 1) % cluster.nodes.count
        let keys = (
            fast: cluster.key("f", rule: "fast", ownedBy: victim),
            slow: cluster.key("s", rule: "slow", ownedBy: victim),
            other: cluster.key("o", rule: "fast", ownedBy: other)
        )
        for i in cluster.nodes.indices {
            cluster.load(i, rule: "fast", key: keys.fast, perSecond: 100, until: cluster.time + seconds * second)
            cluster.load(i, rule: "slow", key: keys.slow, perSecond: 60, until: cluster.time + seconds * second)
            cluster.load(i, rule: "fast", key: keys.other, perSecond: 100, until: cluster.time + seconds * second)
        }
        return keys
    }

    @Test(arguments: Tier.sample([21, 22, 23] as [UInt64]), Tier.sample([true, false]))
    func aDeadOwnersKeysAreServedAgain(seed: UInt64, isLeader: Bool) throws {
        let cluster = cluster(seed: seed, try FailoverTests.rules())
        let victim = isLeader ? cluster.leader! : (cluster.leader! + 1) % 3
        let keys = watched(cluster, victim: victim, seconds: 5)
        cluster.run(for: 2 * second + cluster.draws.within(0...second, .tests))
        let crash = cluster.time
        cluster.crash(victim)
        cluster.run(for: 3 * second)
        let fast = cluster.ledger(rule: "fast", key: keys.fast).firstGrant(after: crash + 100 * millisecond)
        let slow = cluster.ledger(rule: "slow", key: keys.slow).firstGrant(after: crash + 100 * millisecond)
        let election = isLeader ? 700 * millisecond : 0
        #expect(fast ?? .max < 1_200 * millisecond + election, "fast after \(fast ?? -1) ns")
        #expect(slow ?? .max < 700 * millisecond + election, "slow after \(slow ?? -1) ns")
        // Keys of other owners never pause.
        let gap = cluster.ledger(rule: "fast", key: keys.other).longestGap(from: crash - second, to: crash + 2 * second)
        #expect(gap < 150 * millisecond, "another owner's key paused for \(gap) ns")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// If only the process dies, its machine refuses connections. Then nobody waits for the detection time.
    @Test(.slow, arguments: Tier.sample(101...110 as ClosedRange<UInt64>), Tier.sample([true, false]))
    func anEndedProcessIsReplacedAtOnce(seed: UInt64, isLeader: Bool) throws {
        let cluster = cluster(seed: seed, try FailoverTests.rules())
        let victim = isLeader ? cluster.leader! : (cluster.leader! + 1) % 3
        let keys = watched(cluster, victim: victim, seconds: 4)
        cluster.run(for: second + cluster.draws.within(0...second, .tests))
        let crash = cluster.time
        cluster.crash(victim, parts: 3)
        cluster.run(for: 2 * second)
        let fast = cluster.ledger(rule: "fast", key: keys.fast).longestGap(from: crash, to: crash + second)
        let slow = cluster.ledger(rule: "slow", key: keys.slow).longestGap(from: crash, to: crash + second)
        // What a horizon covers counts as used. The whole bucket of the fast key holds less than that.
        #expect(fast < 800 * millisecond, "fast after \(fast) ns")
        #expect(slow < 300 * millisecond, "slow after \(slow) ns")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// A cut and a crash leave no majority, so nobody is served. After the repair there has to be an election, and the
    /// dead node's ranges need new owners.
    @Test(arguments: Tier.sample(1...10 as ClosedRange<UInt64>))
    func everybodyIsServedSoonAfterARepairWithADeadNode(seed: UInt64) throws {
        let cluster = cluster(seed: seed, [try Rule(name: "r", limit: limit(1_000, burst: 1_000))])
        cluster.keepsDecisions = true
        let leader = cluster.leader!
        cluster.partition([[leader], [(leader + 1) % 3, (leader + 2) % 3]])
        cluster.crash((leader + 1) % 3)
        var waiting: [UInt64] = []
        func load(for time: Int64) -> Int64 {
            let start = cluster.time
            var lastError = start
            while cluster.time < start + time {
                for node in cluster.living {
                    waiting += (0..<9).compactMap { cluster.request(node, rule: "r", key: "k\($0)") }
                }
                cluster.run(for: 20 * millisecond)
                let decided = waiting.compactMap { cluster.decisions[$0] }
                if decided.contains(where: { $0.outcome == .unavailable }) { lastError = cluster.time }
                waiting.removeAll { cluster.decisions[$0] != nil }
            }
            return lastError - start
        }
        #expect(load(for: 2 * second) > 1_900 * millisecond)
        cluster.heal()
        // On a real network, the nodes also have to connect again. All together may take 1.5 s.
        #expect(load(for: 3 * second) < 1_200 * millisecond)
    }

    /// What the log had reserved for a bucket counts as used after a crash: a tenth of the burst, and what a horizon
    /// refills (design, section 3).
    @Test(arguments: Tier.sample([24, 25, 26] as [UInt64]))
    func aCrashCostsABucketATenthOfItsBurst(seed: UInt64) throws {
        let burst: Int64 = 200
        let cluster = cluster(seed: seed, [try Rule(name: "daily", limit: limit(1, burst: burst))])
        let victim = (cluster.leader! + 1) % 3
        let other = (victim + 1) % 3
        let key = cluster.key("d", rule: "daily", ownedBy: victim)
        cluster.load(other, rule: "daily", key: key, perSecond: 40, until: cluster.time + 2 * second)
        cluster.run(for: 3 * second)
        let before = cluster.ledger(rule: "daily", key: key).granted(node: other, from: 0)
        #expect((60...100).contains(before), "\(before) tokens before the crash")
        cluster.crash(victim)
        cluster.run(for: 2 * second)
        cluster.load(other, rule: "daily", key: key, perSecond: 100, until: cluster.time + 4 * second)
        cluster.run(for: 5 * second)
        let all = cluster.ledger(rule: "daily", key: key).granted(node: other, from: 0)
        let horizon = cluster.parameters.horizon / second
        #expect(all >= burst - burst / 10 - horizon - 2, "\(all) of \(burst) tokens")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// An owner that is cut off from the log but not from the holders may continue to grant for a while. Together with
    /// its successor, it never admits too much.
    @Test(.slow, arguments: Tier.sample([31, 32] as [UInt64]))
    func zombieOwnerAndItsSuccessorKeepThePromiseTogether(seed: UInt64) throws {
        let cluster = cluster(seed: seed, try FailoverTests.rules()) {
            $0.conditions.rho = 20_000_000
            $0.conditions.drift = 10_000_000
        }
        let victim = (cluster.leader! + 1) % 3
        let keys = watched(cluster, victim: victim, seconds: 8)
        cluster.run(for: 2 * second)
        cluster.nodes[victim].isCutFromLog = true
        cluster.run(for: 4 * second)
        cluster.heal()
        cluster.run(for: 3 * second)
        #expect(cluster.isServedOnce)
        #expect(cluster.ledger(rule: "fast", key: keys.fast).firstGrant(after: cluster.time - 2 * second) != nil)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test(.slow) func cleanDrainHandsOverExactly() throws {
        let cluster = cluster(seed: 41, try FailoverTests.rules())
        let victim = (cluster.leader! + 1) % 3
        let keys = watched(cluster, victim: victim, seconds: 6)
        cluster.run(for: 2 * second)
        let start = cluster.time
        cluster.act(victim) { runtime, _ in runtime.drain() }
        #expect(cluster.run(atMost: second) { $0.nodes[victim].process!.runtime.hasDrained })
        cluster.run(for: 3 * second)
        #expect(cluster.view(victim).served == 0)
        for (rule, key) in [("fast", keys.fast), ("slow", keys.slow)] {
            let ledger = cluster.ledger(rule: rule, key: key)
            #expect(ledger.utilisation() >= 0.96, "\(rule): \(ledger.comparison())")
            let gap = ledger.longestGap(from: start, to: start + second)
            #expect(gap < 250 * millisecond, "\(rule) paused for \(gap) ns")
            #expect(ledger.unavailable == 0)
        }
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// Only a leader can assign ranges. If it stopped at once, its keys would have to wait for the next leader.
    @Test(.slow, arguments: Tier.sample(45...48 as ClosedRange<UInt64>))
    func aLeaderSeesItsRangesInUseElsewhereBeforeItStops(seed: UInt64) throws {
        let cluster = cluster(seed: seed, try FailoverTests.rules())
        let leader = cluster.leader!
        let keys = watched(cluster, victim: leader, seconds: 6)
        cluster.run(for: 2 * second)
        let start = cluster.time
        cluster.act(leader) { runtime, _ in runtime.drain() }
        var hasDrained = false
        while !hasDrained, cluster.time < start + second {
            cluster.run(for: millisecond)
            hasDrained = cluster.nodes[leader].process!.runtime.hasDrained
        }
        #expect(hasDrained)
        cluster.crash(leader)
        #expect(cluster.isServedOnce)
        cluster.run(for: 50 * millisecond)
        #expect(cluster.leader != nil, "an election that nobody asked for takes longer")
        cluster.run(for: 3 * second)
        let gap = cluster.ledger(rule: "fast", key: keys.fast).longestGap(from: start, to: start + 2 * second)
        #expect(gap < 250 * millisecond, "paused for \(gap) ns")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// Nothing planned pauses a key for longer than 100 ms, beyond the key's own interval.
    @Test(.slow, arguments: Tier.sample(80...85 as ClosedRange<UInt64>), Tier.sample([true, false]))
    func aRemovedNodeGivesItsRangesAwayFirst(seed: UInt64, isLeader: Bool) throws {
        let cluster = cluster(seed: seed, try FailoverTests.rules())
        let victim = isLeader ? cluster.leader! : (cluster.leader! + 1) % 3
        let keys = watched(cluster, victim: victim, seconds: 6)
        cluster.run(for: 2 * second + cluster.draws.within(0...100 * millisecond, .tests))
        let start = cluster.time
        let removed = NodeID(UInt32(victim + 1))
        cluster.act(cluster.leader!) { runtime, _ in _ = runtime.change(members: [.remove(removed)]) }
        let isGone = cluster.run(atMost: 2 * second) { cluster in
            cluster.leader.map { !cluster.view($0).membership.contains(removed) } ?? false
        }
        #expect(isGone)
        cluster.run(for: second)
        for (rule, key, interval) in [("fast", keys.fast, 5), ("slow", keys.slow, 50), ("fast", keys.other, 5)] {
            let gap = cluster.ledger(rule: rule, key: key).longestGap(from: start, to: cluster.time)
            #expect(gap < (100 + Int64(interval)) * millisecond, "\(key) paused for \(gap) ns")
        }
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test("A single node serves until the one that replaces it has the log, even if that takes long")
    func aSingleNodeIsReplaced() throws {
        let cluster = cluster(seed: 92, nodes: 2, try FailoverTests.rules())
        let (old, new) = (cluster.leader!, 1 - cluster.leader!)
        let newcomer = ClusterMember(node: NodeID(UInt32(new + 1)), address: cluster.address(of: new))
        cluster.act(old) { runtime, _ in _ = runtime.change(members: [.remove(newcomer.node)]) }
        #expect(cluster.run(atMost: 2 * second) { $0.view(old).membership.voters.count == 1 && $0.isServedOnce })
        cluster.crash(new)
        cluster.replaceDisk(new)
        cluster.load(old, rule: "fast", key: "k", perSecond: 100, until: cluster.time + 6 * second)
        cluster.run(for: second)
        let start = cluster.time
        let leaver = NodeID(UInt32(old + 1))
        cluster.act(old) { runtime, _ in _ = runtime.change(members: [.remove(leaver), .add(newcomer)]) }
        cluster.run(for: 3 * second)
        let gap = cluster.ledger(rule: "fast", key: "k").longestGap(from: start, to: cluster.time)
        #expect(gap < 105 * millisecond, "paused for \(gap) ns")
        cluster.start(new)
        #expect(
            cluster.run(atMost: 5 * second) { $0.leader == new && $0.view(new).served.nonzeroBitCount == RangeID.count }
        )
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// A stopping node never gets back a range that it has returned, whichever message reaches the leader first. No
    /// token is lost.
    @Test(arguments: Tier.sample(60...71 as ClosedRange<UInt64>))
    func drainedRangesDoNotComeBack(seed: UInt64) throws {
        let daily = try Rule(name: "daily", limit: limit(100, per: 86_400 * second, burst: 100))
        let cluster = cluster(seed: seed, [daily])
        let victim = (cluster.leader! + Int(seed % 3)) % 3
        let other = (victim + 1) % 3
        let key = cluster.key("k", rule: "daily", ownedBy: victim)
        cluster.load(other, rule: "daily", key: key, perSecond: 5, until: cluster.time + 2 * second)
        cluster.run(for: 4 * second + cluster.draws.within(0...100 * millisecond, .tests))
        #expect((2...20).contains(cluster.ledger(rule: "daily", key: key).comparison().granted))
        cluster.act(victim) { runtime, _ in runtime.drain() }
        var hasDrained = false
        for _ in 0..<400 {
            cluster.run(for: 5 * millisecond)
            let served = cluster.view(victim).served
            #expect(!hasDrained || served == 0, "given back")
            hasDrained = cluster.nodes[victim].process!.runtime.hasDrained
        }
        #expect(hasDrained)
        cluster.load(other, rule: "daily", key: key, perSecond: 100, until: cluster.time + 2 * second)
        cluster.run(for: 4 * second)
        #expect(cluster.ledger(rule: "daily", key: key).comparison().granted == 100)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test func aFullRestartLosesNoRuleAndRefillsNoBucket() throws {
        let daily = try Rule(name: "daily", limit: limit(300, per: 86_400 * second, burst: 300))
        let cluster = cluster(seed: 42, [daily]) { $0.conditions.compactAfterEntries = 30 }
        for i in 0..<3 { cluster.load(i, rule: "daily", key: "k", perSecond: 100, until: cluster.time + 3 * second) }
        cluster.run(for: 3 * second)
        let before = cluster.ledger(rule: "daily", key: "k").comparison().granted
        #expect(before >= 290)
        for i in 0..<3 { cluster.crash(i, restartingAfter: 50 * millisecond) }
        #expect(cluster.run(atMost: 3 * second) { $0.living.count == 3 && $0.isServedOnce })
        let version = cluster.bucket(0, rule: "daily", key: "k")
        #expect(version != nil)
        for i in 0..<3 { cluster.load(i, rule: "daily", key: "k", perSecond: 100, until: cluster.time + 2 * second) }
        cluster.run(for: 4 * second)
        #expect(cluster.ledger(rule: "daily", key: "k").comparison().granted <= 300)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    @Test func aNodeWithoutAMajorityDeniesAndThenRecovers() throws {
        let cluster = cluster(seed: 43, try FailoverTests.rules())
        let dead = [1, 2]
        let key = cluster.key("k", rule: "fast", ownedBy: 1)
        for i in dead { cluster.crash(i) }
        cluster.run(for: 3 * second)
        let decision = try #require(cluster.decide(0, rule: "fast", key: key))
        #expect(decision.outcome == .unavailable && decision.cause == .timeout)
        cluster.run(for: second)
        let later = try #require(cluster.decide(0, rule: "fast", key: key))
        #expect(later.outcome == .unavailable && later.cause == .isolated)
        for i in dead { cluster.start(i) }
        #expect(cluster.run(atMost: 2 * second) { $0.isServedOnce })
        cluster.run(for: second)
        #expect(cluster.decide(0, rule: "fast", key: key)?.outcome == .allowed)
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// After an outage in which a commit took seconds, a lost proposal is still repeated soon.
    @Test(.slow) func lostCoversAreProposedAgainSoon() throws {
        let cluster = cluster(seed: 44, try FailoverTests.rules()) {
            $0.syncTime = 110 * millisecond...150 * millisecond
        }
        let victim = (cluster.leader! + 1) % 3
        let key = cluster.key("s", rule: "slow", ownedBy: victim)
        for i in cluster.nodes.indices {
            cluster.load(i, rule: "slow", key: key, perSecond: 40, until: cluster.time + 12 * second)
        }
        cluster.run(for: 12 * second)
        let ledger = cluster.ledger(rule: "slow", key: key)
        // Even if the log is slower than the owner's timeout, everything is granted, a little later.
        #expect(ledger.utilisation() >= 0.9, "\(ledger.comparison())")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }

    /// When its owner dies, a slow and drained key loses the tokens of the outage and one reserved stretch. That also
    /// holds if the owner comes back at once, with a clock that knows nothing of the time before.
    @Test(
        .slow,
        arguments: Tier.sample([51, 52] as [UInt64]),
        Tier.sample([3_600 * second, 20 * millisecond, 300 * millisecond]))
    func aDrainedSlowKeyLosesLittle(seed: UInt64, restart: Int64) throws {
        let slow = try Rule(name: "slow", limit: limit(60, per: 60 * second, burst: 30))
        let cluster = cluster(seed: seed, [slow])
        let victim = (cluster.leader! + 1) % 3
        let key = cluster.key("s", rule: "slow", ownedBy: victim)
        for i in cluster.nodes.indices {
            cluster.load(i, rule: "slow", key: key, perSecond: 6, until: cluster.time + 30 * second)
        }
        cluster.run(for: 12 * second + cluster.draws.within(0...second, .tests))
        let crash = cluster.time
        cluster.crash(victim, restartingAfter: restart)
        cluster.run(for: 10 * second)
        let after = cluster.ledger(rule: "slow", key: key).grants.filter { $0.time >= crash }.count
        let gap = cluster.ledger(rule: "slow", key: key).longestGap(from: crash - second, to: crash + 9 * second)
        #expect(after >= 9, "\(after) of 10")
        #expect(gap < 2_000 * millisecond, "\(gap) ns")
        #expect(cluster.problems().isEmpty, "\(cluster.problems())")
    }
}
