import Foundation
import MillraceAccessTokens
import MillraceObservations
import Synchronization
import TestSupport
import Testing

@testable import MillraceHTTPFrontend

/// `GET /v1/events`, and the page that reads it.
@Suite(.inRealTime) struct EventTests {
    @Test("A reader gets the cluster, its traffic, and the key that it follows")
    func events() async throws {
        try await Bench.run { bench in
            try await Client.connect(port: bench.port) { session in
                try await session.send(Client.Session.request("GET", "/v1/events?rule=api&key=%0Ax%C2%9B%E2%80%A8", []))
                let text = try await session.read(until: "event: key\ndata: {") { $0.hasSuffix("\n\n\r\n") }
                #expect(text.contains("Content-Type: text/event-stream"))
                #expect(text.contains(#"event: cluster\#ndata: {"clusterTimeMs":0,"#))
                #expect(text.contains(#"event: traffic\#ndata: {"keys":[{"#))
                #expect(text.contains(#""medianMs":null,"nodes":[1],"p99Ms":null,"rules":[],"timeline":[],"#))
                #expect(text.contains(#""key":"user:\"1\"""#))
                // A line break in a key does not begin a new event, and a terminal finds nothing to act on.
                #expect(text.contains(#""key":"\nx\u009b\u2028","limit":5,"owner":null,"#))
            }
            for query in [
                "rule=api", "key=k", "rule=api&key=k&x=1", "rule=api&key=" + String(repeating: "k", count: 257),
            ] {
                #expect(try await bench.call("GET", "/v1/events?" + query).status == 400, "\(query)")
            }
        }
    }

    @Test("A reader gets the whole history first, and then each new second once")
    func history() async throws {
        @Sendable func event(_ numbers: Int...) -> String {
            let samples: [String] = numbers.map {
                #"{"ageMs":5,"allowedPerSecond":1.3,"limitedPerSecond":2,"nodes":\#($0),"unavailablePerSecond":0}"#
            }
            return "event: history\ndata: {\"samples\":[\(samples.joined(separator: ","))]}\n\n"
        }
        try await Bench.run { bench in
            try await Client.connect(port: bench.port) { session in
                try await session.send(Client.Session.request("GET", "/v1/events", []))
                let first = try await session.read(until: "event: history") { $0.hasSuffix("\n\n\r\n") }
                #expect(first.contains(event(1, 2)))
                bench.control.state.withLock { $0.samples = 3 }
                let next = try await session.read(until: #""nodes":3"#) { $0.hasSuffix("\n\n\r\n") }
                #expect(next.contains(event(3)) && next.ranges(of: "event: history").count == 2)
            }
        }
    }

    @Test("A stopping node ends its readers' answers")
    func shutdown() async throws {
        try await Bench.run { bench in
            try await Client.connect(port: bench.port) { session in
                try await session.send(Client.Session.request("GET", "/v1/events", []))
                _ = try await session.read(until: "event: traffic") { _ in true }
                async let stopped: Void = bench.shutDown()
                _ = try await session.read(until: "\r\n0\r\n") { _ in true }
                await stopped
            }
        }
    }

    @Test("One reader too many is sent to another node, and there is room again when one has gone")
    func readers() async throws {
        try await Bench.run { bench in
            @Sendable func open(_ count: Int) async throws {
                guard count > 0 else {
                    let answer = try await bench.call("GET", "/v1/events")
                    #expect(answer.status == 503 && answer.body.contains("use another node"))
                    return
                }
                try await Client.connect(port: bench.port) { session in
                    try await session.send(Client.Session.request("GET", "/v1/events", []))
                    _ = try await session.read(until: "event: traffic") { _ in true }
                    try await open(count - 1)
                }
            }
            try await open(EventRoutes.maximumReaders)
            while try await bench.call("GET", "/v1/events").status != 200 {
                try await Task.sleep(for: .milliseconds(50))
            }
        }
    }

    @Test("The page needs no token, contains nothing from elsewhere, and lets the browser run only its own script")
    func page() async throws {
        try await Bench.run(.init(port: 0, access: .init(password: "x", setting: "--token"))) { bench in
            let page = try await bench.call("GET", "/")
            #expect(page.status == 200 && page.headers["content-type"] == "text/html; charset=utf-8")
            #expect(!page.body.contains("http:") && !page.body.contains("https:"))
            let policy = try #require(page.headers["content-security-policy"])
            #expect(policy.hasPrefix("default-src 'none';"))
            let nonce = try #require(policy.firstMatch(of: /'nonce-(\w+)'/)).1
            #expect(page.body.contains("<script nonce=\"\(nonce)\">"))
            #expect(try await bench.call("GET", "/").headers["content-security-policy"] != policy)
            #expect(try await bench.call("GET", "/v1/events").status == 401)
        }
    }

    @Test("A node without tokens shows its page only under its own address")
    func rebinding() async throws {
        try await Bench.run { bench in
            for (path, host, status) in [
                ("/", "evil.example", 403), ("/v1/events", "evil.example", 403), ("/", "127.0.0.1:8080", 200),
            ] {
                let answer = try await bench.call("GET", path, headers: ["Host: \(host)"])
                #expect(answer.status == status, "\(path) of \(host)")
            }
        }
    }
}
