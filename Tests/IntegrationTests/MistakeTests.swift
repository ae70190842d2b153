import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// An operator's mistakes: the commands name what is at stake, and their advice works.
    @Suite(.timeLimit(.minutes(5)))
    struct MistakeTests {
        /// The windows last a duration, so that no test meets the end of a month.
        private static let api: String = "{name: api, quota: 10/720h, plans: {free: {}, pro: {quota: 100/720h}}}"

        private func withDesk(_ body: (CommandDesk) throws -> Void) throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let desk = CommandDesk(cluster: cluster)
                try apply(Self.api, at: desk)
                try body(desk)
            }
        }

        @discardableResult
        private func apply(_ rules: String, _ options: String = "", code: Int32 = 0, at desk: CommandDesk) throws
            -> String
        {
            let file: String = try desk.cluster.folder.write("rules.yaml", "rules: [\(rules)]")
            return try desk.run("rules apply \(file) \(options)", code: code)
        }

        @Test(arguments: [0, 40])
        func aLoadNamesTheEndsThatItCancels(otherRows: Int) throws {
            try withDesk { desk in
                let rows: String = (0..<otherRows).map { "key\($0),pro\n" }.joined()
                let file: String = try desk.cluster.folder.write("keys.csv", "key,plan\nbob,pro\nann,pro\n" + rows)
                #expect(try !desk.run("key load api \(file)").contains("warning"))
                for key in ["ann", "unlisted"] { try desk.run("key plan api \(key) pro --until 14d --then free") }
                let until: String = try #require(try desk.status("ann").until)
                let line: String = "keys.csv:3: 'ann' has a planned end: --until \(until) --then free\n"
                let preview: String = try desk.run("key load api \(file) --dry-run")
                #expect(preview.contains(line) && preview.contains("would cancel 1 end:"), "\(preview)")
                #expect(try desk.run("key load api \(file)").contains(line) && desk.status("ann").until == nil)

                try desk.run("key set api ann --until \(until) --then free")
                #expect(try desk.run("key plan api ann pro").contains("--until \(until) --then free sets it again"))
                #expect(try !desk.run("key plan api unlisted pro --until none").contains("warning"))
            }
        }

        @Test func aLoadSaysThatAnExportHasNoPlannedEnds() throws {
            try withDesk { desk in
                try desk.run("key plan api ann pro --until 14d --then free")
                try desk.spend(4, of: "ann")
                let file: String = try desk.cluster.folder.write("export.csv", desk.run("usage api"))
                try apply(Self.api.replacing("api", with: "other"), at: desk)
                #expect(try desk.run("key load other \(file)").contains("an export has no planned ends"))
            }
        }

        @Test func aRestartDoesNotDateOldChangesOfRulesToItself() throws {
            try withDesk { desk in
                let node: ClusterHarness.Node = desk.cluster.nodes[0]
                #expect(desk.cluster.terminate(node) == .exited(0))
                try desk.cluster.start(node)
                try desk.cluster.waitUntilWhole()
                try apply("{name: new, rate: 1/s}", at: desk)
                try Browser.open("http://127.0.0.1:\(node.httpPort)/") { browser in
                    func events() throws -> String {
                        try browser.run("return traffic?.timeline.map(entry => entry.text).join()") as? String ?? ""
                    }
                    try #require(try eventually(within: 30) { try events().contains("2 rules are in force") })
                    #expect(try !events().contains("1 rule is in force"))
                }
            }
        }

        @Test func aKeysOwnQuotaDoesNotEndSilently() throws {
            try withDesk { desk in
                try desk.run("key set api ann --quota 5000/720h")
                #expect(try desk.run("key plan api ann free").contains("keeps its own quota of 5000/30d"))
                let renaming: String = try desk.cluster.folder.write("plans.csv", "key,plan\nbob,pro\nann,pro\n")
                let refusal: String = try desk.run("key load api " + renaming, code: 1)
                #expect(refusal.contains(":3: 'ann' would lose its own quota of 5000/30d"), "\(refusal)")
                #expect(try desk.status("bob").isBlank && desk.status("ann").plan == "free")
                #expect(try desk.run("key plan api ann pro").contains("--quota 5000/30d sets it again"))
                #expect(try desk.status("ann").quota == nil)
                #expect(try desk.run("key set api bob --credits 5 --until 2d").contains("keeps its credits"))
                #expect(try !desk.run("key set api cy --until 2d").contains("warning"))
            }
        }

        @Test func aPlanThatOnlyFollowsIsMissed() throws {
            try withDesk { desk in
                try desk.run("key plan api ann pro --until 14d --then free")
                let without: String = "{name: api, quota: 10/720h, plans: {pro: {quota: 100/720h}}}"
                for (options, code): (String, Int32) in [("--dry-run", 1), ("--dry-run --force", 0), ("", 1)] {
                    let text: String = try apply(without, options, code: code, at: desk)
                    #expect(text.contains("api: the plan 'free' follows the planned end of 1 key ('ann')\n"), "\(text)")
                }
                #expect(try desk.run("rules get api").contains("free"))
                try desk.run("key set api ann --until none")
                #expect(try !apply(without, at: desk).contains("warning"))
            }
        }

        @Test func aRuleWithCustomersIsDeletedOnlyByForceAndComesBack() throws {
            try withDesk { desk in
                try desk.run("key grant api ann 30 --lasting")
                for key in ["ann", "bob"] { try desk.spend(4, of: key) }
                try apply("{name: trial, tries: api, rate: 1/s}, {name: unused, quota: 1/day}", at: desk)
                #expect(try desk.run("rules delete api", code: 1).contains("delete 'trial' first"))
                #expect(try desk.run("rules delete unused") == "rule unused deleted\n")
                try desk.run("rules delete trial")
                for change in ["rules delete api", "rules rollback 1"] {
                    let refusal: String = try desk.run(change, code: 1)
                    #expect(refusal.contains("of 2 keys would leave the export") && refusal.contains("--force"))
                    #expect(refusal.contains("the credits of 1 key would be lost ('ann')"), "\(refusal)")
                }
                try desk.run("rules delete api --force")
                try apply(Self.api, at: desk)
                #expect(try desk.status("ann").credits == 30 && desk.rows("bob") == [" 4"])
            }
        }

        @Test func windowsThatEndInOneSecondHaveEndsOfTheirOwn() throws {
            try withDesk { desk in
                let port: Int = desk.cluster.nodes[0].httpPort
                for used in 1...5 {
                    let body: String =
                        #"{"newWindow":true,"plan":"\#(used % 2 == 0 ? "pro" : "free")","used":\#(used)}"#
                    try #require(try HTTPCall.send("PUT /v1/rules/api/keys/ann", port: port, body: body).status == 200)
                }
                func rows(_ options: String) throws -> [UsageRow] {
                    try desk.read("usage api --since 2020-01-01" + options, as: CommandDesk.Listed.self).usage ?? []
                }
                let all: [UsageRow] = try rows("")
                #expect(all.map(\.used) == [1, 2, 3, 4, 5] && Set(all.map(\.end)).count == 5, "\(all)")
                #expect(all.dropFirst().map(\.start) == all.dropLast().map(\.end), "\(all)")
                #expect(try rows(" --plan pro") == all.filter { $0.plan == "pro" })
            }
        }

        @Test func aRestoreNamesTheBackupsTimeAndTheNextStep() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let (desk, file): (CommandDesk, String) = (CommandDesk(cluster: cluster), cluster.folder.file("backup"))
                let first: ClusterHarness.Node = cluster.nodes[0]
                try apply(Self.api, at: desk)
                try desk.spend(4, of: "ann")
                let before: Date = Date() - 1
                try desk.run("backup \(file)")
                try desk.spend(3, of: "ann")
                cluster.endAll(with: SIGKILL)
                for node in cluster.nodes { try FileManager.default.removeItem(atPath: node.dataFolder) }
                let restored: Binary.Result = try Binary.run(
                    "restore", file, "--node", "1", "--address", first.address, "--data", first.dataFolder)
                let time: Substring = try #require(restored.errors.firstMatch(of: /made at (\S+Z)/)).1
                #expect(try (before...Date() + 1).contains(Date(String(time), strategy: .iso8601)))

                for node in cluster.nodes { try cluster.start(node) }
                for node in cluster.nodes.dropFirst() {
                    var health: String = ""
                    _ = try eventually(within: 30, every: 0.3) {
                        health = try Binary.run("status", "--http", "127.0.0.1:\(node.httpPort)").output
                        return health.contains("restore:") && !health.contains("--from-data")
                    }
                    let words: String = health.split(whereSeparator: \.isWhitespace).joined(separator: " ")
                    #expect(
                        words.contains("'millrace member add' at node 1") && !words.contains("--from-data"), "\(words)")
                }
                for node in cluster.nodes.dropFirst() {
                    let added: Binary.Result = try Binary.run(
                        "member", "add", "\(node.id)", node.address, "--http", "127.0.0.1:\(first.httpPort)", within: 60
                    )
                    try #require(added.code == 0, "\(added)")
                }
                for options in ["", "--key ann", "--since 2020-01-01"] {
                    #expect(try desk.run("usage api " + options, code: 1).contains("'millrace close-restore'"))
                    let partial: String = try desk.run("usage api --partial " + options)
                    #expect(partial.contains("restored from a backup of \(time)"))
                }
                let listed = try desk.read("usage api --partial", as: CommandDesk.Listed.self)
                #expect(listed.restored?.backupAt == String(time))
                #expect(try !desk.run("key list api").contains("warning"))
                try desk.run("close-restore nothing", code: 1)
                try desk.run("close-restore api")
                #expect(try desk.rows("ann") == [" 4"])
            }
        }

        @Test func applyingRulesRenewsTheZonesOfKeys() throws {
            let table = try TemporaryFolder()
            try FileManager.default.createDirectory(atPath: table.file("Asia"), withIntermediateDirectories: true)
            /// Makes a table in which Tokyo is always so many hours ahead of UTC.
            func install(version: String, hours: UInt8) throws {
                let seconds: Int = 3_600 * Int(hours)
                let counts: [UInt8] = [UInt8](repeating: 0, count: 34) + [1, 0, 0, 0, 4]
                let type: [UInt8] = [0, 0, UInt8(seconds >> 8), UInt8(seconds & 255), 0, 0]
                let block: [UInt8] = Array("TZif2".utf8) + counts + type + Array("JST\0".utf8)
                try Data(block + block + "\nJST-\(hours)\n".utf8).write(to: URL(filePath: table.file("Asia/Tokyo")))
                _ = try table.write("+VERSION", version)
            }
            try install(version: "9998a", hours: 1)
            try ClusterHarness.run(nodes: 1, prepare: { $0.environment["TZDIR"] = table.path }) { cluster in
                let (desk, rule): (CommandDesk, String) = (CommandDesk(cluster: cluster), "{name: api, quota: 10/day}")
                func midnight(of key: String) throws -> Substring? {
                    try desk.spend(1, of: key)
                    return try desk.status(key).limits[0].resetsAt?.suffix(9)
                }
                try apply(rule, at: desk)
                for key in ["ann", "bob"] { try desk.run("key set api \(key) --time-zone Asia/Tokyo") }
                try install(version: "9999a", hours: 3)
                #expect(try midnight(of: "ann") == "23:00:00Z")
                try apply(rule, at: desk)
                #expect(try midnight(of: "bob") == "21:00:00Z")
            }
        }

        @Test func anErasedNameLeavesTrialsAndEarlierRules() throws {
            try withDesk { desk in
                var backups: Int = 0
                func traces() throws -> [String] {
                    backups += 1
                    let file: String = desk.cluster.folder.file("backup-\(backups)")
                    try desk.run("backup \(file)")
                    let texts: [String: String] = [
                        "backup": String(decoding: try Data(contentsOf: URL(filePath: file)), as: UTF8.self),
                        "busy keys": try desk.cluster.nodes[0].get("/v1/keys?rule=second").body,
                        "history": try desk.run("rules history"), "trial": try desk.run("usage second"),
                    ]
                    return texts.filter { $0.value.contains("erika") }.keys.sorted()
                }
                for trial in ["first", "second"] {
                    try apply("{name: \(trial), tries: api, rate: 1/h, quota: 5/720h}", at: desk)
                    try desk.spend(1, of: "erika")
                    try #require(try eventually(within: 30) { try desk.run("key list \(trial)").contains("erika") })
                    if trial == "first" { try desk.run("rules delete first") }
                }
                try apply("{name: api, rate: 9/s, quota: 10/720h, overrides: {erika: {rate: 99/s}}}", at: desk)
                #expect(try traces() == ["backup", "busy keys", "history", "trial"])
                #expect(try desk.run("key delete api erika").contains("the rule 'api' still names the key"))
                #expect(try traces() == ["backup", "history"])
                try apply(Self.api, at: desk)
                #expect(try !desk.run("key delete api erika").contains("still names"))
                #expect(try traces() == [])
            }
        }

        @Test func aKeyOfADeletedRuleCanBeErased() throws {
            try withDesk { desk in
                try apply("{name: api, rate: 9/s, quota: 10/720h, notifyAt: 80%}", at: desk)
                try desk.run("key grant api erika 30 --lasting")
                for key in ["erika", "bob"] { try desk.spend(9, of: key) }
                try desk.run("rules delete api --force")
                #expect(try desk.run("key delete api erika") == "'erika' in api: erased\n")
                #expect(try desk.run("key delete apo erika", code: 1).contains("apo"))
                let file: String = desk.cluster.folder.file("backup")
                try desk.run("backup \(file)")
                let texts: [String] = [
                    String(decoding: try Data(contentsOf: URL(filePath: file)), as: UTF8.self),
                    try desk.run("notices"), try desk.run("key history"),
                    try desk.cluster.nodes[0].get("/v1/keys").body,
                ]
                #expect(texts.map { $0.contains("erika") } == [false, false, false, false] && texts[0].contains("bob"))
                try apply(Self.api, at: desk)
                #expect(try desk.status("erika").isBlank && desk.rows("bob") == [" 9"])
            }
        }
    }
}
