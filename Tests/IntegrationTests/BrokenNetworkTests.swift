import MillraceBasics
import TestSupport
import Testing

extension SystemTests {
    /// Faults of real networks: silent links, short interruptions, lost packets, and machines that fail meanwhile.
    @Suite(.timeLimit(.minutes(10)))
    struct BrokenNetworkTests {
        /// Several keys of each kind, so that each node owns some. Requests for hot keys stay below the limit. The
        /// others are asked for more than they have.
        static let streams =
            (0..<9).map { Stream(name: "hot-\($0)", tokens: 100, period: 1_000_000_000, burst: 100, perSecond: 18) }
            + (0..<3).map { Stream(name: "slow-\($0)", tokens: 60, period: 60_000_000_000, burst: 30, perSecond: 4) }
            + (0..<3).map { Stream(name: "tiny-\($0)", tokens: 1, period: 1_000_000_000, burst: 1, perSecond: 4) }

        /// How long most faults last, in seconds.
        private static let usual = Tier.isLong ? 7.0 : 2

        static let cuts = [
            NetworkScenario("calm", seconds: Tier.isLong ? 7 : 0.5, pause: 0.5, recovery: 0) { _ in [] },
            NetworkScenario("the leader is cut off", seconds: Tier.isLong ? 7 : 5.5) { scene in
                try scene.network.cut(scene.followers.map { (scene.leader, $0) })
                return [scene.leader]
            },
            // TCP would repeat lost bytes only long after the repair.
            NetworkScenario("the leader is cut off for 3.2 s", seconds: 3.2, isVariant: true) { scene in
                try scene.network.cut(scene.followers.map { (scene.leader, $0) })
                return [scene.leader]
            },
            NetworkScenario("a follower is cut off", seconds: usual, isVariant: true) { scene in
                let (first, second) = (scene.followers[0], scene.followers[1])
                try scene.network.cut([(first, scene.leader), (first, second)])
                return [first]
            },
            NetworkScenario("the leader hears the others, and they do not hear it", seconds: usual) { scene in
                try scene.network.mute(scene.leader)
                return [scene.leader]
            },
            NetworkScenario(
                "the leader and a follower are cut, and connections are reset", seconds: usual, recovery: 0.8,
                isVariant: true
            ) {
                try $0.network.reset($0.leader, $0.followers[0])
                return []
            },
            NetworkScenario("two followers are cut", seconds: usual, recovery: 0.8, isVariant: true) { scene in
                try scene.network.cut([(scene.followers[0], scene.followers[1])])
                return []
            },
            NetworkScenario("the leader and a follower are cut", seconds: usual, recovery: 0.8) { scene in
                try scene.network.cut([(scene.leader, scene.followers[0])])
                return []
            },
            NetworkScenario("the leader is cut off every 0.8 s", seconds: 0, isVariant: true) { scene in
                for _ in 0..<12 {
                    try scene.network.cut(scene.followers.map { (scene.leader, $0) })
                    pause(seconds: 0.4)
                    try scene.network.heal()
                    pause(seconds: 0.4)
                }
                return [scene.leader]
            },
        ]

        static let losses = [
            NetworkScenario("5 % of all packets are lost", seconds: usual, recovery: 0.5, isVariant: true) { scene in
                try scene.network.lose(percent: 5)
                return []
            },
            NetworkScenario("20 % of all packets are lost", seconds: Tier.isLong ? 30 : 3) { scene in
                try scene.network.lose(percent: 20)
                return []
            },
            NetworkScenario("packets need 20 ms", seconds: usual, recovery: 0.5, isVariant: true) { scene in
                try scene.network.delay(milliseconds: 20)
                return []
            },
        ]

        static let failures =
            (1...3).map { id in
                NetworkScenario("node \(id) restarts", seconds: 0, recovery: 0.5, isVariant: id > 1) { scene in
                    #expect(scene.cluster.terminate(scene.node(id)) == .exited(0))
                    pause(seconds: 1)
                    try scene.cluster.start(scene.node(id))
                    try scene.cluster.waitUntilWhole()
                    return [id]
                }
            } + [
                NetworkScenario("the leader is cut off, and a follower is killed", seconds: usual, isVariant: true) {
                    scene in
                    try scene.network.cut(scene.followers.map { (scene.leader, $0) })
                    scene.cluster.kill(scene.node(scene.followers[0]))
                    return [1, 2, 3]
                },
                NetworkScenario("random faults", seconds: 0) { scene in
                    try storm(scene)
                    return [1, 2, 3]
                },
            ]

        /// All storms of a process are the same, so that a study can compare them. Only the long tier tries new ones.
        private static let seed: UInt64 = Tier.isLong ? .random(in: 0...9_999) : 1

        /// Cuts, crashes and pauses for some seconds. In the end, all nodes run.
        private static func storm(_ scene: NetworkScenario.Scene) throws {
            print("  random faults of seed \(seed)")
            var random = SplitMix64(seed: seed)
            for _ in 0..<(Tier.isLong ? 30 : 8) {
                let (first, second) = (1 + random.below(3), 1 + random.below(3))
                let node = scene.node(first)
                switch random.below(5) {
                case 0: try scene.network.heal()
                case 1 where first != second: try scene.network.cut([(first, second)])
                case 2: try scene.network.mute(first)
                case 3:
                    scene.cluster.kill(node)
                    try scene.cluster.start(node)
                default:
                    scene.cluster.freeze(node)
                    pause(seconds: 0.3)
                    scene.cluster.thaw(node)
                }
                pause(seconds: 0.4)
            }
        }

        @Test("Three nodes keep the promise, and soon serve everybody who reaches a majority")
        func threeNodes() throws { try run(Self.cuts + Self.losses + Self.failures, nodes: 3) }

        static let hub = NetworkScenario("only one of five nodes reaches the others", seconds: usual) { scene in
            let outer = scene.followers
            for (i, node) in outer.enumerated() {
                try scene.network.cut(outer[(i + 1)...].map { (node, $0) })
            }
            return []
        }

        @Test("Five nodes need only one that reaches all others")
        func star() throws { try run([Self.hub], nodes: 5) }

        private func run(_ scenarios: [NetworkScenario], nodes: Int) throws {
            let network = try TestNetwork(nodes: nodes)
            network.delaysItself = Tier.isLong
            try ClusterHarness.run(nodes: nodes, in: network) { cluster in
                for scenario in scenarios where Tier.isLong || !scenario.isVariant {
                    do {
                        let result = try scenario.run(Self.streams, on: cluster, in: network)
                        print("  \(scenario.name): \(result)")
                        #expect(result.violations.isEmpty && result.unserved.isEmpty, "\(scenario.name): \(result)")
                        if Tier.isLong { #expect(scenario.isWithinBars(result), "\(scenario.name): \(result)") }
                    } catch is TestNetwork.NotPossible {
                        print("  \(scenario.name): this kernel cannot do that")
                    }
                }
                try cluster.waitUntilWhole()
                #expect(try PromiseChecker.violations(cluster.admissions()).isEmpty)
                #expect(cluster.fallen.isEmpty)
            }
        }
    }
}
