import Foundation
import TestSupport
import Testing

extension SystemTests {
    /// Real nodes compare their states.
    @Suite(.timeLimit(.minutes(5)))
    struct DivergenceTests {
        @Test func aFlippedBitTurnsHealthRedUntilTheNodeIsRepaired() throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let (asked, restarted, broken) = (cluster.nodes[0], cluster.nodes[1], cluster.nodes[2])
                func status() -> String {
                    (try? Binary.run("status", "--http", "127.0.0.1:\(asked.httpPort)").output) ?? ""
                }
                try cluster.apply(#"{"rules":[{"name":"api","quota":"100/720h"}]}"#)
                #expect(try broken.client().ask("MR.ACQUIRE", "api", "customer-zebra", "7").integers?.first == 0)
                try flipLastBit(of: "customer-zebra", in: #require(broken.process).pid)
                cluster.kill(restarted)
                try cluster.start(restarted)

                #expect(eventually(within: 60) { status().contains("equal at 1, 2; different at 3") }, "\(status())")
                #expect(status().hasPrefix("Nodes disagree") && status().contains("Node 3 has another state"))
                #expect(eventually(within: 10) { (try? broken.get("/readyz").status) == 503 })
                #expect(try [asked, broken].map { try $0.metric("millrace_replica_differs") } == [0, 1])
                #expect(eventually(within: 10) { asked.logText.contains("nodes have different states") })

                cluster.kill(broken)
                try FileManager.default.removeItem(atPath: broken.dataFolder)
                try cluster.start(broken)
                #expect(eventually(within: 60) { status().contains("equal at 1, 2, 3") }, "\(status())")
                #expect(eventually(within: 30) { status().hasPrefix("Healthy") }, "\(status())")
            }
        }

        /// Changes each copy of a text in a process's memory. It pauses the process, which may reuse a copy's place.
        private func flipLastBit(of text: String, in pid: pid_t) throws {
            kill(pid, SIGSTOP)
            defer { kill(pid, SIGCONT) }
            let memory = try FileHandle(forUpdating: URL(filePath: "/proc/\(pid)/mem"))
            let maps = try FileHandle(forReadingFrom: URL(filePath: "/proc/\(pid)/maps")).readToEnd() ?? Data()
            var copies: Int = 0
            for line in String(decoding: maps, as: UTF8.self).split(separator: "\n") where line.contains(" rw-p ") {
                let ends: [UInt64] = line.prefix { $0 != " " }.split(separator: "-").map { UInt64($0, radix: 16)! }
                try memory.seek(toOffset: ends[0])
                // The process may have freed it before it has paused.
                guard let bytes = try? memory.read(upToCount: Int(ends[1] - ends[0])) else { continue }
                for offset in offsets(of: text, in: bytes) {
                    try memory.seek(toOffset: ends[0] + UInt64(offset + text.utf8.count - 1))
                    try memory.write(contentsOf: [text.utf8.last! ^ 1])
                    copies += 1
                }
            }
            try #require(copies > 0)
        }

        private func offsets(of text: String, in bytes: Data) -> [Int] {
            var found: [Int] = []
            while let next = bytes.range(of: Data(text.utf8), in: (found.last ?? -1) + 1..<bytes.count) {
                found.append(next.lowerBound)
            }
            return found
        }
    }
}
