import Foundation
import TestSupport
import Testing

private let pictureFolder: String? = ProcessInfo.processInfo.environment["MILLRACE_PICTURES"]

extension SystemTests {
    /// `MILLRACE_PICTURES=docs/images` makes the pictures of the documentation again. `pngquant` makes them small.
    /// They show errors and delays, so use a quiet machine.
    @Suite(.timeLimit(.minutes(10)), .enabled(if: pictureFolder != nil))
    struct PagePictureTests {
        private static let api: String = """
            {"name":"api","rate":"10/s","burst":40,"quota":"1000/month","keepWindows":12,"usageBy":"day",
             "plans":{"starter":{"quota":"50000/month"},"pro":{"rate":"50/s","burst":100,"quota":"100000/month"}}}
            """

        private func save(_ name: String, of browser: Browser, width: Int, height: Int?) throws {
            for isDark in [false, true] {
                let file = URL(filePath: "\(try #require(pictureFolder))/\(name)-\(isDark ? "dark" : "light").png")
                try browser.picture(width: width, height: height, isDark: isDark).write(to: file)
            }
        }

        @Test("A busy cluster that loses a node, and then its majority")
        func cluster() throws {
            let rules: String = """
                {"rules":[\(Self.api),{"name":"login","rate":"5/1m"},{"name":"search","rate":"500/s"},
                          {"name":"search-next","rate":"40/s","burst":80,"tries":"search"}]}
                """
            // Requests a second at each node.
            let load: [(rule: String, key: String, perSecond: Double)] = [
                ("api", "acme", 12), ("api", "globex", 5), ("api", "initech", 1), ("login", "203.0.113.7", 1),
                ("search", "acme", 30), ("search", "hooli", 12),
            ]
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(rules)
                let port: Int = cluster.nodes[0].httpPort
                let plans: String = #"{"keys":{"acme":{"plan":"pro"},"globex":{"plan":"starter"}}}"#
                #expect(try HTTPCall.send("PUT /v1/rules/api/keys", port: port, body: plans).status == 200)
                let streams: [Stream] = load.map {
                    Stream(name: $0.key, tokens: 1, period: 1, burst: 1, perSecond: $0.perSecond, rule: $0.rule)
                }
                let generator = LoadGenerator(streams, at: cluster.nodes)
                defer { _ = generator.stop() }
                try Browser.open("http://127.0.0.1:\(port)/") { browser in
                    pause(seconds: 45)
                    try browser.click("#spans button")
                    try browser.click("#sort-keys")
                    for (name, width, height, victim) in [("desktop", 1280, nil, 2), ("phone", 390, 844, 1)] {
                        cluster.kill(cluster.nodes[victim])
                        pause(seconds: 20)
                        _ = try browser.run("scrollTo(0, 0)")
                        try save("page-\(name)", of: browser, width: width, height: height)
                    }
                }
            }
        }

        @Test("A customer who has grown for half a year")
        func customer() throws {
            // A rate does not refill while days are skipped, so the rates come later.
            let quotas: String = Self.api.replacing(#/"rate":"\w+/s","burst":\d+,/#, with: "")
            let rules: String = """
                {"rules":[\(quotas),{"name":"exports","quota":"20/day"},{"name":"llm","quota":"0/month"}]}
                """
            let key: String = "/v1/rules/api/keys/acme"
            try SupportDesk.run(rules: rules) { desk in
                try desk.send("PUT \(key)", #"{"plan":"starter"}"#)
                for day in 0..<163 {
                    if day == 80 { try desk.send("PUT \(key)", #"{"plan":"pro"}"#) }
                    if day == 134 {
                        try desk.send("POST \(key)/grant", #"{"tokens":20000,"lasting":true}"#, by: "dana")
                    }
                    // The first day is a Tuesday.
                    let share: Int = [4, 5].contains(day % 7) ? 40 : 90 + day * 37 % 30
                    let cost: Int = (600 + day * day / 4 - max(0, day - 120) * 85) * share / 100
                    try desk.spend(cost, of: "acme")
                    if day == 150 {
                        try desk.send("POST /v1/refund", #"{"rule":"api","key":"acme","cost":420}"#, by: "dana")
                    }
                    try desk.skip(days: 1)
                }
                // Otherwise the page would warn of the skipped days.
                try desk.send("POST /v1/clock/sync", "")
                try desk.send("PUT /v1/rules/api", Self.api)
                try desk.spend(7, of: "acme", in: "exports")
                try desk.send("POST /v1/rules/llm/keys/acme/grant", #"{"tokens":250000,"lasting":true}"#)
                let stream = Stream(name: "acme", tokens: 1, period: 1, burst: 1, perSecond: 12, rule: "api")
                let generator = LoadGenerator([stream], at: [desk.node])
                defer { _ = generator.stop() }
                try desk.open("#key=acme") { browser in
                    try browser.wait(for: "By day", in: "#periods")
                    pause(seconds: 60)
                    try save("page-key", of: browser, width: 1280, height: nil)
                }
            }
        }
    }
}
