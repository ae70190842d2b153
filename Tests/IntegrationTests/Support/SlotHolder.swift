import Glibc

/// A process whose callers work inside `withSlot` until they lose their slots.
final class SlotHolder {
    private let process: ChildProcess
    private let output: String
    /// When it was killed or frozen. Only the generation protects a service from what it does after that.
    private var haltedAt = Int64.max

    init(rule: String, callers: Int, at nodes: [ClusterHarness.Node], output: String) throws {
        let addresses = nodes.map { "\($0.host):\($0.clientPort)" }.joined(separator: ",")
        self.output = output
        process = try ChildProcess(
            Binary.path(of: "millrace-lab"),
            ["hold-slots", "--nodes", addresses, "--rule", rule, "--callers", "\(callers)"], output: output,
            errors: output + ".errors")
    }

    func kill() { halt(by: SIGKILL) }
    func freeze() { halt(by: SIGSTOP) }
    func thaw() { process.send(SIGCONT) }

    private func halt(by signal: Int32) {
        process.send(signal)
        haltedAt = MachineClock.now()
    }

    /// How many callers have begun to work.
    var begun: Int { events("begin").count }
    /// How many have been cancelled.
    var cancelled: Int { events("end").count }

    var possessions: [SlotCallers.Possession] {
        let ends = Dictionary(events("end").map { ([$0[0], $0[1]], $0[2]) }) { first, _ in first }
        return events("begin").map { event in
            let end = ends[[event[0], event[1]]] ?? Int64.max
            return SlotCallers.Possession(slot: event[0], generation: event[1], from: event[2], to: min(end, haltedAt))
        }
    }

    /// The slot, generation and time of each such event.
    private func events(_ name: String) -> [[Int64]] {
        let lines = Binary.text(of: output).split(separator: "\n").filter { $0.hasPrefix(name) }
        return lines.map { line in line.split(separator: " ").compactMap { Int64($0) } }.filter { $0.count == 3 }
    }
}
