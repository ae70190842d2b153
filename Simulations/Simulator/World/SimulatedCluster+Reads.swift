import MillraceNodeRuntime

/// Linearizable reads, as used to list rules and members.
extension SimulatedCluster {
    /// Asks a node for everything that is committed by now. Does nothing if the node is down or paused.
    package func read(_ i: Int) {
        guard nodes[i].process != nil, nodes[i].pausedUntil <= time else { return }
        act(i) { runtime, _ in
            let number = runtime.read()
            // Do this first, because the answer may arrive in the same event.
            for invariant in self.invariants { invariant.beganRead(number, at: i) }
        }
    }

    /// Asks random nodes until `end`.
    func read(perSecond: Int, until end: Int64) {
        guard perSecond > 0 else { return }
        after(draws.within(0...2_000_000_000 / Int64(perSecond), .reads)) { cluster in
            guard cluster.time < end else { return }
            cluster.read(cluster.draws.below(cluster.nodes.count, .reads))
            cluster.read(perSecond: perSecond, until: end)
        }
    }
}
