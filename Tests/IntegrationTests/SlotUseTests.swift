import Foundation
import Synchronization
import TestSupport
import Testing

extension SystemTests {
    /// How well real nodes use and share slots. It depends on the machine's speed, so it needs the long tier.
    @Suite(.timeLimit(.minutes(5)), .long)
    struct SlotUseTests {
        /// Callers that take a slot, work, give it back and ask again. A slot counts as used only while they work.
        private final class Crowd: Sendable {
            private let key: String
            private let work: Double
            private let window: Range<Int64>
            private let group = DispatchGroup()
            private let used = Mutex<[String: Double]>([:])
            let errors = Mutex<[String]>([])

            init(key: String, work: Double) {
                self.key = key
                self.work = work
                let start = MachineClock.now() + Int64((1 + 2 * work) * 1e9)
                window = start..<start + 6_000_000_000
            }

            func add(_ client: String, rule: String, port: Int) {
                group.enter()
                Thread { [self] in
                    do { try run(client, rule: rule, port: port) } catch { errors.withLock { $0.append("\(error)") } }
                    group.leave()
                }.start()
            }

            private func run(_ client: String, rule: String, port: Int) throws {
                let node = try RESPClient(port: port, timeout: 60)
                while MachineClock.now() < window.upperBound {
                    let reply = try node.ask("MR.ENTER", rule, key, "CLIENT", client, "WAIT", "30000")
                    guard case .array(let parts) = reply, case .bulk(let id) = parts[0] else {
                        throw HarnessError("\(reply)")
                    }
                    let start = MachineClock.now()
                    if start < window.upperBound { pause(seconds: work * Double.random(in: 0.5...1.5)) }
                    let counted = (start..<MachineClock.now()).clamped(to: window)
                    used.withLock { $0[client, default: 0] += Double(counted.count) / Double(window.count) }
                    _ = try node.ask("MR.LEAVE", id)
                }
            }

            /// The average number of slots that each client has used.
            func finish() -> [String: Double] {
                group.wait()
                return used.withLock { $0 }
            }
        }

        @Test(
            "At least 0.95 of the slots are in use, and weights of 1, 1 and 2 get 25, 25 and 50 %",
            arguments: [(4, 0.05), (4, 0.5), (1_000, 3.0)])
        func use(slots: Int, work: Double) throws {
            try ClusterHarness.run(nodes: 3) { cluster in
                let file = try cluster.folder.write(
                    "rules.yaml", "rules:\n  - name: render\n    concurrency: \(slots)\n    weights: {c: 2}\n")
                let leader = try cluster.leader()
                let applied = try Binary.run("rules", "apply", "-f", file, "--http", "127.0.0.1:\(leader.httpPort)")
                try #require(applied.code == 0, "\(applied)")
                pause(seconds: 0.5)
                for nodes in [cluster.nodes, [cluster.nodes[leader.id % 3]]] {
                    let crowd = Crowd(key: "gpu-\(nodes.count)", work: work)
                    // All clients have the same number of callers, which is more than any share.
                    for i in 0..<3 * (slots * 55 / 100 + 2) {
                        crowd.add(["a", "b", "c"][i % 3], rule: "render", port: nodes[i % nodes.count].respPort)
                    }
                    let used = crowd.finish()
                    let total = used.values.reduce(0, +)
                    let shares = ["a", "b", "c"].map { used[$0, default: 0] / total }
                    let figures = ([total / Double(slots)] + shares).map { String(format: "%.3f", $0) }
                    print("  \(slots) slots at \(nodes.count) of the nodes: in use, and the shares: \(figures)")
                    let error = crowd.errors.withLock { $0.first }
                    #expect(error == nil)
                    #expect(total >= 0.95 * Double(slots))
                    for (share, due) in zip(shares, [0.25, 0.25, 0.5]) { #expect(abs(share - due) < 0.02) }
                }
            }
        }
    }
}
