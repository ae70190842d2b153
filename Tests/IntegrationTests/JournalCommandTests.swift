import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// `millrace journal`, and the commands for plans that end into a new window.
    @Suite(.timeLimit(.minutes(5)))
    struct JournalCommandTests {
        private func withShop(_ body: (CommandDesk) throws -> Void) throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                try cluster.apply(
                    """
                    {"rules":[{"name":"api","quota":"2000/720h","journal":"720h","notifyAtCredits":[5],"keepWindows":5,
                      "plans":{"free":{},"trial":{"quota":"50/720h"}}}]}
                    """)
                try body(CommandDesk(cluster: cluster))
            }
        }

        private func lines(_ command: String, at shop: CommandDesk) throws -> [JournalList.Line] {
            try shop.run(command + " --json").split(separator: "\n").map {
                try JSONDecoder().decode(JournalList.Line.self, from: Data($0.utf8))
            }
        }

        @Test func linesGoOnlyWhenAskedAndWritten() throws {
            try withShop { shop in
                try shop.spend(3, of: "ann")
                let keys: String = (0..<1_200).map { "k\($0),7\n" }.joined()
                try shop.run("key load api " + shop.cluster.folder.write("keys.csv", "key,used\n" + keys))
                let all: [JournalList.Line] = try lines("journal", at: shop)
                try #require(all.map(\.kind) == ["break", "call"] + Array(repeating: "set", count: 1_200))
                #expect(try lines("journal --after " + all[1_199].cursor, at: shop) == Array(all[1_200...]))
                let table: [Substring] = try shop.run("journal").split(separator: "\n")
                #expect(table.count == 1_203 && table[0].hasPrefix("cursor,") && table[2].contains(",3,3,0,0,,,,0,0,"))

                let log: String = shop.cluster.folder.file("errors")
                let failing = try ChildProcess(
                    Binary.path(), ["journal", "--json", "--acknowledge"] + shop.nodes, output: "/dev/full", errors: log
                )
                #expect(failing.wait(upTo: 60) == .exited(1), "\(Binary.text(of: log))")
                try shop.run("journal --after now --acknowledge", code: 64)
                #expect(try lines("journal --acknowledge", at: shop) == all)
                #expect(try lines("journal", at: shop).isEmpty)
                #expect(try shop.run("journal --after " + all[0].cursor, code: 1).contains("dropped"))

                let output: String = shop.cluster.folder.file("followed")
                let following = try ChildProcess(
                    Binary.path(), ["journal", "--follow", "--acknowledge"] + shop.nodes, output: output, errors: log)
                defer { following.destroy() }
                try shop.run("key grant api ann 9 --lasting --id pay-7")
                try shop.spend(2_003, of: "ann")
                #expect(eventually(within: 60) { Binary.text(of: output).contains(",2003,2006,-6,3,") })
                #expect(Binary.text(of: output).contains(",credits,api,ann,pay-7,"))
                #expect(try eventually(within: 60) { try lines("journal", at: shop).isEmpty })
                #expect(try shop.run("notices").contains("'ann' in api: at most 5 credits left"))
            }
        }

        /// At any time, the date of 13.5 hours ahead has begun in the first zone, and not in the second.
        @Test func aDateThatHasBegunOnlyInSomeZonesEndsOnlyThosePlans() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                try cluster.apply(#"{"rules":[{"name":"api","quota":"9/month","plans":{"free":{},"trial":{}}}]}"#)
                let shop = CommandDesk(cluster: cluster)
                let date = Date(timeIntervalSinceNow: 13.5 * 3_600).ISO8601Format().prefix(10)
                let file: String = try cluster.folder.write(
                    "ends.csv",
                    """
                    key,plan,timeZone,ends_at,then
                    007,trial,Pacific/Kiritimati,\(date),free
                    west,trial,Etc/GMT+12,\(date),free
                    later,trial,,2035-01-01,free
                    """)
                let output: String = try shop.run("key load api \(file) --until-column ends_at --new-window")
                #expect(output.contains("ends.csv:2: this plan has ended"), "\(output)")
                #expect(try ["007", "west", "later"].map { try shop.status($0).plan } == ["free", "trial", "trial"])

                try shop.spend(1, of: "007")
                #expect(try shop.run("usage api --key 007").contains("\n007,free,"))
                #expect(try shop.run("usage api --key 007 --bom").contains("\n'007,free,"))
            }
        }

        @Test func aTableAndAnOptionPlanEndsIntoNewWindows() throws {
            try withShop { shop in
                func load(_ rows: String, code: Int32 = 0) throws -> String {
                    let file: String = try shop.cluster.folder.write(
                        "ends.csv", "key,plan,until,then,thenNewWindow\n" + rows)
                    return try shop.run("key load api " + file, code: code)
                }
                let ann = "ann,trial,2035-02-01 09:30:00+01,free,t\n"
                #expect(try load(ann + "bob,trial,2020-01-01,free,f").contains("ends.csv:3: this plan has ended"))
                #expect(try shop.status("ann").plan == "trial" && shop.status("bob").plan == "free")
                for _ in 0..<2 { #expect(try load(ann + "bob,free,,,") == "api: stored plan, until for 2 keys\n") }
                let status: KeyStatus = try shop.status("ann")
                #expect(status.until == "2035-02-01T08:30:00Z" && status.then == "free" && status.thenNewWindow == true)
                #expect(try load("ann,trial,,,").contains("--until 2035-02-01T08:30:00Z --then free\n"))

                try shop.spend(20, of: "ann")
                try shop.run("key set api ann --then-new-window", code: 64)
                try shop.run("key set api ann --until 1s --then free")
                #expect(try eventually(within: 60, every: 0.1) { try shop.status("ann").plan == "free" })
                try shop.spend(3, of: "ann")
                #expect(try shop.rows("ann") == ["trial 20", "free 3"] && shop.status("ann").limits.last?.used == 3)

                try shop.run("key set api ann --until 1s --then trial --then-same-window")
                #expect(try eventually(within: 60, every: 0.1) { try shop.status("ann").plan == "trial" })
                #expect(try shop.status("ann").limits.last?.used == 3)
            }
        }
    }
}
