import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Data folders and backups that real nodes of earlier versions have written. `Tests/Fixtures/README.md` says what
    /// they hold.
    @Suite(.timeLimit(.minutes(5)))
    struct OldFolderTests {
        @Test(
            "A cluster starts on a release's folders at other addresses, with all rules and all usage",
            arguments: Tier.sample(
                [
                    "d699631-killed", "d699631-snapshot-killed", "46e70e1-stopped", "46e70e1-snapshot-killed",
                    "0cf80fe-stopped", "0cf80fe-snapshot-killed", "3c58bd2-stopped", "3c58bd2-snapshot-killed",
                    "bdaaa6d9-stopped", "bdaaa6d9-snapshot-killed", "5355d903-stopped", "5355d903-snapshot-killed",
                    "9ccee4b0-stopped", "9ccee4b0-snapshot-killed", "d699631-stopped", "d699631-snapshot-stopped",
                    "46e70e1-snapshot-stopped",
                    "0cf80fe-snapshot-stopped", "3c58bd2-snapshot-stopped", "bdaaa6d9-snapshot-stopped",
                    "5355d903-snapshot-stopped", "9ccee4b0-snapshot-stopped",
                ], first: 14))
        func folders(archive: String) throws {
            // Otherwise the buckets would refill for the age of the archive.
            let arguments: [String] = hasAccounts(archive) ? ["--outage-refill", "never"] : []
            try ClusterHarness.run(nodes: 3, with: arguments, prepare: { unpack(archive, for: $0) }) { cluster in
                // Node 3 has missed entries in some archives, and the snapshot in others.
                let late = cluster.nodes[2]
                if archive.hasSuffix("snapshot-killed") {
                    let hasSnapshot = eventually(within: 30) { late.logText.contains("adopted the leader's snapshot") }
                    #expect(hasSnapshot, "\(late.logTail)")
                }
                expectNewFormat(in: cluster)
                for node in cluster.nodes { try expectRules(of: archive, at: node) }
                try expectUsage(at: late)
                if hasAccounts(archive) { try expectAccounts(at: late) }
                if hasBills(archive) { try OldBills(node: late).expectAll(hasTurn: archive != "3c58bd2-stopped") }
            }
        }

        @Test(
            "A release's backup begins a new cluster with all rules and all usage",
            arguments: ["46e70e1", "0cf80fe", "3c58bd2", "bdaaa6d9", "5355d903", "9ccee4b0"])
        func backup(release: String) throws {
            try ClusterHarness.run(nodes: 1, prepare: { restore(release, for: $0) }) { cluster in
                try closeRestore(at: cluster.nodes[0])
                try expectRules(of: release, at: cluster.nodes[0])
                try expectUsage(at: cluster.nodes[0])
                if hasAccounts(release) { try expectAccounts(at: cluster.nodes[0]) }
                if hasBills(release) { try OldBills(node: cluster.nodes[0]).expectAll(hasTurn: true) }
            }
        }

        @Test(
            "A release's past months, planned ends, notices, refunds, moved rules and reservations are all there",
            arguments: Tier.sample(["bdaaa6d9", "5355d903", "9ccee4b0"], first: 2),
            ["months-killed", "months-snapshot-stopped", "months"])
        func months(release: String, kind: String) throws {
            try open("\(release)-\(kind)", isBackup: kind == "months") { node, clock in
                try OldMonths(node: node, clock: clock, isRestored: kind == "months").expectAll(of: release)
            }
        }

        @Test("The same holds for folders that the last release has taken over from the one before")
        func upgradedMonths() throws {
            try open("9ccee4b0-months-upgraded", isBackup: false) { node, clock in
                try OldMonths(node: node, clock: clock, isRestored: false).expectAll(of: "5355d903")
            }
        }

        @Test(
            "A release's journal, undone call, open stream and notices of credits are all there",
            arguments: Tier.sample(["5355d903", "9ccee4b0"]), ["ledger-killed", "ledger-snapshot-stopped", "ledger"])
        func ledger(release: String, kind: String) throws {
            try open("\(release)-\(kind)", isBackup: kind == "ledger") { node, _ in
                try OldLedger(node: node).expectAll(of: release)
            }
        }

        @Test(
            "A release's rows by plan, overage, caps, secret keys and readers are all there",
            arguments: ["rows-killed", "rows-snapshot-stopped", "rows"])
        func rows(kind: String) throws {
            try open("9ccee4b0-\(kind)", isBackup: kind == "rows") { node, _ in
                try OldRows(node: node).expectAll(of: "9ccee4b0")
            }
        }

        @Test(
            "Two of three nodes switch a release's log, and one of them needs the other's snapshot for that",
            arguments: ["d699631-snapshot-killed", "bdaaa6d9-snapshot-killed"])
        func oneNodeIsDead(archive: String) throws {
            try ClusterHarness.run(
                nodes: 3, with: ["--outage-refill", "never"], prepare: { unpack(archive, for: $0) }, leavingDead: 2
            ) { cluster in
                try expectRules(of: archive, at: cluster.nodes[2])
                try expectUsage(at: cluster.nodes[2])
            }
        }

        @Test(
            "One folder of a release begins a new cluster",
            arguments: Tier.sample(
                ["d699631-snapshot-stopped", "0cf80fe-stopped", "d699631-killed", "46e70e1-snapshot-killed"], first: 2))
        func oneFolder(archive: String) throws {
            func recover(_ node: ClusterHarness.Node) {
                unpack(archive, for: node)
                let (file, folder) = (node.dataFolder + ".backup", node.dataFolder + ".new")
                let saved = try? Binary.run("backup", file, "--from-data", node.dataFolder)
                let restored = try? Binary.run(
                    "restore", file, "--node", "1", "--address", node.address, "--data", folder)
                #expect(saved?.code == 0 && restored?.code == 0, "\([saved, restored])")
                node.extraArguments = ["--data", folder]
            }
            try ClusterHarness.run(nodes: 1, prepare: recover) { cluster in
                try closeRestore(at: cluster.nodes[0])
                try expectRules(of: archive, at: cluster.nodes[0])
                try expectUsage(at: cluster.nodes[0])
                if hasAccounts(archive) { try expectAccounts(at: cluster.nodes[0]) }
            }
        }

        @Test("A cluster starts on folders with log format 4, keeps rules and quotas, and switches to the new format")
        func upgrade() throws {
            try ClusterHarness.run(nodes: 3, prepare: { unpack("folders", for: $0) }) { cluster in
                expectNewFormat(in: cluster)
                let client = try cluster.nodes[0].client()
                for rule in ["in-snapshot", "in-log"] {
                    #expect(try client.ask("MR.ACQUIRE", rule, "spent", "1").integers?.prefix(3) == [1, 5, 0])
                    #expect(try client.ask("MR.ACQUIRE", rule, "fresh", "1").integers?.prefix(2) == [0, 5])
                }
            }
        }

        // MARK: Data folders

        private func hasAccounts(_ name: String) -> Bool { !["d699631", "46e70e1"].contains(name.prefix(7)) }
        private func hasBills(_ name: String) -> Bool { hasAccounts(name) && !name.hasPrefix("0cf80fe") }

        /// Opens files that were written on 15 June 2027, ten minutes later.
        private func open(_ name: String, isBackup: Bool, _ body: (ClusterHarness.Node, FakeWallClock) throws -> Void)
            throws
        {
            let clock = try FakeWallClock()
            func prepare(_ node: ClusterHarness.Node) {
                node.environment = clock.environment
                if isBackup { restore(name, for: node) } else { unpack(name, for: node) }
            }
            try ClusterHarness.run(nodes: isBackup ? 1 : 3, with: ["--outage-refill", "never"], prepare: prepare) {
                if isBackup { try closeRestore(at: $0.nodes[0]) }
                try body($0.nodes[0], clock)
            }
        }

        /// The first node unpacks the folders of all.
        private func unpack(_ name: String, for node: ClusterHarness.Node) {
            guard node.id == 1 else { return }
            let archive = Repository.file("Tests/Fixtures/\(name).tar.gz").path
            let arguments = ["-xzf", archive, "-C", URL(filePath: node.dataFolder).deletingLastPathComponent().path]
            let result = try? Binary.run(program: "/bin/tar", arguments, within: 180)
            #expect(result?.code == 0)
        }

        private func closeRestore(at node: ClusterHarness.Node) throws {
            let answer: HTTPAnswer = try HTTPCall.send("POST /v1/restore/close", host: node.host, port: node.httpPort)
            #expect(answer.status == 200, "\(answer)")
        }

        private func restore(_ release: String, for node: ClusterHarness.Node) {
            let file = Repository.file("Tests/Fixtures/\(release).backup").path
            let result = try? Binary.run(
                "restore", file, "--node", "1", "--address", node.address, "--data", node.dataFolder,
                environment: node.environment)
            #expect(result?.code == 0)
        }

        // MARK: Expectations

        private func expectNewFormat(in cluster: ClusterHarness) {
            let isUpgraded = eventually(within: 30) {
                cluster.nodes.allSatisfy { $0.logFormat == ClusterHarness.newestFormat }
            }
            #expect(isUpgraded)
        }

        private func expectRules(of name: String, at node: ClusterHarness.Node) throws {
            let rates = ["again", "changed", "exact", "options", "override", "part", "plain", "reserve"]
            let accounts: [String] = hasAccounts(name) ? ["calendar", "login", "quota"] : []
            let kinds: [String] = (rates + accounts + (hasBills(name) ? ["queue", "shop", "sliding"] : [])).sorted()
            let expected: [String] = kinds.map { "early-\($0)" } + kinds.map { "late-\($0)" }
            let rules = try node.get("/v1/rules").json["rules"] as? [[String: Any]] ?? []
            let names: [String] = rules.compactMap { $0["name"] as? String }
            #expect(names == expected, "node \(node.id)")
        }

        private func expectAccounts(at node: ClusterHarness.Node) throws {
            let client = try node.client()
            for phase in ["early", "late"] {
                func state(_ rule: String, _ key: String) throws -> [String: Any] {
                    try node.get("/v1/rules/\(phase)-\(rule)/keys/\(key)").json
                }
                func quota(_ rule: String, _ key: String) throws -> [String: Any] {
                    (try state(rule, key)["limits"] as? [[String: Any]])?.last ?? [:]
                }
                let keys: [(key: String, used: Int, limit: Int)] = [
                    ("spent", 10, 10), ("part", 3, 10), ("granted", 10, 15), ("reset", 0, 10), ("pro", 40, 100),
                    ("paced", 5, 10),
                ]
                for (key, used, limit) in keys {
                    let found = try quota("quota", key)
                    #expect([found["used"] as? Int, found["limit"] as? Int] == [used, limit], "\(phase): \(key)")
                }
                for (key, plan) in [("pro", "pro"), ("paced", "paced"), ("203.0.113.9", "office")] {
                    #expect(try state("quota", key)["plan"] as? String == plan, "\(phase)")
                }
                // The plan's rate has two tokens left, and the quota five.
                #expect(try client.ask("MR.ACQUIRE", "\(phase)-quota", "paced", "3").integers?.first == 1)
                for rule in ["quota", "login", "plain"] {
                    #expect(try state(rule, "blocked")["blockedUntil"] is String, "\(phase)-\(rule)")
                    #expect(try client.ask("MR.ACQUIRE", "\(phase)-\(rule)", "blocked").integers?.first == 1)
                }

                #expect(try client.ask("MR.ACQUIRE", "\(phase)-calendar", "part").integers?.first == 0)
                let month = try quota("calendar", "part")
                let end = try #require(month["resetsAt"] as? String)
                #expect(end.hasSuffix("-14T15:00:00Z"))
                #expect(month["used"] as? Int == (end.hasPrefix("2027-01") ? 4 : 1))

                let counter = try client.ask("INCREX", "\(phase)-counter", "UBOUND", "5", "EX", "60", "ENX")
                #expect(counter.integers == [4, 1], "\(phase)")
            }
        }

        private func expectUsage(at node: ClusterHarness.Node) throws {
            let client = try node.client()
            /// Whether the request is refused, the burst, and the tokens that remain.
            func ask(_ words: String...) throws -> [Int64] { Array((try client.ask(words).integers ?? []).prefix(3)) }

            let bursts: [(kind: String, burst: Int64)] = [
                ("plain", 5), ("changed", 5), ("again", 5), ("exact", 5), ("override", 9), ("reserve", 10),
            ]
            for phase in ["early", "late"] {
                for (kind, burst) in bursts {
                    let reply = try ask("MR.ACQUIRE", "\(phase)-\(kind)", "spent", "1", "CRITICAL")
                    #expect(reply == [1, burst, 0], "\(phase)-\(kind)")
                }
                let throttled = try ask("CL.THROTTLE", phase, "4", "1", "3600", "1")
                #expect(throttled == [1, 5, 0], "\(phase)")

                // The key has used 30 of 100 tokens, and takes one more. A crash costs it some of the rest.
                let part = try ask("MR.ACQUIRE", "\(phase)-part", "spent", "1")
                let remaining: Int64 = part.last ?? 0
                #expect(part.first == 0 && remaining >= 40 && remaining <= 69, "\(phase)-part: \(part)")
                let fresh = try ask("MR.ACQUIRE", "\(phase)-plain", "fresh", "1")
                #expect(fresh.first == 0, "\(phase)-plain: \(fresh)")
            }
        }
    }
}
