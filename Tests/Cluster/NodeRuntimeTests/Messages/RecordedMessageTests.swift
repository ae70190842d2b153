import Foundation
import MillraceClusterState
import MillraceNodeRuntime
import Raft
import TestSupport
import Testing

/// Messages that real nodes with log format 4 have sent to each other (`Tests/Fixtures`).
struct RecordedMessageTests {
    private func recorded() throws -> [[UInt8]] {
        let file = Repository.file("Tests/Fixtures/messages.txt")
        return try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map { line in
            Array(try #require(Data(base64Encoded: String(line))))
        }
    }

    @Test("Their protocol is refused, but the entries in them are still read")
    func sameBytes() throws {
        var commands = 0
        for bytes in try recorded() {
            #expect(throws: (any Error).self) { try PeerCodec.decode(bytes[...]) }
            // Today's appends differ only in their version, and have the number of the sender's disk.
            guard bytes[1] == 5 else { continue }
            var append: [UInt8] = [3] + bytes[1...]
            append.insert(contentsOf: [UInt8](repeating: 0, count: 8), at: 10)
            let message = try PeerCodec.decode(append[...])
            guard case .raft(let raft) = message, case .append(_, _, _, let entries) = raft.body else { continue }
            for entry in entries where entry.kind == .command {
                commands += 1
                #expect(try Command(decoding: entry.payload).encoded(as: .fixedMembers) == entry.payload)
            }
        }
        #expect(commands > 0)
    }
}
