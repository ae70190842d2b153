import Glibc
import TestSupport
import Testing

extension SystemTests {
    @Suite(.timeLimit(.minutes(5)))
    struct ShutdownTests {
        /// What callers of the other nodes notice when a node is asked to stop, in nanoseconds.
        private struct Handover: CustomStringConvertible {
            /// The longest time without an admission of any key, beyond the key's own interval.
            var pause: Int64 = 0
            /// When the last request was sent that got an error, after the node was asked to stop.
            var lastError: Int64 = 0

            /// Only a release build on a quiet machine is held to the design's times.
            var isWithinBars: Bool {
                Tier.isLong
                    ? pause < 100_000_000 && lastError < 500_000_000
                    : pause < generousPlannedPause && lastError < generousPlannedPause
            }

            var description: String {
                "keys paused for \(milliseconds(pause)) beyond their intervals, last error after "
                    + milliseconds(lastError)
            }
        }

        @Test("A node that is asked to stop hands its keys over, whether it leads or follows")
        func handover() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                // Each node owns a key that has more than it needs, and one that has less.
                let streams =
                    try cluster.keys("fast").values.sorted().map {
                        Stream(name: $0, tokens: 100, period: 1_000_000_000, burst: 100, perSecond: 40)
                    }
                    + cluster.keys("tight").values.sorted().map {
                        Stream(name: $0, tokens: 10, period: 1_000_000_000, burst: 1, perSecond: 40)
                    }
                for leads in [true, false] {
                    let leader = try cluster.leader()
                    let leaving = try #require(cluster.nodes.first { ($0.id == leader.id) == leads })
                    let handover = try stop(leaving, of: cluster, under: streams)
                    #expect(handover.isWithinBars, "\(leads ? "the leader" : "a follower") stops: \(handover)")
                }
                #expect(try PromiseChecker.violations(cluster.admissions()).isEmpty)
                #expect(cluster.fallen.isEmpty)
            }
        }

        @Test("A waiting call without an id is not billed if it disconnects, or if its node is the last to stop")
        func turnsThatAreGivenUp() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(#"{"rules":[{"name":"r","rate":"1/10m","quota":"100/month"}]}"#)
                let (last, body) = (cluster.nodes[2], #"{"rule":"r","key":"k","waitMs":3600000}"#)
                func isUsed(_ tokens: Int) throws -> Bool {
                    try eventually(within: 30) {
                        let rows = try last.get("/v1/rules/r/usage").json["usage"] as? [[String: Any]]
                        return rows?.first?["used"] as? Int == tokens
                    }
                }
                func wait(id: String?) throws -> Socket {
                    let socket = try Socket(host: last.host, port: last.httpPort, timeout: 30)
                    let head = "POST /v1/acquire HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: \(body.utf8.count)\r\n"
                    try socket.write(
                        Array((head + (id.map { "Idempotency-Key: \($0)\r\n" } ?? "") + "\r\n" + body).utf8))
                    return socket
                }
                try #require(try HTTPCall.send("POST /v1/acquire", port: last.httpPort, body: body).status == 200)
                var callers = try [nil, "a", "a"].map(wait)
                try #require(try isUsed(3))
                callers.removeAll()
                #expect(try isUsed(2))

                callers = try [nil, nil, "b"].map(wait)
                try #require(try isUsed(5))
                for node in cluster.nodes { #expect(cluster.terminate(node) == .exited(0)) }
                for caller in callers { #expect(try caller.readToEnd().starts(with: "HTTP/1.1 503".utf8)) }
                try cluster.startAll()
                #expect(try isUsed(3))
            }
        }

        /// Stops a node, and starts it again.
        private func stop(
            _ leaving: ClusterHarness.Node, of cluster: ClusterHarness, under streams: [Stream]
        ) throws -> Handover {
            // The clients of the stopping node would go to another one. This test only watches those of the others.
            let staying = cluster.nodes.filter { $0.id != leaving.id }
            let load = LoadGenerator(streams, at: staying)
            pause(seconds: 1)
            let asked = MachineClock.now()
            let end = cluster.terminate(leaving)
            #expect(end == .exited(0), "\(end as Any)\n\(leaving.logTail)")
            #expect(!leaving.logTail.contains("could not hand all ranges over"), "\(leaving.logTail)")
            pause(seconds: 1)
            let stopped = MachineClock.now()
            let record = load.stop()
            // The watch is shorter than a generous pause, so look at its end, too.
            for i in streams.indices { #expect(record.firstAdmission(of: i, after: stopped - 900_000_000) != nil) }
            #expect(record.violations.isEmpty)
            try cluster.start(leaving)
            try cluster.waitUntilWhole()

            var handover = Handover()
            for (i, stream) in streams.enumerated() {
                let longest = record.longestPause(of: i, from: asked - 200_000_000, to: stopped)
                handover.pause = max(handover.pause, longest - stream.emissionInterval)
            }
            for outcome in record.outcomes where outcome.sent >= asked {
                if outcome.kind == .error || outcome.kind == .lost {
                    handover.lastError = max(handover.lastError, outcome.sent - asked)
                }
            }
            return handover
        }

        @Test("A leader with unfinished requests stops in time, and gives its ranges to the others itself")
        func leaderWithHalfRequests() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let leader = try cluster.leader()
                let halfHTTP = try Socket(port: leader.httpPort)
                try halfHTTP.write(Array("POST /v1/acquire HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n{".utf8))
                let halfRESP = try Socket(port: leader.respPort)
                try halfRESP.write(Array("*5\r\n$11\r\nCL.THR".utf8))
                let halfGRPC = try Socket(port: leader.grpcPort)
                try halfGRPC.write(Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0".utf8))
                let deaf = try Socket(port: leader.httpPort)
                try deaf.write(Array(String(repeating: "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", count: 500).utf8))
                pause(seconds: 0.2)

                // A server that waits for the rest of the request would take 75 s.
                let asked = MachineClock.now()
                #expect(cluster.terminate(leader, within: 5) == .exited(0), "\(leader.logTail)")
                print("  the leader ended \(milliseconds(MachineClock.now() - asked)) after it was asked to")
                let lines = Binary.text(of: leader.log).split(separator: "\n")
                let afterwards = lines.drop { !$0.contains("stopping: handing the ranges over") }
                #expect(afterwards.contains { $0.contains("assigning ranges") }, "\(leader.logTail)")
                try cluster.waitUntilWhole()
                withExtendedLifetime((halfHTTP, halfRESP, halfGRPC, deaf)) {}
            }
        }

        @Test("A handover is exact: no bucket gains or loses a token")
        func exactHandover() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                // The bucket has 100 tokens and regains one a day, so every gained or lost token shows. The requests
                // are slow, so that the owner lends nothing. An allowance would be void once the range has a new owner.
                let key = try #require(try cluster.keys("exact")[2])
                let client = try cluster.nodes[0].client()
                var remaining: Int64 = 0
                for _ in 0..<10 {
                    let reply = try client.ask("CL.THROTTLE", key, "99", "1", "86400")
                    remaining = try #require(reply.integers, "\(reply)")[2]
                    pause(seconds: 0.15)
                }
                #expect(remaining == 90)
                #expect(cluster.terminate(cluster.nodes[1]) == .exited(0))
                try cluster.waitUntilWhole()
                let reply = try client.ask("CL.THROTTLE", key, "99", "1", "86400", "0")
                let after = try #require(reply.integers, "\(reply)")[2]
                #expect(after == remaining)
            }
        }
    }
}
