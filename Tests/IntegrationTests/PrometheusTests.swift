import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// What `docs/deploy` has for Prometheus, with a real server that scrapes real nodes.
    @Suite(.timeLimit(.minutes(5)))
    struct PrometheusTests {
        private static let rules = """
            {"rules":[{"name":"api","rate":{"tokens":50,"per":"1h"}}]}
            """

        /// The names of all alerts.
        private static func alerts() throws -> Set<String> {
            Set(try Prometheus.text(of: "alerts.yaml").matches(of: #/alert: (\w+)/#).map { String($0.1) })
        }

        /// Runs `body` with a Prometheus that scrapes three nodes, and a Redis client of the first one.
        private func run(
            prepare: (ClusterHarness.Node) throws -> Void = { _ in },
            _ body: (ClusterHarness, Prometheus, RESPClient) throws -> Void
        ) throws {
            let folder = try TemporaryFolder()
            let token = try TokenTests.newToken("prometheus", "read", "decide", "rules:")
            let arguments = ["--tokens", try folder.write("tokens", token.line), "--key-memory", "2MiB"]
            var failure: (any Error)?
            try ClusterHarness.run(
                nodes: 3, with: arguments,
                prepare: { node in
                    node.token = token.secret
                    do { try prepare(node) } catch { failure = error }
                }
            ) { cluster in
                if let failure { throw failure }
                let applied = try HTTPCall.send(
                    "PUT /v1/rules", port: cluster.nodes[0].httpPort,
                    headers: ["Authorization": "Bearer \(token.secret)"], body: Self.rules)
                #expect(applied.status == 200, "\(applied)")
                let prometheus = try Prometheus(scraping: cluster.nodes, token: token.secret, in: folder)
                defer { prometheus.stop() }
                let isScraping = eventually(within: 60) { (try? prometheus.upTargets()) == 3 }
                try #require(isScraping, "\(prometheus.logText)")
                let client = try cluster.nodes[0].client(timeout: 60)
                #expect(try client.ask("AUTH", "prometheus", token.secret).errorText == nil)
                try body(cluster, prometheus, client)
            }
        }

        @Test("Prometheus scrapes three nodes, and can evaluate every alert and every query of the dashboard")
        func queries() throws {
            let dashboard = try JSONSerialization.jsonObject(with: Data(Prometheus.text(of: "grafana.json").utf8))
            let panels = (dashboard as? [String: Any])?["panels"] as? [[String: Any]] ?? []
            let queries = panels.flatMap { $0["targets"] as? [[String: Any]] ?? [] }.compactMap {
                $0["expr"] as? String
            }
            #expect(queries.count > 10)
            let alerts = try Self.alerts()
            try run { _, prometheus, client in
                let seconds: Double = Tier.isLong ? 60 : 0
                let end = Date() + seconds
                var (missing, health) = (queries, [String: String]())
                let isComplete = try eventually(within: seconds + 60) {
                    for i in 0..<20 { _ = try client.ask("MR.ACQUIRE", "api", "k\(i % 2)", "5") }
                    missing = try queries.filter { query in
                        let query = query.replacing("$job", with: "millrace").replacing("$instance", with: ".*")
                            .replacing("$__rate_interval", with: "5s")
                        return try prometheus.series(of: query) == 0
                    }
                    health = try prometheus.alertHealth()
                    return missing.isEmpty && Set(health.keys) == alerts
                        && health.values.allSatisfy { $0 == "ok" } && Date() >= end
                }
                #expect(isComplete, "\(missing), \(health)")
                #expect(try prometheus.upTargets() == 3)
            }
        }

        /// The series in the tests for `promtool`, as a node writes them: without what Prometheus adds.
        private static func testedSeries() throws -> Set<String> {
            let pattern = #/series: '(\w+)\{([^}]*)\}'/#
            let series = try Prometheus.text(of: "alerts-test.yaml").matches(of: pattern).map { match in
                let labels = match.2.split(separator: ", ").filter {
                    !$0.hasPrefix("instance=") && !$0.hasPrefix("job=")
                }
                return labels.isEmpty ? String(match.1) : "\(match.1){\(labels.joined(separator: ","))}"
            }
            return Set(series).subtracting(["up"])
        }

        @Test("Each alert fires when its reason occurs", .long)
        func firing() throws {
            var disk: FreezableDisk?
            // A node with few file descriptors accepts few connections.
            let folder = try TemporaryFolder()
            let program = try folder.write(
                "few-files", "#!/bin/sh\nulimit -n 400\nexec '\(try Binary.path())' \"$@\"\n")
            try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: program)
            try run(prepare: { node in
                if node.id == 1 { node.program = program }
                if node.id == 2 { disk = try FreezableDisk(at: node.dataFolder, in: folder) }
            }) { cluster, prometheus, client in
                defer { disk = nil }
                // Only `promtool` tests these. They need a full disk, a certificate, a rules file, another release, a
                // wrong clock, or a flood of calls, ids or lines.
                let expected = try Self.alerts().subtracting([
                    "MillraceDiskNearlyFull", "MillraceCertificateExpiresSoon", "MillraceRulesFileNotInForce",
                    "MillraceMixedVersions", "MillraceClusterClockAhead", "MillraceClusterClockOff",
                    "MillraceNoRoomForIds", "MillraceJournalBehind", "MillraceJournalFull", "MillraceReplicasDiffer",
                    "MillraceOverloaded", "MillraceTokenFileNotInForce",
                ])
                var fired: Set<String> = []
                func wait(for alerts: Set<String>, _ provoke: () throws -> Void) throws {
                    let isFired = try eventually(within: 60) {
                        try provoke()
                        fired.formUnion(try prometheus.firing())
                        return alerts.isSubset(of: fired)
                    }
                    #expect(isFired, "\(alerts.subtracting(fired)) did not fire")
                }
                var asked = 0
                let impatient = try Socket(port: cluster.nodes[0].respPort)
                try impatient.write(RESPClient.command(["AUTH", "prometheus", cluster.nodes[0].token ?? ""]))
                try wait(for: ["MillraceRejectedCalls"]) { _ = try client.ask("MR.ACQUIRE", "deleted", "ann") }
                // The other owners answer late, as they would over a slow network.
                try wait(for: ["MillraceWideClocks"]) {
                    asked += 1
                    for node in cluster.nodes[1...] { cluster.freeze(node) }
                    try impatient.write(RESPClient.command(["MR.ACQUIRE", "api", "new-\(asked)"]))
                    Thread.sleep(forTimeInterval: 0.15)
                    for node in cluster.nodes[1...] { cluster.thaw(node) }
                    Thread.sleep(forTimeInterval: 0.3)
                }
                if let frozen = disk {
                    try frozen.freeze()
                    try wait(for: ["MillraceSlowDisk"]) {
                        asked += 1
                        // Each new key needs a record in the log.
                        _ = try client.ask("CL.THROTTLE", "new-\(asked)", "0", "1", "60")
                    }
                    try frozen.thaw()
                }
                try wait(for: ["MillraceRuleRefusesMost"]) {
                    for _ in 0..<100 { _ = try client.ask("MR.ACQUIRE", "api", "k") }
                }
                try wait(for: ["MillracePeerViolations"]) {
                    try Socket(port: cluster.nodes[0].peerPort).write(Array("GET / HTTP/1.1\r\n\r\n".utf8))
                }
                var connections: [Socket] = []
                try wait(for: ["MillraceBudgetNearlyUsed"]) {
                    while connections.count < 165 { connections.append(try Socket(port: cluster.nodes[0].respPort)) }
                }
                connections = []
                try wait(for: ["MillraceKeyBudgetNearlyUsed", "MillraceNoRoomForKeys"]) {
                    asked += 1
                    _ = try client.ask(all: numberedKeys("flood-\(asked)", 500).map { Throttle.oncePerDay.command($0) })
                }

                // The first node remains alone.
                cluster.kill(cluster.nodes[1])
                cluster.kill(cluster.nodes[2])
                try wait(for: expected) {
                    asked += 1
                    _ = try client.ask("MR.ACQUIRE", "api", "new-\(asked)")
                }
                // The tests for `promtool` have the real durations. Their series must be those of a real node.
                let series = try cluster.nodes[0].get("/metrics").body.split(separator: "\n").compactMap {
                    $0.split(separator: " ").first.map(String.init)
                }
                let invented = try Self.testedSeries().subtracting(series)
                // `TLSTests` and `NodeLifeTests` find the first two at nodes with such settings.
                let elsewhere: Set<String> = [
                    "millrace_certificate_expiry_timestamp_seconds", "millrace_rules_file_ok",
                    #"millrace_build_info{version="0.2.0"}"#,
                ]
                #expect(invented == elsewhere, "a node has no such series")
            }
        }
    }
}
