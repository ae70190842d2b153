import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// The page at `/`, in a real browser.
    @Suite(.timeLimit(.minutes(5)))
    struct PageTests {
        /// Strangers choose the keys.
        private static let key = "<img src=x onerror=alert(1)>\u{1B}[2J"

        /// The numbers in the squares of the page's picture.
        private static let owners = "return [...document.querySelectorAll('#ranges span')].map(s => s.textContent)"

        private func expectSameCluster(in browser: Browser, at node: ClusterHarness.Node) throws {
            let cells = "#title, #summary, #source, #members td > span, #ranges span"
            let script = "return [...document.querySelectorAll('\(cells)')].map(e => e.textContent)"
            var (shown, expected): ([String], [String]) = ([], [])
            // The page may be a moment behind.
            _ = try eventually(within: 20) {
                let status = try node.get("/v1/cluster").json
                let owners = (status["ranges"] as? [[String: Any]] ?? []).map { $0["owner"] as? Int }
                let condition = status["condition"] as? [String: Any] ?? [:]
                expected = ["title", "summary"].map { condition[$0] as? String ?? "" } + ["live from node \(node.id)"]
                for member in status["members"] as? [[String: Any]] ?? [] {
                    let id = member["id"] as? Int ?? -1
                    expected += [
                        "Node \(id)" + (status["leader"] as? Int == id ? ", leader" : ""),
                        member["address"] as? String ?? "", member["reachable"] as? Bool == true ? "✓ Up" : "✕ Down",
                        status["version"] as? String ?? "",
                    ]
                }
                expected += owners.map { $0.map(String.init) ?? "–" }
                shown = try browser.run(script) as? [String] ?? []
                return shown == expected
            }
            #expect(shown == expected)
        }

        private func expectCommandsShowNode3Down(at node: ClusterHarness.Node) throws {
            let http = "127.0.0.1:\(node.httpPort)"
            let status = try Binary.run("status", "--strict", "--http", http)
            #expect(status.code == 1 && status.output.hasPrefix("One failure from stopping."), "\(status)")
            for output in [status.output, try Binary.run("member", "list", "--http", http).output] {
                let dead = output.split(separator: "\n").filter { $0.contains("DOWN") }
                #expect(dead.count == 1 && dead[0].hasPrefix("  3 ") && !output.contains("unknown"), "\(output)")
            }
        }

        @Test("Its figures are those of the API, and it says when they are no longer live")
        func figures() throws {
            try ClusterHarness.run(nodes: 1, with: ["--http-names", "limits.example"]) { cluster in
                let node = cluster.nodes[0]
                let named = "GET / HTTP/1.1\r\nHost: limits.example\r\nConnection: close\r\n\r\n"
                #expect(try HTTPCall.raw(Array(named.utf8), port: node.httpPort).status == 200)
                let rule = #"{"rate":{"tokens":20,"per":"1s"},"burst":14}"#
                #expect(try HTTPCall.send("PUT /v1/rules/api", port: node.httpPort, body: rule).status == 200)
                let client = try node.client()
                try Browser.open("http://127.0.0.1:\(node.httpPort)/") { browser in
                    var figures: PageFigures?
                    let agree = try eventually(within: 60, every: 0.2) {
                        for _ in 0..<12 { _ = try client.ask("MR.ACQUIRE", "api", "ann", "2") }
                        figures = try PageFigures(in: browser, port: node.httpPort)
                        return figures?.agree == true
                    }
                    #expect(agree, "\(String(describing: figures))")
                    try browser.wait(for: "20 per second, burst 14", in: "#rules")
                    cluster.freeze(node)
                    try browser.wait(for: "This node has been silent", in: "#health.unknown")
                    for part in ["#requests", "#errors", "#keys"] { try browser.wait(for: "unknown", in: part) }
                    try browser.wait(for: "Unknown", in: "#members")
                    cluster.thaw(node)
                    try browser.wait(for: "Healthy", in: "#health.healthy")
                }
            }
        }

        @Test(
            "Binary keys have their own rows and can be followed, rows stay in place, and a bad search gets a message",
            .long)
        func following() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                let rule = #"{"rate":{"tokens":1,"per":"1h"},"burst":9}"#
                #expect(try HTTPCall.send("PUT /v1/rules/api", port: node.httpPort, body: rule).status == 200)
                let client = try node.client()
                func ask() throws {
                    for (byte, cost): (UInt8, String) in [(0xFF, "5"), (0xFE, "7")] {
                        let command = RESPClient.command(["MR.ACQUIRE", "api", "?\u{1}", cost])
                        try client.socket.write(command.map { $0 == UInt8(ascii: "?") ? byte : $0 })
                        _ = try client.reply()
                    }
                }
                try Browser.open("http://127.0.0.1:\(node.httpPort)/") { browser in
                    try browser.wait(for: "burst 9", in: "#rules")
                    try browser.type(String(repeating: "k", count: 257) + "\n", into: "#follow-key")
                    try browser.wait(for: "too long", in: "#follow-note")
                    try browser.wait(for: "Healthy", in: "#title")
                    for (name, left) in [("xff", 4), ("xfe", 2)] {
                        try browser.click("#to-cluster")
                        try browser.wait(for: "\\\(name)\\x01", in: "#keys", meanwhile: ask)
                        try browser.type("\n", into: "#keys [data-name*=\(name)] a")
                        try browser.wait(for: "\(left) of 9 tokens left", in: "#followed", meanwhile: ask)
                    }
                    #expect(try HTTPCall.send("DELETE /v1/rules/api?force=true", port: node.httpPort).status == 200)
                    try browser.wait(for: "There is no rule 'api'", in: "#follow-note")
                    try browser.click("#to-cluster")
                    try browser.wait(for: "No rules yet", in: "#no-rules")
                    // Eight keys reverse their ranks. Then a ninth is much busier than the one that has gone.
                    let orders = try browser.run(
                        """
                        document.activeElement.blur();
                        keyTable.keys = [];
                        const ranks = ['abcdefgh', 'hgfedcba', ...Array(20).fill('zhgfedba')];
                        return ranks.map(names => {
                          traffic.keys = [...names].map((key, i) =>
                            ({key, rule: 'r', admittedPerSecond: 20 - i, refusedPerSecond: 0, owner: null}));
                          placeKeys();
                          showKeys();
                          return [...document.querySelectorAll('#keys a')].map(key => key.textContent).join('');
                        }).filter((order, i, all) => order !== all[i - 1]);
                        """)
                    #expect(orders as? [String] == ["abcdefgh", "abzdefgh"])
                    let marks = try browser.run(
                        """
                        const box = document.querySelector('.chart').cloneNode(true);
                        drawChart(box, {ms: 1000, series: [], points: [], least: 1});
                        return box.firstElementChild.childElementCount;
                        """)
                    #expect(marks as? Int == 0, "a chart without width has no marks")
                }
            }
        }

        @Test("It says what the API and the commands say while nodes die, and keeps their requests and problems")
        func picture() throws {
            let machine = try FaultyMachine()
            try ClusterHarness.run(nodes: 3, prepare: { if $0.id == 3 { $0.program = machine.program } }) { cluster in
                let node = cluster.nodes[0]
                let rules = """
                    {"rules":[{"name":"api","rate":{"tokens":5,"per":"1m"}},
                              {"name":"next","rate":{"tokens":3,"per":"1m"},"tries":"api"}]}
                    """
                let isApplied = try eventually(within: 60) {
                    try HTTPCall.send("PUT /v1/rules", port: node.httpPort, body: rules).status == 200
                }
                #expect(isApplied)
                try machine.delayNextSync()
                try machine.setClock(aheadBy: -2)
                try Browser.open("http://127.0.0.1:\(node.httpPort)/") { browser in
                    // Another node gets the traffic.
                    let client = try cluster.nodes[1].client()
                    let isShown = try eventually(within: 60) {
                        for _ in 0..<10 { _ = try client.ask("MR.ACQUIRE", "api", Self.key) }
                        return try browser.run("return document.querySelector('#keys a')?.textContent")
                            as? String == #"<img src=x onerror=alert(1)>\u{1b}[2J"#
                    }
                    let page = try browser.run("return document.body.innerText")
                    #expect(isShown, "\(page)")
                    #expect(try browser.run("return document.images.length") as? Int == 0)
                    try browser.wait(for: "Healthy", in: "#title")
                    try expectSameCluster(in: browser, at: node)
                    let isTried = try eventually(within: 20) {
                        for _ in 0..<10 { _ = try client.ask("MR.ACQUIRE", "api", Self.key) }
                        let rules = "\(try browser.run("return document.getElementById('rules').innerText"))"
                        let refused = #"Would refuse <img src=x onerror=alert(1)>\u{1b}[2J ("#
                        return rules.contains("↳ next") && rules.contains(refused)
                    }
                    #expect(isTried)

                    let troubles = ["A clock of node 3 jumped by -", "The disk of node 3 takes more than"]
                    for text in troubles + ["leads (term", "2 rules are in force"] {
                        try browser.wait(for: text, in: "#timeline")
                    }
                    try browser.type("\n", into: "#range-details summary")
                    try browser.wait(for: "3", in: "#ranges")

                    cluster.kill(cluster.nodes[2])
                    let killed = Date()
                    let isChanged = try eventually(within: 60, every: 0.02) {
                        let shown = try browser.run(Self.owners) as? [String] ?? []
                        return !shown.contains("3") && !shown.contains("–") && shown.count == 64
                    }
                    let seconds = Date().timeIntervalSince(killed)
                    print("  the page showed the new owners after \(seconds) s")
                    // This depends on the machine's speed.
                    if Tier.isLong { #expect(seconds < 2) }
                    #expect(isChanged)
                    try browser.wait(for: "One failure from stopping", in: "#health.atRisk")
                    try expectCommandsShowNode3Down(at: node)
                    try expectSameCluster(in: browser, at: node)
                    let isNoted = try eventually(within: 20) {
                        "\(try browser.run("return document.getElementById('timeline').innerText"))".contains(
                            "took over")
                    }
                    #expect(isNoted)
                    // What happened to the node is still there when its last observation is gone.
                    let isGone = try eventually(within: 20, every: 0.1) {
                        try browser.run("return traffic.nodes.join()") as? String == "1,2"
                    }
                    #expect(isGone)
                    for text in troubles { try browser.wait(for: text, in: "#timeline") }

                    let resources = try browser.run("return performance.getEntriesByType('resource').map(r => r.name)")
                    let elsewhere = (resources as? [String] ?? []).filter {
                        !$0.hasPrefix("http://127.0.0.1:\(node.httpPort)/v1/") && !$0.hasPrefix("data:")
                    }
                    #expect(elsewhere.isEmpty)
                    #expect(try browser.console().isEmpty)

                    try browser.type("ann\n", into: "#follow-key")
                    try browser.wait(for: "5 of 5 tokens left", in: "#followed")
                    cluster.kill(cluster.nodes[1])
                    try browser.wait(for: "Down", in: "#health.down")
                    try browser.wait(for: "Tokens unknown", in: "#followed")
                    try browser.click("#to-cluster")
                    _ = try browser.picture(width: 390, height: 844, isDark: false)
                    let nodesComeFirst: String = "return $('nodes-card').offsetTop < $('rules-card').offsetTop"
                    #expect(try browser.run(nodesComeFirst) as? Bool == true)
                    let survivor = try node.client(timeout: 30)
                    try browser.wait(for: "100 % of requests", in: "#errors-card.failing") {
                        _ = try survivor.ask("MR.ACQUIRE", "api", "bob")
                    }
                    // A new page has the errors, and the refusals of the node that has just died.
                    _ = try browser.run("location.reload()")
                    try browser.wait(for: "Down", in: "#health.down")
                    let past = """
                        return samples.some(sample => sample.limitedPerSecond > 0)
                          && document.querySelector('#chart .curve.errors') !== null
                        """
                    #expect(try eventually(within: 20) { try browser.run(past) as? Bool == true })
                }
            }
        }

        @Test("By keyboard alone: a reader follows a key, and only a token that may change a rule can try a limit")
        func keyboard() throws {
            let folder = try TemporaryFolder()
            let reader = try TokenTests.newToken("reader", "read")
            let editor = try TokenTests.newToken("editor", "read", "decide", "rules:api", "keys:api")
            let arguments = ["--tokens", try folder.write("tokens", reader.line + editor.line)]
            try ClusterHarness.run(nodes: 1, with: arguments, prepare: { $0.token = editor.secret }) { cluster in
                let node = cluster.nodes[0]
                let applied = try HTTPCall.send(
                    "PUT /v1/rules/api", port: node.httpPort, headers: ["Authorization": "Bearer \(editor.secret)"],
                    body: #"{"rate":{"tokens":1,"per":"1h"},"burst":5}"#)
                try #require(applied.status == 200, "\(applied)")
                let client = try node.client()
                _ = try client.ask("AUTH", "editor", editor.secret)
                _ = try client.ask("MR.ACQUIRE", "api", "ann", "2")
                try Browser.open("http://127.0.0.1:\(node.httpPort)/") { browser in
                    func logIn(with token: String) throws {
                        try browser.wait(for: "needs a token", in: "#login")
                        try browser.type(token + "\n", into: "#token")
                        try browser.wait(for: "1 per hour, burst 5", in: "#rules")
                    }
                    try browser.wait(for: "needs a token", in: "#login")
                    #expect(try browser.console() == [])
                    try logIn(with: reader.secret)
                    #expect(try browser.run("return $('trial-details').checkVisibility()") as? Bool == false)
                    try browser.type("ann\n", into: "#follow-key")
                    try browser.wait(for: "3 of 5 tokens left", in: "#followed")

                    _ = try browser.run("sessionStorage.clear(); location.href = '/'")
                    try logIn(with: editor.secret)
                    try browser.type("\n", into: "#trial-details summary")
                    try browser.type("1\t1h\t2\n", into: "#trial-tokens")
                    let trial: String = "Trial: 1 per hour, burst 2 · counted by the owners\nWould refuse bob"
                    try browser.wait(for: trial, in: "#rules") {
                        _ = try client.ask("MR.ACQUIRE", "api", "bob")
                    }
                    let sold: String = #"{"tries":"api","rate":"1/h","quota":"5/month"}"#
                    for (line, body) in [
                        ("PUT /v1/rules/api-trial", sold), ("PUT /v1/rules/api-trial/keys/cy", #"{"credits":9}"#),
                    ] {
                        let answer = try HTTPCall.send(
                            line, port: node.httpPort, headers: ["Authorization": "Bearer \(editor.secret)"], body: body
                        )
                        try #require(answer.status == 200, "\(answer)")
                    }
                    try browser.type("\n", into: "#end-trial")
                    try browser.wait(for: "the credits of 1 key would be lost ('cy')", in: "#trial-result")
                    #expect(try node.get("/v1/rules/api-trial").status == 200)
                    try browser.type("\n", into: "#force-trial")
                    try browser.wait(for: "api-trial is deleted", in: "#trial-result")
                    #expect(try node.get("/v1/rules/api-trial").status == 404)
                    let focused = try browser.run(
                        """
                        const parent = document.body.appendChild(make('div'));
                        const show = names => list(parent, names, name => name, () => make('button'));
                        show(['a', 'b']);
                        parent.lastChild.focus();
                        show(['b', 'a']);
                        return document.activeElement.dataset.name;
                        """)
                    #expect(focused as? String == "b", "a row that moves up keeps the focus")
                    let addresses = try browser.run("return performance.getEntries().map(entry => entry.name).join()")
                    #expect("\(addresses)".contains("/v1/rules") && !"\(addresses)".contains(editor.secret))
                }
            }
        }

        @Test("axe-core finds nothing that keeps people out")
        func accessibility() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                try Browser.open("http://127.0.0.1:\(cluster.nodes[0].httpPort)/") { browser in
                    // Empty tables would hide most of the page.
                    let stream = Stream(name: Self.key, tokens: 1, period: 1_000_000_000, burst: 1, perSecond: 10)
                    let generator = LoadGenerator([stream], at: cluster.nodes)
                    defer { _ = generator.stop() }
                    try browser.wait(for: "<img", in: "#keys")
                    _ = try browser.run("document.querySelectorAll('details').forEach(d => d.open = true)")
                    try browser.expectAccessible()
                    try browser.type("\n", into: "#keys a")
                    try browser.wait(for: "tokens left", in: "#followed")
                    try browser.expectAccessible()
                }
            }
        }
    }
}
