import MillraceHolders
import MillraceNodeRuntime
import MillraceOwners

/// A repeated report gets the same answer as before, with the same numbers (design, section 5). Otherwise each lost
/// answer would cost the tokens in it.
final class Answers: Invariant {
    private struct Conversation: Hashable {
        var incarnation: UInt64
        var holder: Int
        var number: UInt64
    }

    private struct Said {
        var number: UInt64
        var readings: [AxisReading]
        var items: [AnswerItem]
    }

    @exclusivity(unchecked) private var said: [Conversation: Said] = [:]

    init() { super.init("Answers", messages: true) }

    override func said(_ message: PeerMessage, by node: Int, to: Int, _ cluster: SimulatedCluster) {
        guard case .coordination(.answer(let answer)) = message, let process = cluster.nodes[node].process else {
            return
        }
        let conversation = Conversation(incarnation: process.incarnation, holder: to, number: answer.conversation)
        if let known = said[conversation], known.number >= answer.number {
            if known.number == answer.number, known.items == answer.items, known.readings == answer.readings { return }
            violated("node \(node + 1) has answered report \(answer.number) of node \(to + 1) anew", at: cluster.time)
        }
        said[conversation] = Said(number: answer.number, readings: answer.readings, items: answer.items)
    }
}
