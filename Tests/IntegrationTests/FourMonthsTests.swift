import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// A small business from January to April 2027, on real processes whose clocks jump from day to day.
    @Suite(.timeLimit(.minutes(10)))
    struct FourMonthsTests {
        private let days: [String] = [
            "01-04", "01-11", "01-17", "01-19", "01-31", "02-01", "02-10", "02-19", "02-20", "02-28", "03-02", "03-10",
            "03-19", "03-21", "03-31", "04-01", "04-09", "04-16", "04-22", "04-30",
        ]

        @Test("The invoices, the days, the notices and the archive equal the shop's own count")
        func fromTheTrialToTheLastInvoice() throws {
            let clock = try FakeWallClock()
            try clock.set(toNoonOf: days[0])
            try ClusterHarness.run(nodes: 3, prepare: { $0.environment = clock.environment }) { cluster in
                try cluster.apply(Shop.rules)
                let shop = Shop(ports: cluster.nodes.map(\.httpPort))
                let archive = try Archive(ports: cluster.nodes.map(\.httpPort))
                for day in days {
                    try go(to: day, shop, clock)
                    try changeTerms(on: day, shop)
                    try work(on: day, shop, cluster)
                    try shop.closeStreams(on: day)
                    if ["01-11", "02-10", "03-21"].contains(day) { try archive.restartCopier() }
                    if ["01-19", "02-28", "04-09"].contains(day) { try archive.restartDatabase() }
                    try shop.readNotices()
                    if day == "03-02" { try compareInvoices(of: shop, finalUntil: "02-01") }
                    if day == "03-19" { try erase("daniela", shop, cluster, archive) }
                    if day == "04-01" { try compareDays(of: shop, since: "01-01") }
                }
                // The last period has ended on 20 May, and is final half a period later at the latest.
                try go(to: "06-10", shop, clock)
                try compareInvoices(of: shop, finalUntil: "05-20")
                // Days are kept for three months. An export that reaches further back fails.
                try compareDays(of: shop, since: "03-15")
                try shop.send("GET /v1/rules/api/usage?since=2027-01-01&per=day", expecting: 410)
                try compareTheRest(of: shop)
                try expectNoTrace(of: "daniela", shop, cluster, archive)
                try compare(archive, with: shop)
            }
        }

        private func changeTerms(on day: String, _ shop: Shop) throws {
            func put(_ name: String, _ body: String) throws { try shop.send("PUT /v1/rules/api/keys/\(name)", body) }
            func grant(_ tokens: Int, to name: String) throws {
                try shop.send("POST /v1/rules/api/keys/\(name)/grant", #"{"tokens":\#(tokens),"lasting":true}"#)
                shop.customers[name]!.credits = max(0, shop.customers[name]!.credits + tokens)
            }
            func change(_ name: String, to plan: String) throws {
                try put(name, #"{"plan":"\#(plan)"}"#)
                shop.customers[name]!.change(to: plan, on: day)
            }
            func reset(_ name: String) throws {
                try shop.send("POST /v1/rules/api/keys/\(name)/reset", "{}")
                shop.customers[name]!.restart(on: day)
            }
            switch day {
            case "01-04":
                try shop.signUp("ann", plan: "trial", appetite: 20)
                // A duration would keep its remaining time when the cluster's clock is set.
                try put("ann", #"{"until":"2027-01-18","then":"free"}"#)
                shop.customers["ann"]!.next = ("free", "01-18")
                try shop.signUp("bob", plan: "pro", appetite: 75)
                for name in ["cy", "daniela", "eve", "fay", "ivy"] { try shop.signUp(name, plan: "free", appetite: 12) }
                try shop.signUp("gus", plan: "trial", appetite: 15)
                try shop.signUp("hal", plan: "metered", appetite: 55)
                try grant(100, to: "hal")
                try shop.signUp("kim", plan: "pro", appetite: 90)
            case "01-11":
                try grant(400, to: "eve")
                try change("ivy", to: "staff")
            // The stream holds the rest of her quota, so her calls spend credits until it ends.
            case "01-17": try shop.openStream(of: "eve", holding: 20, using: 3, on: day)
            case "01-19": try change("ivy", to: "free")
            case "02-01": shop.customers["fay"]!.isSilent = true
            case "02-10":
                try shop.openStream(of: "gus", holding: 60, using: 25, on: day)
                try put("gus", #"{"until":"1s","then":"pro"}"#)
                try #require(
                    try eventually(within: 60, every: 0.1) {
                        try shop.send("GET /v1/rules/api/keys/gus").json["plan"] as? String == "pro"
                    })
                shop.customers["gus"]!.restart(on: day, under: "pro")
                try shop.openStream(of: "ivy", holding: 30, using: 10, on: day)
                try reset("ivy")
            case "02-19":
                try shop.openStream(of: "hal", holding: 40, using: 15, on: day)
                try change("hal", to: "pro")
            case "02-20":
                try put("cy", #"{"plan":"pro","startDay":20,"newWindow":true}"#)
                shop.customers["cy"]!.restart(on: day, under: "pro", until: "03-20")
            case "03-02": try shop.outlastReservations(of: "bob", using: 33, on: day)
            case "03-10":
                try put("bob", #"{"until":"windowEnd","then":"free"}"#)
                shop.customers["bob"]!.next = ("free", "04-01")
                try grant(-60, to: "eve")
                try shop.openStream(of: "kim", holding: 300, using: 120, on: day)
                try change("kim", to: "free")
            case "03-19":
                try put("hal", #"{"cap":130}"#)
                shop.customers["hal"]!.cap = 130
                try change("hal", to: "metered")
            case "03-21": try reset("kim")
            default: break
            }
        }

        /// On some days, nodes are killed while the customers call.
        private func work(on day: String, _ shop: Shop, _ cluster: ClusterHarness) throws {
            if ["01-17", "02-20", "03-31"].contains(day) {
                cluster.endAll(with: SIGKILL)
                try cluster.startAll()
            }
            guard ["01-19", "02-10", "03-10", "04-16"].contains(day) else { return try shop.work(on: day) }
            let leader: ClusterHarness.Node = try cluster.leader()
            let process: ChildProcess = try #require(leader.process)
            DispatchQueue.global().asyncAfter(deadline: .now() + 0.03) { process.send(SIGKILL) }
            try shop.work(on: day)
            try #require(process.wait(upTo: 30) == .signalled(SIGKILL))
            try cluster.startAll()
        }

        private func go(to day: String, _ shop: Shop, _ clock: FakeWallClock) throws {
            try clock.set(toNoonOf: day)
            let hasArrived: Bool = try eventually(within: 60, every: 0.1) {
                let time: Int? = try shop.send("POST /v1/clock/sync").json["timeMs"] as? Int
                return abs(try #require(time) / 1_000 - clock.now) < 60
            }
            try #require(hasArrived, "the cluster's clock has not reached \(day)")
            for name in shop.customers.keys { shop.customers[name]!.wake(on: day) }
        }

        private func erase(_ name: String, _ shop: Shop, _ cluster: ClusterHarness, _ archive: Archive) throws {
            #expect(try traces(shop, cluster, archive).allSatisfy { $0.contains(name) })
            try shop.send("DELETE /v1/rules/api/keys/\(name)")
            shop.customers[name] = nil
            try expectNoTrace(of: name, shop, cluster, archive)
        }

        private func expectNoTrace(of name: String, _ shop: Shop, _ cluster: ClusterHarness, _ archive: Archive) throws
        {
            #expect(try traces(shop, cluster, archive).map { $0.contains(name) } == Array(repeating: false, count: 6))
        }

        /// The list of keys, the export, the history, the notices, a new backup and the archive.
        private func traces(_ shop: Shop, _ cluster: ClusterHarness, _ archive: Archive) throws -> [String] {
            let copy: Binary.Result = try archive.run("copy", "--once", "--acknowledge-after", "0")
            try #require(copy.code == 0, "\(copy)")
            let file: String = cluster.folder.file("backup-\(UUID())")
            let backup: Binary.Result = try Binary.run(
                "backup", file, "--http", "127.0.0.1:\(cluster.nodes[0].httpPort)")
            try #require(backup.code == 0, "\(backup)")
            let paths: [String] = [
                "rules/api/keys", "rules/api/usage?since=2027-01-01&per=month", "keys/history?top=1000", "notices",
            ]
            return try paths.map { try shop.send("GET /v1/" + $0).body }
                + [String(decoding: Data(contentsOf: URL(fileURLWithPath: file)), as: UTF8.self)]
                + [archive.sql("TABLE millrace_journal").joined()]
        }

        private func compareInvoices(of shop: Shop, finalUntil last: String) throws {
            let rows: [String: [UsageRow]] = try export(per: "month", shop)
            #expect(Set(rows.keys) == Set(shop.customers.keys))
            for (name, rows) in rows {
                let invoices: [ShopCustomer.Invoice] = rows.map {
                    .init(
                        end: Shop.day(of: $0.end), plan: $0.plan ?? "none", used: Int($0.used),
                        fromCredits: Int($0.fromCredits), overage: Int($0.overage))
                }
                #expect(invoices == shop.customers[name]?.invoices, "\(name)")
                for (row, next) in zip(rows, rows.dropFirst()) {
                    #expect(row.end < next.end && (row.start == next.start || row.end <= next.start), "\(rows)")
                }
                #expect(rows.allSatisfy { $0.final || Shop.day(of: $0.end) > last }, "\(rows)")
            }
        }

        private func compareDays(of shop: Shop, since first: String) throws {
            let days: [String: [UsageRow]] = try export(per: "day", since: first, shop)
            for (name, customer) in shop.customers {
                let used: [(String, Int)] = (days[name] ?? []).map { (Shop.day(of: $0.start), Int($0.used)) }
                let expected: [String: Int] = customer.usedByDay.filter { $0.value > 0 && $0.key >= first }
                #expect(Dictionary(used, uniquingKeysWith: +).filter { $0.value > 0 } == expected, "\(name)")
            }
        }

        private func compareTheRest(of shop: Shop) throws {
            try shop.readNotices()
            for (name, customer) in shop.customers {
                #expect(shop.mails[name] ?? [] == customer.mails, "\(name)")
                #expect(
                    try shop.send("GET /v1/rules/api/keys/\(name)").json["credits"] as? Int ?? 0 == customer.credits)
            }
            let calls = try shop.send("GET /v1/rules/calls/keys/all").json["limits"] as? [[String: Any]]
            #expect(calls?.first?["used"] as? Int == shop.served)

            // The story has taken the turns that it is about.
            func plans(_ name: String) -> String { shop.customers[name]!.invoices.map(\.plan).joined(separator: " ") }
            #expect(plans("ann") == "trial free free free free" && plans("gus") == "trial trial pro pro pro")
            #expect(plans("bob") == "pro pro pro free" && plans("fay") == "free")
            #expect(plans("cy") == "free free pro pro pro" && plans("ivy") == "staff free free free free free")
            #expect(plans("kim") == "pro pro pro free free")
            #expect(plans("hal") == "metered metered pro pro metered metered")
            let metered: [ShopCustomer.Invoice] = shop.customers["hal"]!.invoices.filter { $0.plan == "metered" }
            #expect(metered.allSatisfy { $0.overage > 0 } && metered[0].fromCredits == 100)
            #expect(shop.customers["eve"]!.invoices.contains { $0.fromCredits > 0 })
            #expect(shop.refused > 20 && shop.refunds > 20 && shop.mails.values.joined().count > 20)
        }

        private func compare(_ archive: Archive, with shop: Shop) throws {
            let kinds: String = "kind IN ('call', 'reserve')"
            let ids: [String] = try archive.sql(
                "SELECT id FROM millrace_journal WHERE rule = 'calls' AND \(kinds) ORDER BY position")
            #expect(ids == shop.calls.map(\.id))
            let items: [String] = try archive.sql(
                """
                SELECT id, key, sum(tokens), labels->>'cost' FROM millrace_journal
                WHERE rule = 'api' AND labels->>'cost' IS NOT NULL AND NOT erased
                GROUP BY id, key, labels ORDER BY min(position)
                """)
            let kept = shop.calls.filter { shop.customers[$0.name] != nil }
            #expect(items == kept.map { "\($0.id)|\($0.name)|\($0.cost)|\($0.cost)" })

            // A note would mean that a sum adds up only because a break excuses it.
            let whole: Binary.Result = try archive.run("verify")
            #expect(whole.code == 0 && !whole.output.contains("note:"), "\(whole)")
            let id: String = try #require(kept.last { $0.name == "bob" }).id
            try archive.sql("UPDATE millrace_journal SET tokens = tokens + 1 WHERE rule = 'api' AND id = '\(id)'")
            let changed: Binary.Result = try archive.run("verify")
            #expect(changed.code == 1 && changed.output.contains("key 'bob', window 2027-04-01"), "\(changed)")
        }

        /// The rows by key.
        private func export(per: String, since day: String = "01-01", _ shop: Shop) throws -> [String: [UsageRow]] {
            let answer: HTTPAnswer = try shop.send("GET /v1/rules/api/usage?since=2027-\(day)&per=\(per)")
            let page: KeyList = try JSONDecoder().decode(KeyList.self, from: Data(answer.body.utf8))
            #expect(page.next == nil && answer.json["missingUntil"] == nil, "\(answer.json["missingUntil"] ?? "more")")
            return Dictionary(grouping: page.usage ?? [], by: \.key)
        }
    }
}

extension FakeWallClock {
    fileprivate func set(toNoonOf day: String) throws {
        let noon: Date = try Date("2027-\(day)T12:00:00Z", strategy: .iso8601)
        try set(error: error + Int(noon.timeIntervalSince1970) - now)
    }
}
