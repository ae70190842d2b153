import Foundation
import MillraceAdminAPI
import TestSupport
import Testing

extension SystemTests {
    /// Real nodes that get more than they can decide, and callers that do not wait for their answers.
    @Suite(.timeLimit(.minutes(5)))
    struct OverloadTests {
        @Test("The bills equal what the callers were told if the leader dies in a flood")
        func killedLeader() throws {
            try withFlood(onIsolation: "deny") { cluster, flood in
                cluster.kill(try cluster.leader())
                _ = try cluster.leader(within: 60)
                let before: Int = flood.books.admitted
                let goesOn: Bool = eventually(within: 60) { flood.books.admitted > before && flood.books.undone > 0 }
                try #require(goesOn, "\(flood.books)")
            }
        }

        @Test("A flood's refusals count nothing, open no `onIsolation`, spare a quiet rule, and are shown")
        func refusals() throws {
            try withFlood(onIsolation: "allow") { cluster, flood in
                let before: Int = flood.books.overloaded
                for node in cluster.nodes + cluster.nodes { try callQuietRule(at: node) }
                let hasLasted: Bool = eventually(within: 60) { flood.books.overloaded > before }
                #expect(hasLasted)

                var problems: [String] = []
                let isNamed: Bool = try eventually(within: 60, every: 0.2) {
                    let condition: Any? = try cluster.nodes[0].get("/v1/cluster", timeout: 60).json["condition"]
                    problems = (condition as? [String: Any])?["problems"] as? [String] ?? []
                    return problems.contains { $0.hasPrefix("The rule 'api' has more calls than the cluster can") }
                }
                #expect(isNamed && !problems.contains { $0.contains("'quiet'") }, "\(problems)")

                try #require(flood.stop())
                #expect(try total(#"millrace_rejected_total{rule="api",reason="overloaded"}"#, in: cluster) > 0)
                #expect(try total(#"millrace_rejected_total{rule="quiet",reason="overloaded"}"#, in: cluster) == 0)
                #expect(try total("millrace_isolated_total", in: cluster) == 0)
            }
        }

        @Test func invalidBatchesTakeBoundedMemory() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(#"{"rules":[{"name":"api","rate":"10/s"}]}"#)
                let mistakes: [(Int) -> String] = [
                    { _ in #""cost":1000"# }, { #""plan":"none","idempotencyKey":"\#($0)""# },
                ]
                for (node, mistake) in zip(cluster.nodes, mistakes) {
                    let calls: [String] = (0..<1_024).map { #"{"rule":"api","key":"ann",\#(mistake($0))}"# }
                    let before: Int = try peakMiB(of: node)
                    let starts: [String] = try sendTogether(
                        300, #"{"calls":[\#(calls.joined(separator: ","))]}"#, to: node)
                    #expect(starts.contains { $0.contains(#""answers":["#) })
                    #expect(!starts.contains { $0.contains(#""status":200"#) })
                    // Without a bound, each batch takes about 7 MiB.
                    #expect(try peakMiB(of: node) - before < 400, "\(mistake(0))")
                    #expect(try acquire(#"{"rule":"api","key":"\#(node.id)"}"#, at: node).status == 200)
                }
            }
        }

        @Test func aCallerThatHangsUpDuringAPauseIsNotBilled() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(#"{"rules":[{"name":"api","quota":"1000/month"}]}"#)
                let leader: ClusterHarness.Node = try cluster.leader()
                let node: ClusterHarness.Node = try #require(cluster.nodes.first { $0 !== leader })
                let body: String = #"{"rule":"api","key":"ann"}"#
                cluster.freeze(node)
                let isStopped: Bool = try eventually(within: 60) { try status("State", of: node).hasPrefix("T") }
                try #require(isStopped)
                var sockets: [Socket] = try ["keep-alive", "close"].map { connection in
                    let socket = try Socket(port: node.httpPort)
                    try socket.write(request("acquire", body, connection: connection))
                    return socket
                }
                withExtendedLifetime(sockets) { pause(seconds: 1) }
                sockets.removeAll()
                pause(seconds: 0.1)
                cluster.thaw(node)
                // The node has read the old calls before it answers this one.
                #expect(try acquire(body, at: node, headers: ["Idempotency-Key": "later"]).status == 200)

                // A caller that has only closed its own side still reads.
                let isAnswered: Bool = try eventually(within: 60, every: 0.5) {
                    let socket = try Socket(port: node.httpPort, timeout: 60)
                    try socket.write(request("acquire", #"{"rule":"api","key":"bob"}"#))
                    socket.finishWriting()
                    return try socket.readToEnd().starts(with: "HTTP/1.1 200".utf8)
                }
                #expect(isAnswered)
                #expect(try usage(in: cluster)["ann"] == 1)
            }
        }

        @Test func theRepeatOfADaysOnlyCallIsAllowed() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                try cluster.apply(#"{"rules":[{"name":"api","rate":"1/day"}]}"#)
                let body: String = #"{"rule":"api","key":"ann"}"#
                for node in cluster.nodes {
                    #expect(try acquire(body, at: node, headers: ["Millrace-Call": "first"]).status == 200)
                }
                #expect(try acquire(body, at: cluster.nodes[0], headers: ["Millrace-Call": "second"]).status == 429)
            }
        }

        /// Runs `body` once the rule `api` is overloaded, and compares its bills with the callers' books afterwards.
        private func withFlood(onIsolation: String, _ body: (ClusterHarness, BatchFlood) throws -> Void) throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let quota: String = #""quota":"100000000/month""#
                try cluster.apply(
                    #"{"rules":[{"name":"api",\#(quota),"onIsolation":"\#(onIsolation)"},{"name":"quiet",\#(quota)}]}"#)
                let flood = BatchFlood(ports: cluster.nodes.map(\.httpPort))
                defer { flood.stop() }
                try flood.swell()
                try body(cluster, flood)
                try #require(flood.stop())
                let books: BatchFlood.Books = flood.books
                #expect(books.surprises.prefix(3) == [])
                #expect(try usage(in: cluster) == books.used)
                print("  \(books.admitted) admitted, \(books.overloaded) overloaded, \(books.undone) undone")
            }
        }

        /// Makes a call alone and one in a batch, and repeats neither.
        private func callQuietRule(at node: ClusterHarness.Node) throws {
            let call: String = #"{"rule":"quiet","key":"ann"}"#
            for (path, body) in [("acquire", call), ("batch", #"{"calls":[\#(call)]}"#)] {
                let answer = try HTTPCall.send("POST /v1/\(path)", port: node.httpPort, body: body, timeout: 60)
                #expect(answer.status == 200 && answer.body.contains(#""allowed":true"#), "\(answer)")
            }
        }

        /// Repeats a call until the node has decided it.
        private func acquire(_ body: String, at node: ClusterHarness.Node, headers: [String: String] = [:]) throws
            -> HTTPAnswer
        {
            var answer: HTTPAnswer?
            _ = try eventually(within: 60, every: 0.1) {
                answer = try HTTPCall.send(
                    "POST /v1/acquire", port: node.httpPort, headers: headers, body: body, timeout: 60)
                return answer?.status != 503
            }
            return try #require(answer)
        }

        /// Sends a batch on many connections, so that all are whole at the same moment. It reads only the start of each
        /// answer, which is empty if the node has closed the connection.
        private func sendTogether(_ count: Int, _ body: String, to node: ClusterHarness.Node) throws -> [String] {
            let bytes: [UInt8] = request("batch", body)
            let sockets: [Socket] = try (0..<count).map { _ in try Socket(port: node.httpPort, timeout: 60) }
            for part in [Array(bytes.dropLast()), Array(bytes.suffix(1))] {
                for socket in sockets { try? socket.write(part) }
            }
            return sockets.map { socket in
                var start: [UInt8] = []
                // The header may arrive before the body.
                while !start.contains(UInt8(ascii: "}")), (try? socket.read(into: &start)) == true {}
                return String(decoding: start.prefix(2_000), as: UTF8.self)
            }
        }

        private func request(_ path: String, _ body: String, connection: String = "keep-alive") -> [UInt8] {
            let head: String = "POST /v1/\(path) HTTP/1.1\r\nHost: localhost\r\nConnection: \(connection)\r\n"
            return Array("\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)".utf8)
        }

        private func usage(in cluster: ClusterHarness) throws -> [String: Int] {
            let rows: [UsageRow] =
                try CommandDesk(cluster: cluster).read("usage api", as: CommandDesk.Listed.self).usage ?? []
            return Dictionary(rows.map { ($0.key, Int($0.used)) }, uniquingKeysWith: +)
        }

        /// The sum of a series at all nodes. A node may lack the series of a rule that it has not seen calls of.
        private func total(_ series: String, in cluster: ClusterHarness) throws -> Double {
            let lines: [Substring] = try cluster.nodes.flatMap {
                try $0.get("/metrics", timeout: 60).body.split(separator: "\n")
            }
            let values: [Double] = lines.filter { $0.hasPrefix(series + " ") }.compactMap {
                Double($0.dropFirst(series.count + 1))
            }
            try #require(!values.isEmpty, "no node has \(series)")
            return values.reduce(0, +)
        }

        private func peakMiB(of node: ClusterHarness.Node) throws -> Int {
            try #require(Int(status("VmHWM", of: node).filter(\.isNumber))) / 1_024
        }

        /// A field of what the kernel says of a node's process.
        private func status(_ field: String, of node: ClusterHarness.Node) throws -> String {
            let pid: pid_t = try #require(node.process?.pid)
            let lines: [Substring] = Binary.text(of: "/proc/\(pid)/status").split(separator: "\n")
            let line: Substring = try #require(lines.first { $0.hasPrefix(field + ":") }, "\(node.logTail)")
            return line.dropFirst(field.count + 1).trimmingCharacters(in: .whitespaces)
        }
    }
}
