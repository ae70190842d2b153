import Foundation
import MillraceBasics
import MillraceServer
import NIOCore

/// HTTP requests that differ only in a key of six digits, sent by `wrk` if it is installed.
struct WebLoad {
    /// What comes before the key and after it.
    var request: (String, String)
    var keys: Int

    /// `POST /v1/acquire` for a rule.
    static func acquire(rule: String, keys: Int) -> WebLoad {
        let body = (#"{"rule":"\#(rule)","key":"user:"#, #"","cost":1}"#)
        let head = """
            POST /v1/acquire HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n\
            Content-Length: \(body.0.utf8.count + 6 + body.1.utf8.count)\r\n\r\n
            """
        return WebLoad(request: (head + body.0, body.1), keys: keys)
    }

    /// The same for ``BenchNginx``.
    static func nginx(keys: Int) -> WebLoad {
        WebLoad(request: ("GET /?key=user:", " HTTP/1.1\r\nHost: localhost\r\n\r\n"), keys: keys)
    }

    /// Returns the number of answers per second. Throws if any of them is an error.
    func run(port: Int, _ load: Bench.Load, _ group: any EventLoopGroup) async throws -> Double {
        if let wrk = InstalledProgram("wrk") {
            return try await Task.detached { try run(wrk, port: port, load) }.value
        }
        return try await LoadGenerator(
            port: port, connections: load.connections, pipeline: 1, framing: .http
        ) { n in
            Array((request.0 + String(100_000 + SplitMix64.mix(UInt64(n)) % UInt64(keys)) + request.1).utf8)
        }.rate(seconds: load.seconds, group: group)
    }

    private func run(_ wrk: InstalledProgram, port: Int, _ load: Bench.Load) throws -> Double {
        let file: URL = try Leftovers.folder().appending(path: "wrk.lua")
        let (before, after) = (WebLoad.quoted(request.0), WebLoad.quoted(request.1))
        try "request = function() return \(before) .. math.random(100000, \(99_999 + keys)) .. \(after) end"
            .write(to: file, atomically: true, encoding: .utf8)
        defer { try? FileManager.default.removeItem(at: file) }
        let text = try wrk.output([
            "-t1", "-c\(load.connections)", "-d\(max(1, Int(load.seconds)))s", "-s", file.path,
            "http://127.0.0.1:\(port)/",
        ])
        guard !text.contains("Non-2xx"), !text.contains("Socket errors"),
            let rate = text.firstMatch(of: #/Requests/sec:\s+([\d.]+)/#).flatMap({ Double($0.1) })
        else { throw StartFailure(.failed, "wrk did not get all answers: \(text)") }
        return rate
    }

    /// A string in Lua.
    private static func quoted(_ text: String) -> String {
        "'" + text.replacing("\r\n", with: #"\r\n"#) + "'"
    }
}
