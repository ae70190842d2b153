import ClusterState
import Foundation
import NodeRuntime
import Raft
import TestSupport
import Testing

/// Messages that real nodes of version 0.1 have sent to each other (`Tests/Fixtures`).
struct RecordedMessageTests {
    private func recorded() throws -> [[UInt8]] {
        let file = Repository.file("Tests/Fixtures/messages.txt")
        return try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map { line in
            Array(try #require(Data(base64Encoded: String(line))))
        }
    }

    @Test("Each is understood, and an old node would get the same bytes from a new one")
    func sameBytes() throws {
        var commands = 0
        for bytes in try recorded() {
            let message = try PeerCodec.decode(bytes[...])
            #expect(PeerCodec.encodeForOldNode(message) == bytes, "\(message)")
            guard case .raft(let raft) = message, case .append(_, _, _, let entries) = raft.body else { continue }
            for entry in entries where entry.kind == .command {
                commands += 1
                #expect(try Command(decoding: entry.payload).encoded(as: .fixedMembers) == entry.payload)
            }
        }
        #expect(commands > 0)
    }
}
