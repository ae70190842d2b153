import Foundation
import TestSupport
import Testing

extension SystemTests {
    @Suite(.timeLimit(.minutes(5)))
    struct IdleConnectionTests {
        @Test func aSettingSaysWhenHTTPConnectionsAreClosed() throws {
            try ClusterHarness.run(nodes: 1, with: ["--http-idle-timeout", "2s"]) { cluster in
                let socket = try Socket(port: cluster.nodes[0].httpPort, timeout: 60)
                #expect(try socket.readToEnd() == [])
            }
        }

        @Test("A connection that has been used and is idle costs less than 20 KB", .long)
        func memory() throws {
            try ClusterHarness.run(nodes: 1) { cluster in
                let node = cluster.nodes[0]
                let long = String(repeating: "x", count: 15_000)
                var sockets: [Socket] = []
                let get = "GET /healthz HTTP/1.1\r\nHost: localhost\r\nX: \(long.prefix(12_000))\r\n\r\n"
                for (name, port, request, end) in [
                    ("RESP", node.respPort, RESPClient.command(["nonsense", long]), "\r\n"),
                    (
                        "RESP, within a command", node.respPort, RESPClient.command(["nonsense", long, long]) + [42],
                        "\r\n"
                    ),
                    ("HTTP", node.httpPort, Array(get.utf8), #""ok"}"#),
                    ("HTTP, within a request", node.httpPort, Array((get + "GET /he").utf8), #""ok"}"#),
                    // The message that says OK.
                    ("gRPC", node.grpcPort, Self.call, "\u{8}\u{1}\u{12}"),
                    // The frame that welcomes it.
                    ("embedded clients", node.clientPort, Self.greeting, "\u{0}\u{7}"),
                    ("embedded clients, within a frame", node.clientPort, Self.greeting + [1], "\u{0}\u{7}"),
                ] {
                    // The first ones fill the gaps in the heap, and pay for what is needed only once.
                    let sizes = try (0..<6).map { _ in
                        for _ in 0..<50 {
                            let socket = try Socket(port: port)
                            var answer: [UInt8] = []
                            try socket.write(request)
                            while answer.firstRange(of: end.utf8) == nil {
                                guard try socket.read(into: &answer) else { throw HarnessError("\(name): no answer") }
                            }
                            sockets.append(socket)
                        }
                        return try kibibytes(of: node)
                    }
                    // The median, because the node also needs memory for other things now and then.
                    let each = zip(sizes.dropFirst(), sizes).map { ($0 - $1) / 50 }.sorted()[2]
                    print("  an idle connection for \(name) costs \(each) KiB")
                    #expect(each * 1_024 < 20_000, "\(name)")
                }
                withExtendedLifetime(sockets) {}
            }
        }

        /// The hello of an embedded client without a name or a token, and a probe of 30 KB.
        private static var greeting: [UInt8] {
            let hello = [6] + Array("MILLRACE".utf8) + [2, 0] + [UInt8](repeating: 0, count: 8)
            return [UInt8(hello.count), 0, 0, 0] + hello + [1, 120, 0, 0, 5] + repeatElement(0, count: 120 << 8)
        }

        /// The beginning of an HTTP/2 connection, and a call of `ShouldRateLimit`.
        private static var call: [UInt8] {
            func frame(type: UInt8, flags: UInt8, stream: UInt8, _ payload: [UInt8] = []) -> [UInt8] {
                [0, 0, UInt8(payload.count), type, flags, 0, 0, 0, stream] + payload
            }
            func counted(_ text: String) -> [UInt8] { [UInt8(text.utf8.count)] + text.utf8 }
            let fields = [
                (":method", "POST"), (":scheme", "http"), (":authority", "localhost"),
                (":path", "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"),
                ("content-type", "application/grpc"), ("te", "trailers"),
            ].flatMap { name, value -> [UInt8] in [0x40] + counted(name) + counted(value) }
            // The domain `d` and the descriptor `k=v`.
            let message = [0, 0, 0, 0] + counted("\n\u{1}d\u{12}\u{8}\n\u{6}\n\u{1}k\u{12}\u{1}v")
            return [
                Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8), frame(type: 4, flags: 0, stream: 0),
                frame(type: 4, flags: 1, stream: 0), frame(type: 1, flags: 4, stream: 1, fields),
                frame(type: 0, flags: 1, stream: 1, message),
            ].flatMap { $0 }
        }

        private func kibibytes(of node: ClusterHarness.Node) throws -> Double {
            let process = try #require(node.process)
            let text = try String(contentsOfFile: "/proc/\(process.pid)/smaps_rollup", encoding: .utf8)
            let size = text.firstMatch(of: #/Anonymous: +(\d+)/#).flatMap { Double($0.1) }
            return try #require(size)
        }
    }
}
