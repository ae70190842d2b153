import MillraceNodeRuntime

/// What machines need to measure an outage: stored axes, boots and wall clocks.
extension SimulatedCluster {
    /// Restarts a machine that has no process. Only its wall clock can then tell how long it was down.
    package func reboot(_ i: Int) {
        precondition(nodes[i].process == nil, "node \(i + 1) is up")
        nodes[i].boots += 1
        guard options.conditions.leapingWallClocks.contains(i) else { return }
        marks.reach(.wallClockLeap)
        jumpWallClock(of: i, by: draws.within(2_000_000_000...86_400_000_000_000, .outages, i))
    }

    /// Stores the axes a moment later, unless the process dies first.
    func saveAxes(of i: Int, _ process: SimulatedNode.Process) {
        guard let bytes = process.runtime.savedAxes(at: nodes[i].machineTime(at: time))?.encoded else { return }
        // The delay is fixed, so that writes cannot overtake each other.
        after(5_000_000) { cluster in
            guard cluster.nodes[i].process?.incarnation == process.incarnation else { return }
            guard !cluster.nodes[i].disk.isFull else { return process.runtime.couldNotSaveAxes() }
            cluster.nodes[i].disk.savedAxes = bytes
        }
    }

    /// A process that stops stores the axes once more, and waits for the disk.
    func saveAxesAtStop(of i: Int, _ process: SimulatedNode.Process) {
        let now: MachineTime = nodes[i].machineTime(at: time)
        guard !nodes[i].disk.isFull, let saved = process.runtime.savedAxes(atStop: now) else { return }
        nodes[i].disk.savedAxes = saved.encoded
    }

    /// Gives a new process the axes that are on its disk.
    func resume(_ runtime: inout NodeRuntime<TableStore>, at i: Int) {
        guard let bytes = nodes[i].disk.savedAxes else { return }
        do {
            runtime.resume(
                from: try SavedAxes(decoding: bytes), at: nodes[i].machineTime(at: time), refills: options.outageRefill)
        } catch {
            failures.append("node \(i + 1) cannot read the axes that it has stored: \(error)")
        }
    }
}
