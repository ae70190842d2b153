import Foundation
import TestSupport
import Testing

/// What a node must know of the journal, the undo, the stream and the credits in a release's fixtures, and how they go
/// on. `Tests/Fixtures/README.md` tells the story.
struct OldLedger {
    let node: ClusterHarness.Node

    func expectAll(of release: String) throws {
        #expect(try rows() == ["ann: 38, 0", "bob: 400, 0", "cid: 60, 60"])
        // The first line was acknowledged, and is gone.
        let kinds: [String] = try node.expectJournal(toBeginAsIn: "\(release)-ledger-journal.json")
        #expect(kinds == ["call", "call", "undo", "call", "reserve", "credits", "call"])
        try expectUndo()
        try expectNotices()
        try expectStream()
        #expect(try rows() == ["ann: 31, 0", "bob: 70, 0", "cid: 150, 150"])
    }

    private func expectUndo() throws {
        // An attempt of the undone invocation that comes late counts nothing.
        #expect(try ask("/v1/acquire", "ann", 200, id: "undone").status != 200)
        #expect(try ask("/v1/undo", "ann", 7, id: "to-undo").json["outcome"] as? String == "undone")
    }

    private func expectNotices() throws {
        func levels() throws -> [Int] {
            (try node.get("/v1/notices").json["notices"] as? [[String: Any]] ?? []).compactMap { $0["credits"] as? Int }
        }
        #expect(try levels() == [100])
        #expect(
            try [("more", 10), ("rest", 80)].map { try ask("/v1/acquire", "cid", $1, id: $0).status } == [200, 200])
        #expect(try levels() == [100, 0])
    }

    /// The reservation is still open, and knows its progress.
    private func expectStream() throws {
        let again = try ask("/v1/reserve", "bob", 400, id: "stream", more: #","onExpiry":"progress""#)
        let path: String = "POST /v1/reserve/\(try #require(again.json["id"], "\(again)"))"
        let report = try HTTPCall.send("\(path)/progress", host: node.host, port: node.httpPort, body: #"{"used":5}"#)
        #expect(report.json["used"] as? Int == 70, "\(report)")
        let commit = try HTTPCall.send("\(path)/commit", host: node.host, port: node.httpPort, body: #"{"actual":70}"#)
        #expect(commit.json["returned"] as? Int == 330, "\(commit)")
    }

    private func rows() throws -> [String] {
        let usage = try node.get("/v1/rules/llm/usage").json["usage"] as? [[String: Any]] ?? []
        return usage.map { "\($0["key"] ?? ""): \($0["used"] ?? ""), \($0["fromCredits"] ?? "")" }.sorted()
    }

    private func ask(_ path: String, _ key: String, _ cost: Int, id: String, more: String = "") throws -> HTTPAnswer {
        try HTTPCall.send(
            "POST \(path)", host: node.host, port: node.httpPort,
            headers: ["Idempotency-Key": id, "Millrace-Attempt": "first"],
            body: #"{"rule":"llm","key":"\#(key)","cost":\#(cost)\#(more)}"#)
    }
}
