import MillraceNodeRuntime
import Raft

extension SimulatedCluster {
    func send(_ message: PeerMessage, from i: Int, to j: Int) {
        // A forged log entry may name a node that does not exist. The real transport drops messages for it, too.
        if toleratesRefusals, !nodes.indices.contains(j) { return }
        var isCoordination = false
        if case .coordination = message { isCoordination = true }
        nodes[i].countMessage(isCoordination: isCoordination)
        eavesdropper?(self, message, i, j)
        let link = network.link(from: i, to: j)
        let loss: Int = network.lossPermille + max(nodes[i].lossPermille, nodes[j].lossPermille)
        var copies = draws.chance(permille: loss, .loss, link) ? 0 : 1
        if draws.chance(permille: network.duplicatePermille, .duplication, link) { copies += 1 }
        for _ in 0..<copies {
            var delay = draws.within(options.delay, .delay, link)
            if draws.chance(permille: network.latePermille, .lateness, link) {
                delay *= draws.within(1...50, .lateness, link)
            }
            delay += nodes[i].extraDelay
            if nodes[j].extraDelay > 0, !nodes[j].delayedWith.contains(i) { delay += nodes[j].extraDelay }
            if nodes[i].lag > 0, draws.chance(permille: 300, .lateness, 1_000 + link) { delay += nodes[i].lag }
            lastArrival = max(lastArrival, time + delay)
            push(.message(Delivery(message, from: NodeID(UInt32(i + 1)), to: j)), at: time + delay)
        }
    }

    func isCut(_ i: Int, _ j: Int, _ message: PeerMessage) -> Bool {
        if case .raft = message, nodes[i].isCutFromLog || nodes[j].isCutFromLog { return true }
        return network.isCut(from: i, to: j)
    }

    /// Cuts one direction of one link.
    package func cut(from i: Int, to j: Int) { network.setCut(from: i, to: j, true) }

    /// Cuts all links between different groups.
    package func partition(_ groups: [[Int]]) { network.partition(groups) }
}
