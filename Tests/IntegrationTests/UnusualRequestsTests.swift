import Testing

extension SystemTests {
    /// Valid commands with unusual numbers. Each gets an answer, and no node may crash.
    @Suite(.timeLimit(.minutes(5)))
    struct UnusualRequestsTests {
        /// One token in 36.5 years, the slowest limit there is.
        private let slowest = ["0", "1", "1152921504"]

        @Test(
            "Nodes survive the slowest possible limit and all extreme numbers, while one of them dies and restarts")
        func extremes() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                for node in cluster.nodes {
                    let client = try node.client()
                    let command = RESPClient.command(["CL.THROTTLE", "slowest"] + slowest)
                    try client.socket.write(Array(repeatElement(command, count: 9).joined()))
                    for _ in 0..<9 { #expect(try client.reply().integers?.count == 5) }
                }
                #expect(cluster.fallen.isEmpty, "\(cluster.fallen)")

                cluster.kill(cluster.nodes[2])
                for node in cluster.nodes.dropLast() { try askExtremes(node) }
                try cluster.start(cluster.nodes[2])
                try cluster.waitUntilWhole()
                for node in cluster.nodes { try askExtremes(node) }
                #expect(cluster.fallen.isEmpty, "\(cluster.fallen)")
            }
        }

        /// Sends every combination of extreme numbers, pipelined. Each command must get an answer. Other tests check
        /// which.
        private func askExtremes(_ node: ClusterHarness.Node) throws {
            let numbers = ["0", "1", "4294967296", "9223372036854775807"]
            let client = try node.client(timeout: 30)
            var commands: [[UInt8]] = []
            for burst in numbers {
                for count in numbers.dropFirst() {
                    for period in numbers.dropFirst() {
                        for quantity in numbers {
                            let key = "extreme-\(commands.count % 5)"
                            commands.append(RESPClient.command(["CL.THROTTLE", key, burst, count, period, quantity]))
                        }
                    }
                }
            }
            try client.socket.write(Array(commands.joined()))
            for _ in commands { _ = try client.reply() }
        }

        @Test("After its owner's death, a drained slow key can be read, and asked for more than it holds")
        func looksAfterFailover() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let key = try #require(try cluster.keys("slow")[1])
                // The key has 5 tokens under both limits. It regains one every hour, and later one every 10 s.
                let (hourly, quick) = (["4", "1", "3600"], ["4", "1", "10"])
                let client = try cluster.nodes[1].client()
                for limit in [hourly, quick] {
                    for _ in 0..<6 { _ = try client.ask(["CL.THROTTLE", key] + limit) }
                }
                pause(seconds: 0.3)
                cluster.kill(cluster.nodes[0])
                try cluster.waitUntilWhole()

                // The cost is above the burst. The request is refused, now and later.
                let asking = try cluster.nodes[1].client()
                #expect(try asking.ask(["CL.THROTTLE", key] + quick + ["6"]).integers?.first == 1)
                // A read is never delayed.
                for node in cluster.nodes.dropFirst() {
                    for limit in [hourly, quick] {
                        let reply = try node.client().ask(["CL.THROTTLE", key] + limit + ["0"])
                        #expect(reply.integers?.count == 5, "\(reply)")
                    }
                }
                pause(seconds: 2)
                #expect(try asking.ask("PING") == .simple("PONG"))
                #expect(cluster.nodes[1].isRunning && cluster.nodes[2].isRunning, "\(cluster.fallen)")
            }
        }

        @Test("A node survives an outage in which a drained key of the slowest limit is in demand")
        func drainedKeyInAnOutage() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let keys = try cluster.keys("rare")
                let node = cluster.nodes[0]
                let client = try node.client(timeout: 30)
                for key in keys.values {
                    for _ in 0..<3 { _ = try client.ask(["CL.THROTTLE", key] + slowest) }
                }
                for other in cluster.nodes.dropFirst() { cluster.freeze(other) }
                let deadline = MachineClock.now() + 2_000_000_000
                while MachineClock.now() < deadline, node.isRunning {
                    for key in keys.values { _ = try client.ask(["CL.THROTTLE", key] + slowest) }
                }
                #expect(node.isRunning, "\(node.logTail)")
                for other in cluster.nodes.dropFirst() { cluster.thaw(other) }
                try cluster.waitUntilWhole()
                #expect(cluster.fallen.isEmpty, "\(cluster.fallen)")
            }
        }
    }
}
