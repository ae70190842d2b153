import Foundation
import SwiftProtobuf
import Testing

/// A node with the rules of two teams, `search` and `zebra`, and a token that has every scope for those of `search`.
///
/// Each team has a quota `TEAM-api`, slots `TEAM-slots`, the domain `TEAM`, and a key `TEAM-user`.
struct TwoTeams {
    let node: ClusterHarness.Node
    let folder: TemporaryFolder
    let admin: String
    let search: String

    static func run(_ body: (TwoTeams) throws -> Void) throws {
        let folder = try TemporaryFolder()
        let admin = try SystemTests.TokenTests.newToken("admin", "admin")
        let search = try SystemTests.TokenTests.newToken(
            "search", "decide:search-", "read:search-", "rules:search-", "keys:search-", "decide:envoy.search.",
            "read:envoy.search.", "rules:envoy.search.")
        let file: String = try folder.write("tokens", admin.line + search.line)
        try ClusterHarness.run(nodes: 1, with: ["--tokens", file], prepare: { $0.token = admin.secret }) { cluster in
            let teams = TwoTeams(node: cluster.nodes[0], folder: folder, admin: admin.secret, search: search.secret)
            for team in ["search", "zebra"] {
                for file in [rules(of: team), domain(of: team)] {
                    let answer: HTTPAnswer = try teams.send("PUT /v1/rules", file, as: admin.secret)
                    try #require(answer.status == 200, "\(answer)")
                }
                try teams.spend(team)
                try #require(
                    teams.send("POST /v1/rules/\(team)-api/keys/\(team)-user/grant", #"{"tokens":1}"#, as: admin.secret)
                        .status == 200)
            }
            try body(teams)
            #expect(cluster.fallen.isEmpty)
        }
    }

    static func rules(of team: String) -> String {
        #"{"rules":[{"name":"\#(team)-api","quota":"1000/month","notifyAt":["1%"]},{"name":"\#(team)-slots","concurrency":50}]}"#
    }

    static func domain(of team: String) -> String {
        #"{"domain":"\#(team)","descriptors":[{"key":"user","rate_limit":{"unit":"hour","requests_per_unit":1000}}]}"#
    }

    /// Takes ten tokens of a team's key, in the name of the administrator.
    func spend(_ team: String) throws {
        let call: String = #"{"rule":"\#(team)-api","key":"\#(team)-user","cost":10}"#
        try #require(send("POST /v1/acquire", call, as: admin).status == 200)
    }

    /// Sends a request with a token, by default that of the team `search`.
    func send(_ line: String, _ body: String? = nil, as token: String? = nil) throws -> HTTPAnswer {
        var headers: [String: String] = [
            "Authorization": "Bearer \(token ?? search)", "Millrace-Token": token ?? search,
        ]
        if line == "POST /v1/undo" { headers["Millrace-Call"] = UUID().uuidString }
        return try HTTPCall.send(line, port: node.httpPort, headers: headers, body: body)
    }

    /// Calls a method of gRPC with the token of the team `search`. The status is nil if the call has not ended in time.
    func call(_ path: String, _ request: some Message, as token: String? = nil) throws -> (
        status: Int?, message: [UInt8]
    ) {
        let bytes: [UInt8] = try request.serializedBytes()
        try Data([0, 0, 0, 0, UInt8(bytes.count)] + bytes).write(to: URL(fileURLWithPath: folder.file("request")))
        let response: String = try folder.write("response", "")
        let result: Binary.Result = try Binary.run(
            program: Tool.path("curl"),
            [
                "-sS", "--http2-prior-knowledge", "--noproxy", "*", "-H", "content-type: application/grpc", "-H",
                "authorization: Bearer \(token ?? search)", "-m", path.hasSuffix("/Watch") ? "1" : "30", "-D", "-",
                "--data-binary", "@" + folder.file("request"), "-o", response,
                "http://127.0.0.1:\(node.grpcPort)\(path)",
            ])
        let status: Int? = result.output.firstMatch(of: #/grpc-status: (\d+)/#).flatMap { Int($0.1) }
        return (status, Array(try Data(contentsOf: URL(fileURLWithPath: response)).dropFirst(5)))
    }

    /// Runs a command with the token of the team `search`.
    func command(_ arguments: String...) throws -> Binary.Result {
        try Binary.run(
            program: Binary.path(), arguments + ["--http", "127.0.0.1:\(node.httpPort)"],
            environment: ["MILLRACE_TOKEN": search])
    }
}
