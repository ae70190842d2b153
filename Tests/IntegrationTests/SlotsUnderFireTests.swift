import TestSupport
import Testing

extension SystemTests {
    /// More callers than slots, at nodes that are killed, frozen and cut off.
    @Suite(.timeLimit(.minutes(5)))
    struct SlotsUnderFireTests {
        @Test("Never more callers than slots, whatever happens to nodes and callers")
        func slots() throws {
            let network = try TestNetwork(nodes: 3)
            try ClusterHarness.run(nodes: 3, in: network) { cluster in
                let file = try cluster.folder.write(
                    "rules.yaml",
                    """
                    rules:
                      - name: few
                        concurrency: 4
                        lease: 1s
                      - name: many
                        concurrency: 1000
                        lease: 20s
                    """)
                let node = cluster.nodes[0]
                let applied = try Binary.run("rules", "apply", "-f", file, "--http", "\(node.host):\(node.httpPort)")
                try #require(applied.code == 0, "\(applied)")
                let few = SlotCallers(rule: "few", threads: 8, wanted: 1, at: cluster.nodes)
                let many = SlotCallers(rule: "many", threads: 8, wanted: 150, at: cluster.nodes)
                pause(seconds: 2)
                // A busy machine takes its time.
                #expect(eventually(within: 60) { many.heldCount >= 900 })

                let leader = try cluster.leader()
                let killedAt = MachineClock.now()
                cluster.kill(leader)
                // Nobody keeps a slot of this key, so it needs the new leader.
                let survivor = try #require(cluster.nodes.first { $0.id != leader.id }).client()
                let isGranted = eventually(within: 10) {
                    if case .array? = try? survivor.ask("MR.ENTER", "few", "fresh") { true } else { false }
                }
                #expect(isGranted)
                if Tier.isLong { #expect(MachineClock.now() - killedAt <= 1_200_000_000) }
                print("  a free slot \(milliseconds(MachineClock.now() - killedAt)) after the leader was killed")
                pause(seconds: 2.5)
                try cluster.start(leader)
                pause(seconds: 2)
                let frozen = try cluster.leader()
                cluster.freeze(frozen)
                pause(seconds: 2)
                cluster.thaw(frozen)
                pause(seconds: 1)
                try network.cut([(1, 2), (1, 3)])
                pause(seconds: 2)
                try network.heal()
                pause(seconds: 2)

                for (record, count) in [(few.stop(), 4), (many.stop(), 1000)] {
                    #expect(record.lost.isEmpty)
                    let most = Self.most(record.possessions)
                    #expect(most <= count, "\(most) callers had one of \(count) slots at the same time")
                    #expect(most >= count * 9 / 10, "there was too little demand to see anything")
                    #expect(Self.doubles(record.possessions) == 0, "two callers had the same slot")
                    print("  \(count) slots: \(record.grants.count) grants, at most \(most) callers at the same time")
                }
                #expect(cluster.fallen.isEmpty)
            }
        }

        @Test(
            "The slots of processes that are killed, frozen or cut off pass to others, and are never held twice",
            .long, arguments: [4, 1_000])
        func holders(slots: Int) throws {
            let network = try TestNetwork(nodes: 3)
            try ClusterHarness.run(nodes: 3, in: network) { cluster in
                let file = try cluster.folder.write(
                    "rules.yaml", "rules:\n  - name: render\n    concurrency: \(slots)\n    lease: 6s\n")
                let node = cluster.nodes[0]
                let applied = try Binary.run("rules", "apply", "-f", file, "--http", "\(node.host):\(node.httpPort)")
                try #require(applied.code == 0, "\(applied)")
                var holders: [SlotHolder] = []
                // Starts a process that wants all slots. It gets them after the fault, when their leases have expired.
                func takeOver(at nodes: [ClusterHarness.Node], after fault: () throws -> Void) throws {
                    let next = try SlotHolder(
                        rule: "render", callers: slots, at: nodes,
                        output: cluster.folder.file("holder-\(holders.count)"))
                    if let last = holders.last {
                        pause(seconds: 2)
                        #expect(last.cancelled == 0)
                    }
                    try fault()
                    let hasAll = eventually(within: 30, every: 0.2) { next.begun == slots }
                    try #require(hasAll, "holder \(holders.count) has \(next.begun) slots")
                    holders.append(next)
                }
                try takeOver(at: cluster.nodes) {}
                let leader = try cluster.leader()
                try takeOver(at: cluster.nodes) {
                    holders[0].kill()
                    cluster.kill(leader)
                }
                try cluster.start(leader)
                try takeOver(at: [node]) { holders[1].freeze() }
                holders[1].thaw()
                try takeOver(at: Array(cluster.nodes[1...])) { try network.cut([(1, 2), (1, 3)]) }
                try network.heal()

                let possessions = holders.flatMap(\.possessions)
                #expect(holders.map(\.cancelled) == [0, slots, slots, 0])
                #expect(Self.most(possessions) == slots)
                #expect(Self.doubles(possessions) == 0, "two callers had the same slot")
                #expect(cluster.fallen.isEmpty)
            }
        }

        /// The largest number of callers at any instant.
        private static func most(_ possessions: [SlotCallers.Possession]) -> Int {
            let changes = possessions.flatMap { [(at: $0.from, by: 1), (at: $0.to, by: -1)] }
            var (now, most) = (0, 0)
            for change in changes.sorted(by: { ($0.at, $0.by) < ($1.at, $1.by) }) {
                now += change.by
                most = max(most, now)
            }
            return most
        }

        /// How often a slot had its next caller while the one before could still work.
        private static func doubles(_ possessions: [SlotCallers.Possession]) -> Int {
            Dictionary(grouping: possessions, by: \.slot).values.reduce(0) { count, ofSlot in
                let ordered = ofSlot.sorted { $0.generation < $1.generation }
                return count + zip(ordered, ordered.dropFirst()).count { $0.to > $1.from }
            }
        }
    }
}
