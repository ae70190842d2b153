import Foundation
import MillraceAdminAPI
import Testing

/// Runs commands against all nodes of a cluster. Its keys belong to the rule `api`.
struct CommandDesk {
    /// A list as the commands print it, with all pages in one.
    struct Listed: Decodable {
        var keys: [KeyStatus]?
        var usage: [UsageRow]?
        var missingUntil: String?
        var restored: KeyList.Restored?
    }

    let cluster: ClusterHarness

    var nodes: [String] { ["--http", cluster.nodes.map { "127.0.0.1:\($0.httpPort)" }.joined(separator: ",")] }

    @discardableResult
    func run(_ line: String, code: Int32 = 0, at place: SourceLocation = #_sourceLocation) throws -> String {
        let result: Binary.Result = try Binary.run(
            program: Binary.path(), line.split(separator: " ").map(String.init) + nodes)
        #expect(result.code == code, "\(line): \(result)", sourceLocation: place)
        return result.output + result.errors
    }

    func read<Value: Decodable>(_ line: String, as _: Value.Type) throws -> Value {
        let output: Substring = try run(line + " --json").split(separator: "millrace: warning")[0]
        return try JSONDecoder().decode(Value.self, from: Data(output.utf8))
    }

    func status(_ key: String) throws -> KeyStatus { try read("key show api \(key)", as: KeyStatus.self) }

    /// The plan and the usage of each window of a key.
    func rows(_ key: String) throws -> [String] {
        try (read("usage api --key \(key)", as: Listed.self).usage ?? []).map { "\($0.plan ?? "") \($0.used)" }
    }

    func spend(_ cost: Int, of key: String, at node: Int = 0) throws {
        let answer: HTTPAnswer = try HTTPCall.send(
            "POST /v1/acquire", port: cluster.nodes[node].httpPort,
            headers: ["Idempotency-Key": UUID().uuidString],
            body: #"{"rule":"api","key":"\#(key)","cost":\#(cost)}"#)
        try #require(answer.status == 200, "\(answer)")
    }
}
